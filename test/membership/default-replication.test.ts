/** @module-tag system */
import { expect, test } from 'vitest'
import { createTopics, inheritedFactorOf } from '../../src/client/topics.ts'
import { nodesOf } from '../../src/cluster/metadata/metadata-image.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { DescribeConfigs } from '../../src/protocol/messages/describe-configs.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { ZERO_UUID } from '../../src/protocol/schema.ts'
import { stateTopic } from '../../src/services/bus/topics.ts'
import { storedRecords } from '../support/clients/stored-records.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'

const FACTOR = 'default.replication.factor'

/** Asks for a topic as a producer does, and returns the error code. */
async function use(cluster: SimulatedCluster, name: string, nodeId = 1): Promise<number> {
  const request = { topics: [{ name, topicId: ZERO_UUID }], allowAutoTopicCreation: true }
  return (await cluster.ask(nodeId, Metadata, request)).topics[0]!.errorCode
}

async function create({ client }: SimulatedCluster, name: string) {
  const topic = { name, partitions: -1, replicationFactor: -1, configs: new Map() }
  const [created] = await createTopics(client, [topic])
  return created!.error?.message ?? created!.replicationFactor
}

function replicasOf(cluster: SimulatedCluster, name: string, nodeId = 1): number[] {
  const { metadata } = cluster.brokers.get(nodeId)!.context.cluster
  return [...nodesOf(metadata.findTopic(name)!.partitions[0]!)]
}

async function describedFactor(cluster: SimulatedCluster, nodeId: number) {
  const resources = [{ resourceType: 4, resourceName: String(nodeId), configurationKeys: [FACTOR] }]
  return (await cluster.ask(nodeId, DescribeConfigs, { resources })).results[0]!.configs[0]!.value
}

/** Plays a story with three dedicated controllers. It starts the brokers itself, with ids from 4. */
function withControllers(story: (cluster: SimulatedCluster) => Promise<void>): Promise<void> {
  return SimulatedCluster.playOn({ brokers: 4, listed: 3, settings: rolesOf }, story)
}

const rolesOf = (nodeId: number) =>
  nodeId > 3
    ? { 'process.roles': ['broker' as const] }
    : { 'process.roles': ['controller' as const], listeners: `CONTROLLER://broker-${nodeId}:9093` }

test.each([0, 1, 2])('an auto-created topic keeps its records when replica %i loses its disk', index =>
  SimulatedCluster.play(async cluster => {
    await use(cluster, 't')
    await cluster.produce('t', ['a', 'b'])
    const nodeId = replicasOf(cluster, 't')[index]!
    cluster.hosts.get(nodeId)!.loseDisk()
    await cluster.start(nodeId)
    await cluster.pause(5_000)
    const records = await storedRecords(cluster.client, 't')
    expect(records.map(({ value }) => String(value))).toEqual(['a', 'b'])
  }),
)

test('topics get three replicas while a broker is down, and so do copies of topics with fewer', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.pause(1_000)
    cluster.hosts.get(3)!.kill()
    await cluster.pause(15_000)
    await use(cluster, 'used')
    await cluster.produce('used', ['a'])
    expect(replicasOf(cluster, 'used').sort()).toEqual([1, 2, 3])
    expect(await create(cluster, 'created')).toBe(3)
    for (const original of [1, 3, 5])
      expect(await inheritedFactorOf(cluster.client, 'copy', original)).toBe(-1)
    expect(await describedFactor(cluster, 1)).toBe('3')
  }))

test.each([1, 2, 3])(
  'a topic that is created as soon as broker %i has started gets three replicas',
  async seed => {
    const cluster = new SimulatedCluster(seed)
    const story = async () => {
      const starts = cluster.nodes.map(nodeId => cluster.start(nodeId))
      await starts[seed - 1]
      expect(await create(cluster, 't')).toBe(3)
      await Promise.all(starts)
    }
    await cluster.simulation.schedule.finish(story(), 60_000)
  },
)

test('a cluster that grows from one broker gives new topics more replicas', () =>
  SimulatedCluster.playOn({ brokers: 1 }, async cluster => {
    expect([await create(cluster, 'before'), await describedFactor(cluster, 1)]).toEqual([1, '1'])
    for (const nodeId of [2, 3, 4]) await cluster.start(nodeId)
    expect([await create(cluster, 'after'), await describedFactor(cluster, 1)]).toEqual([3, '3'])
  }))

test.each([
  ['all brokers', () => ({ [FACTOR]: 1 }), 1],
  ['one broker', (nodeId: number) => (nodeId === 2 ? { [FACTOR]: 1 } : {}), 1],
  ['one broker, as 3', (nodeId: number) => (nodeId === 2 ? { [FACTOR]: 3 } : {}), 3],
])('a factor that is set on %s is respected, without a warning', (_, settings, factor) =>
  SimulatedCluster.play(async cluster => {
    await cluster.pause(1_000)
    expect(await create(cluster, 't')).toBe(factor)
    expect(await inheritedFactorOf(cluster.client, 'copy', 1)).toBe(-1)
    expect(await inheritedFactorOf(cluster.client, 'copy', 3)).toBe(factor === 3 ? -1 : 3)
    for (const nodeId of cluster.nodes) {
      expect(await describedFactor(cluster, nodeId)).toBe(String(factor))
      expect(cluster.brokers.get(nodeId)!.context.agreement.problem).toBeUndefined()
    }
  }, settings),
)

test('with dedicated controllers, topics wait until three brokers have joined', () =>
  withControllers(async cluster => {
    const { internalTopics } = cluster.brokers.get(4)!.context
    expect(await use(cluster, 'used', 4)).toBe(ErrorCode.LEADER_NOT_AVAILABLE)
    expect(await create(cluster, 'early')).toMatch(
      /only 1 of the brokers have joined.*set default.replication/,
    )
    await expect(internalTopics.require(internalTopics.find(stateTopic.name)!)).rejects.toThrow(/3 time/)
    const [created] = await Promise.all([create(cluster, 'created'), cluster.start(5), cluster.start(6)])
    await use(cluster, 'used', 4)
    expect([created, replicasOf(cluster, 'used', 4).sort()]).toEqual([3, [4, 5, 6]])
  }))

test('dedicated controllers follow a factor that only their one broker has', () =>
  withControllers(async cluster => {
    await cluster.brokers.get(4)!.close()
    await cluster.start(4, { [FACTOR]: 1 })
    expect(await create(cluster, 't')).toBe(1)
  }))

test('dedicated controllers expect no more brokers than the groups have replicas', () =>
  withControllers(async cluster => {
    await cluster.brokers.get(4)!.close()
    await cluster.start(4, { 'offsets.topic.replication.factor': 1, 'offsets.topic.num.partitions': 1 })
    await use(cluster, '__consumer_offsets', 4)
    expect(await create(cluster, 't')).toBe(1)
  }))
