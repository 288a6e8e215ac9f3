/** @module-tag system */
import { expect, test } from 'vitest'
import { readHealth } from '../../src/cli/cluster-health.ts'
import { balance } from '../../src/cli/commands/cluster/balance.ts'
import { removeBrokers } from '../../src/cli/commands/cluster/remove.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { PLANNER_CLIENT_ID } from '../../src/cluster/balance/plan.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { InitProducerId } from '../../src/protocol/messages/init-producer-id.ts'
import { stateTopic } from '../../src/services/bus/topics.ts'
import { mayGrowWithVoters } from '../../src/services/catalogue.ts'
import { SERVICES } from '../../src/services/index.ts'
import type { ServiceDefinition } from '../../src/services/service.ts'
import { runOnTerminal } from '../support/clients/command-line.ts'
import { playS3, type SendS3 } from '../support/fixtures/s3-fixture.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { SimulatedHost } from '../support/harness/simulation/simulation.ts'

const FIVE = [1, 2, 3, 4, 5]
const VOTERS = FIVE.map(id => `${id}@broker-${id}:9093`).join()
const SETTINGS = { 'offsets.topic.num.partitions': 2, 'transaction.state.log.num.partitions': 5 }

/** Grows a cluster in which a group has committed an offset. Only the new nodes list all five. */
async function grow(cluster: SimulatedCluster): Promise<void> {
  await cluster.createTopic('t', [[1, 2, 3]])
  await commitOffsets(cluster.client, 'g', [{ topic: 't', partition: 0, offset: 7 }])
  for (const id of [4, 5]) await cluster.start(id, { 'controller.quorum.voters': VOTERS })
  await cluster.pause(8_000)
}

async function initProducer(cluster: SimulatedCluster, transactionalId: string | null): Promise<number> {
  const request = { keyType: 1, key: '', coordinatorKeys: [transactionalId ?? 'any'] }
  const { coordinators } = await cluster.ask(3, FindCoordinator, request)
  const init = { transactionalId, transactionTimeoutMs: 10_000 }
  return (await cluster.ask(coordinators[0]!.nodeId, InitProducerId, init)).errorCode
}

const survivalOf = async ({ client }: SimulatedCluster) => (await readHealth(client)).survives

test('three nodes that grow to five listed voters serve producers and groups after two failures', () =>
  SimulatedCluster.play(async cluster => {
    await grow(cluster)
    await initProducer(cluster, 'before')
    const before = await survivalOf(cluster)
    const { assignments } = cluster.brokers.get(1)!.context.cluster
    await assignments.reassign([{ topic: 't', partitionIndex: 0, nodes: FIVE }], {
      allowsOtherFactor: true,
      isByPerson: true,
    })
    await cluster.pause(2_000)
    const after = await survivalOf(cluster)

    for (const id of [1, 2]) cluster.hosts.get(id)!.kill()
    await cluster.pause(3_000)
    for (const id of [null, ...'abcde']) expect(await initProducer(cluster, id)).toBe(0)
    await cluster.produce('t', ['record'])
    expect(await fetchCommitted(cluster.client, 'g')).toMatchObject([{ offset: 7 }])
    expect([before, after, await survivalOf(cluster)]).toEqual([
      { failures: 1, ofMetadata: 2, limitedBy: ['t'] },
      { failures: 2, ofMetadata: 2, limitedBy: [] },
      { failures: 0, ofMetadata: 0, limitedBy: [] },
    ])
  }, SETTINGS))

test('the five replicas of the coordinators do not keep the cluster from shrinking again', () =>
  SimulatedCluster.play(async cluster => {
    await grow(cluster)
    const removal = runOnTerminal(terminal =>
      removeBrokers({ client: cluster.client, terminal, options: { yes: true } }, '4,5'),
    )
    expect(await removal).toMatchObject({ code: 0 })
    expect(await survivalOf(cluster)).toEqual({ failures: 1, ofMetadata: 1, limitedBy: [] })
  }, SETTINGS))

test('a replication factor that the operator has chosen stays, and health names its topic', () =>
  SimulatedCluster.play(
    async cluster => {
      await grow(cluster)
      expect((await survivalOf(cluster))?.limitedBy).toEqual(['__consumer_offsets', 't'])
    },
    { ...SETTINGS, 'offsets.topic.replication.factor': 3 },
  ))

async function useServices(s3: SendS3, cluster: SimulatedCluster): Promise<void> {
  const { internalTopics, topicCreation } = cluster.brokers.get(1)!.context
  await s3('PUT /photos')
  await s3('PUT /photos/old', { body: 'old' })
  await topicCreation.createOnUse('_schemas')
  for (const name of [stateTopic.name, '__kv_regions'])
    await internalTopics.require(internalTopics.find(name)!)
}

test('the logs of services grow with the cluster, and a bucket works after two failures', () =>
  playS3(
    async (s3, { cluster }) => {
      await useServices(s3, cluster)
      await grow(cluster)
      for (const id of [1, 2, 3]) {
        await cluster.brokers.get(id)!.close()
        await cluster.start(id, { 'controller.quorum.voters': VOTERS })
      }
      await cluster.pause(8_000)
      expect((await survivalOf(cluster))?.limitedBy).toEqual(['t'])
      for (const id of [1, 2]) cluster.hosts.get(id)!.kill()
      await cluster.pause(3_000)
      expect((await s3('PUT /photos/new', { nodeId: 4 })).status).toBe(200)
      expect((await s3('GET /photos/old', { nodeId: 5 })).text).toBe('old')
    },
    { brokers: 3, settings: SETTINGS },
  ))

test('only the logs for which an operator has asked keep three replicas, and all can shrink again', () =>
  playS3(
    async (s3, { cluster }) => {
      await useServices(s3, cluster)
      await cluster.pause(4_000)
      const world = new SimulatedHost(cluster.simulation, 'planner').boot()
      const bootstrap = [{ host: 'broker-1', port: 9092 }]
      const planner = new KafkaClient({ bootstrap, world, clientId: PLANNER_CLIENT_ID })
      for (const topic of [[], ['_schemas']])
        await runOnTerminal(terminal =>
          balance({ client: planner, terminal, options: { replicas: '3', topic, yes: true } }),
        )
      await cluster.pause(5_000)
      expect((await survivalOf(cluster))?.limitedBy).toEqual(['__bucket.photos', '__kv_regions', '_schemas'])
      const removal = runOnTerminal(terminal =>
        removeBrokers({ client: cluster.client, terminal, options: { yes: true } }, '4,5'),
      )
      expect(await removal).toMatchObject({ code: 0 })
    },
    { brokers: 5, settings: { 'default.replication.factor': 3 } },
  ))

test('clients know which internal topics and blob logs may have grown', () => {
  const names = SERVICES.flatMap(({ state }: ServiceDefinition) =>
    state?.kind === 'blob logs' ? `${state.prefix}name` : [],
  )
  names.push('__consumer_offsets', '__kv_regions', '__push_state', '_schemas')
  expect([...names, '__kv', '__mine', 'orders'].filter(mayGrowWithVoters)).toEqual(names)
})
