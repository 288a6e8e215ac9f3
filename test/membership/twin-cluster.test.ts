/** @module-tag system */
import { expect, test } from 'vitest'
import { readHealth } from '../../src/cli/cluster-health.ts'
import { removeBrokers } from '../../src/cli/commands/cluster/remove.ts'
import { KafkaClient } from '../../src/client/kafka-client.ts'
import { PartitionFetcher } from '../../src/client/partition-fetcher.ts'
import { CreateTopics } from '../../src/protocol/messages/create-topics.ts'
import { buildBatch } from '../../src/protocol/record.ts'
import { runOnTerminal } from '../support/clients/command-line.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { TIERED, TIERING } from '../support/fixtures/tier-fixture.ts'
import { SimulatedHost } from '../support/harness/simulation/simulation.ts'

const FOUNDERS = [1, 2, 3]
const nodeOf = (cluster: SimulatedCluster, id: number) => cluster.brokers.get(id)!.context.cluster
const startAll = (cluster: SimulatedCluster, ids: number[]) => Promise.all(ids.map(id => cluster.start(id)))

function clientOf({ simulation }: SimulatedCluster, id: number): KafkaClient {
  const world = new SimulatedHost(simulation, `client-${id}`).boot()
  return new KafkaClient({ bootstrap: [{ host: `broker-${id}`, port: 9092 }], world })
}

/** Creates the topic `t` on one broker, with one record. That is soon only in the shared object store. */
async function write(cluster: SimulatedCluster, id: number, value: string): Promise<void> {
  const assignments = [{ partitionIndex: 0, brokerIds: [id] }]
  const configs = Object.entries(TIERED).map(([name, value]) => ({ name, value: String(value) }))
  const topics = [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments, configs }]
  await (await clientOf(cluster, id).toAny()).request(CreateTopics, { topics, timeoutMs: 5_000 })
  const partition = nodeOf(cluster, id).partitions.require('t', 0)
  await (await partition.append(buildBatch([{ value, timestamp: cluster.client.clock.wall() }]), null)).done
}

async function read(cluster: SimulatedCluster, id: number): Promise<string[]> {
  const reader = new PartitionFetcher(
    clientOf(cluster, id),
    [{ topic: 't', partition: 0, offset: 0, endOffset: 1 }],
    {},
  )
  const batches = await Array.fromAsync(reader.batches())
  return batches.flatMap(({ records }) => Array.from(records, ({ value }) => String(value)))
}

test.each([[[4, 5, 6]], [[4]]])(
  'removed founders that found a second cluster neither stop nor join the brokers %j, and both sides report it',
  real =>
    SimulatedCluster.play(
      async cluster => {
        await startAll(cluster, real)
        await write(cluster, 4, 'real')
        await runOnTerminal(terminal =>
          removeBrokers({ client: clientOf(cluster, 4), terminal, options: { yes: true } }, '1,2,3'),
        )
        await cluster.pause(500)
        for (const id of real) cluster.hosts.get(id)!.cutPower()
        for (const id of FOUNDERS) cluster.hosts.get(id)!.loseDisk()
        await startAll(cluster, FOUNDERS)
        await write(cluster, 1, 'twin')
        await startAll(cluster, real)
        cluster.hosts.get(1)!.kill()
        await cluster.start(1)
        await cluster.pause(10_000)

        expect(nodeOf(cluster, 1).clusterId).toBe(nodeOf(cluster, 4).clusterId)
        for (const [brokers, others, value] of [
          [real, FOUNDERS, 'real'],
          [FOUNDERS, real, 'twin'],
        ] as const) {
          const id = brokers[0]!
          expect(nodeOf(cluster, id).partitions.require('t', 0).log).toMatchObject({
            startOffset: 1,
            endOffset: 1,
          })
          expect(await read(cluster, id)).toEqual([value])
          const { clusterUuid } = nodeOf(cluster, others[0]!)
          const twins = others.map(nodeId => ({ nodeId, clusterUuid }))
          expect(await readHealth(clientOf(cluster, id))).toMatchObject({ healthy: false, brokers, twins })
          const reason = expect.stringContaining(clusterUuid!)
          expect(cluster.brokers.get(id)!.health()).toContainEqual({ name: 'cluster id', ok: true, reason })
        }

        for (const id of FOUNDERS) cluster.hosts.get(id)!.kill()
        await cluster.pause(6_000)
        expect(await readHealth(clientOf(cluster, 4))).toMatchObject({ healthy: true, twins: [] })
      },
      { ...TIERING, 'loggerhead.retention.initial.delay.ms': 0 },
    ),
)

test('a node of another cluster at a seed does not cut off the member with the same node.id', () =>
  SimulatedCluster.play(
    async cluster => {
      const stranger = { 'controller.quorum.voters': '1@broker-9:9093', 'node.id': 1 }
      await cluster.createTopic('t', [[1, 2, 3]])
      await cluster.start(9, { ...stranger, 'controller.quorum.bootstrap.servers': '' })
      await cluster.pause(2_000)
      await cluster.produce('t', ['record'])
      expect(cluster.leadersOf('t', 2)).toEqual([1])
    },
    { 'controller.quorum.bootstrap.servers': 'broker-9:9093' },
  ))

test('a node without the secret cannot make a cluster report a conflict', () =>
  SimulatedCluster.play(
    async cluster => {
      await cluster.start(9, {
        'controller.quorum.voters': '9@broker-9:9093',
        'controller.quorum.bootstrap.servers': 'broker-1:9093',
        'loggerhead.cluster.secret': 'guessed',
      })
      await cluster.pause(2_000)
      expect(await readHealth(cluster.client)).toMatchObject({ healthy: true })
    },
    { 'loggerhead.cluster.id': 'known' },
  ))
