import { expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { IncrementalAlterConfigs } from '../protocol/messages/incremental-alter-configs.ts'
import { Controller } from './controller/controller.ts'
import { ConfigResourceCode, MetadataImage } from './metadata/metadata-image.ts'

const { GROUP } = ConfigResourceCode
const some = new Map([['share.isolation.level', 'read_committed']])

function open() {
  const metadata = new MetadataImage()
  const settings = {
    nodeId: 1,
    defaultPartitions: 1,
    defaultReplicationFactor: () => 1,
    topicsMax: 100,
    partitionsMax: 1_000,
  }
  return { metadata, controller: new Controller(metadata, settings, new SeededRandom(1)) }
}

test('an empty map removes the settings, and writes nothing when there were none', () => {
  const { metadata, controller } = open()
  expect(controller.alterConfigs(GROUP, 'readers', new Map())).toEqual([])
  for (const change of controller.alterConfigs(GROUP, 'readers', some)) metadata.replay(change)
  expect(metadata.configsOf(GROUP, 'readers')).toEqual(some)
  expect(controller.alterConfigs(GROUP, 'readers', new Map())).toMatchObject([{ value: null }])
})

test('the settings of one resource are bounded', () => {
  const { controller } = open()
  const many = new Map(Array.from({ length: 9 }, (_, index) => [`name-${index}`, 'x'.repeat(32_000)]))
  expect(() => controller.alterConfigs(GROUP, 'readers', many)).toThrow('262144 characters')
})

test('the number of resources with settings is bounded', () => {
  const { metadata, controller } = open()
  for (let index = 0; index < 10_000; index++) {
    metadata.replay({ type: 'config', resourceType: GROUP, resourceName: `group-${index}`, value: some })
  }
  expect(() => controller.alterConfigs(GROUP, 'one-more', some)).toThrow('which is the limit')
  expect(controller.alterConfigs(GROUP, 'group-7', some)).toHaveLength(1)
  expect(controller.alterConfigs(ConfigResourceCode.CLIENT_METRICS, 'first', some)).toHaveLength(1)
})

test('whichever broker a client asks, it can change settings of all brokers, and log levels of this one', () =>
  SimulatedCluster.play(async cluster => {
    const alter = async (nodeId: number, resourceType: number, of: number, name: string, value: string) => {
      const configs = [{ name, configOperation: 0, value }]
      const request = {
        resources: [{ resourceType, resourceName: String(of), configs }],
        validateOnly: false,
      }
      const { responses } = await cluster.ask(nodeId, IncrementalAlterConfigs, request)
      return responses[0]!.errorCode
    }
    for (const id of [1, 2, 3]) {
      const other = (id % 3) + 1
      for (const named of [id, other]) {
        const name = 'leader.replication.throttled.rate'
        expect(await alter(id, ConfigResourceCode.BROKER, named, name, `${id}000`)).toBe(ErrorCode.NONE)
        const { metadata } = cluster.brokers.get(id)!.context.cluster
        expect(metadata.configsOf(ConfigResourceCode.BROKER, String(named)).get(name)).toBe(`${id}000`)
      }
      const levelOf = (named: number) => alter(id, ConfigResourceCode.BROKER_LOGGER, named, 'root', 'INFO')
      expect(await levelOf(id)).toBe(ErrorCode.NONE)
      expect(await levelOf(other)).toBe(ErrorCode.INVALID_REQUEST)
    }
  }))
