/**
 * Whole brokers over links of 5 Mbit/s with 150 ms of delay in each direction.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { TransactionalClient } from '../../../test/support/clients/transactional-client.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { StoreBroker } from '../../../test/support/fixtures/store-broker.ts'
import { SLOW_LINK, slowDown } from '../../../test/support/harness/simulation/slow-links.ts'
import { GroupMembership } from '../../client/group-membership.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { buildBatch } from '../../protocol/record.ts'
import { baseOf } from '../replica/follower-append.ts'

const NODES = [1, 2, 3]
const BYTES_PER_SECOND = SLOW_LINK.bytesPerSecond
const hostOf = (nodeId: number) => `broker-${nodeId}`
const othersOf = (nodeId: number) => NODES.filter(id => id !== nodeId)
const settings = {
  'message.max.bytes': 11_000_000,
  'offsets.topic.num.partitions': 3,
  'offsets.topic.replication.factor': 3,
  'transaction.state.log.num.partitions': 3,
  'transaction.state.log.replication.factor': 3,
  'group.initial.rebalance.delay.ms': 0,
  'auto.leader.rebalance.enable': false,
}

/** Gives some nodes a slow link. Returns the link of the last one. */
const slowDownNodes = ({ simulation }: SimulatedCluster, nodeIds: readonly number[]) =>
  nodeIds.map(id => slowDown(simulation, hostOf(id), othersOf(id).map(hostOf))).at(-1)!

const clusterOf = ({ brokers }: SimulatedCluster, nodeId: number) => brokers.get(nodeId)!.context.cluster

/** Returns what the nodes count when a link is dropped or a partition lacks a leader. */
const upheavalsOf = (cluster: SimulatedCluster) =>
  NODES.map(id => {
    const { traffic, replicas } = clusterOf(cluster, id).quorum!
    return { lost: traffic.map(({ timesLost }) => timesLost), elections: replicas.counters.elections }
  })

/** Appends a batch on the leader of a partition of the topic `t`. Resolves when it is committed. */
async function write(cluster: SimulatedCluster, leaderId: number, index: number, bytes: number) {
  const records = buildBatch([{ value: Buffer.alloc(bytes), timestamp: cluster.client.clock.wall() }])
  await (await clusterOf(cluster, leaderId).partitions.require('t', index).append(records, null)).done
}

async function msFor({ client: { clock } }: SimulatedCluster, work: () => Promise<unknown>): Promise<number> {
  const begin = clock.mono()
  await work()
  return clock.mono() - begin
}

/** Asks node 3 for everything that a client needs besides records. Any failed request rejects. */
async function useEverything(cluster: SimulatedCluster, topic: string): Promise<void> {
  expect((await cluster.createTopic(topic, [[3, 1, 2]], 3, 15_000)).errorCode).toBe(ErrorCode.NONE)
  expect(cluster.leadersOf(topic, 3)).toEqual([3])
  const place = { topic, partition: 0 }
  const member = new GroupMembership(cluster.client, { group: topic, topics: [topic] })
  expect(await member.join()).toEqual([place])
  await member.commit([{ ...place, offset: 0 }])
  await member.leave()
  const timeouts = { transactionTimeoutMs: 60_000, requestTimeoutMs: 10_000 }
  const producer = new TransactionalClient(cluster.client, {
    transactionalId: topic,
    protocol: 'new',
    ...timeouts,
  })
  await producer.start()
  await producer.send(place, [Buffer.from('a record')])
  await producer.end(true)
  const store = StoreBroker.of(cluster, 3)
  const value = topic.padEnd(100_000)
  await store.put('key', value)
  expect(await store.get('key')).toBe(value)
}

describe.each([
  ['one node has a slow link', [3]],
  ['all nodes have slow links', NODES],
])('if %s', (_, slowNodes) => {
  test('the nodes found a cluster, serve clients, and replace a leader that is killed', async () => {
    const cluster = new SimulatedCluster(1, settings)
    const story = async () => {
      slowDownNodes(cluster, slowNodes)
      expect(await msFor(cluster, () => Promise.all(NODES.map(id => cluster.start(id))))).toBeLessThan(10_000)
      await useEverything(cluster, 'first')
      await cluster.createTopic('t', Array<number[]>(24).fill([1, 2, 3]))
      expect(new Set(cluster.leadersOf('t', 1))).toEqual(new Set([1]))
      cluster.hosts.get(1)!.kill()
      await cluster.until(() => cluster.leadersOf('t', 3).every(id => id > 1), 2_500)
      await write(cluster, cluster.leadersOf('t', 3)[0]!, 0, 100)
    }
    await cluster.simulation.schedule.finish(story(), 120_000)
  })

  test('a node fetches 40 MB in 24 partitions at nearly the full rate, while clients are served', () =>
    SimulatedCluster.play(async cluster => {
      const indexes = Array.from({ length: 24 }, (_, index) => index)
      const leaderOf = (index: number) => 1 + (index % 2)
      await useEverything(cluster, 'before')
      const assignments = indexes.map(index => [leaderOf(index), 3 - leaderOf(index), 3])
      await cluster.createTopic('t', assignments)
      cluster.hosts.get(3)!.kill()
      const batches = 17
      for (let i = 0; i < batches; i++)
        await Promise.all(indexes.map(index => write(cluster, leaderOf(index), index, 100_000)))
      const missedBytes = 24 * batches * 100_000

      const { down } = slowDownNodes(cluster, slowNodes)
      const hasAll = (index: number) =>
        clusterOf(cluster, 3).partitions.find('t', index)?.log.endOffset === batches
      const ms = await msFor(cluster, async () => {
        // The node serves others before it is ready.
        await cluster.start(3)
        await cluster.pause(3_000)
        expect(await msFor(cluster, () => useEverything(cluster, 'meanwhile'))).toBeLessThan(20_000)
        const before = upheavalsOf(cluster)
        expect(before.map(({ lost }) => Math.max(...lost))).toEqual([1, 1, 0])
        await cluster.until(() => indexes.every(hasAll), 120_000)
        expect(upheavalsOf(cluster)).toEqual(before)
      })
      expect(down.carriedBytes).toBeLessThan(missedBytes * 1.03)
      expect(missedBytes / (ms / 1_000)).toBeGreaterThan(BYTES_PER_SECOND * 0.9)
    }, settings))

  test('a batch of 10 MB is sent once, and small appends and read confirmations pass it', () =>
    SimulatedCluster.play(async cluster => {
      const { up } = slowDownNodes(cluster, slowNodes)
      await cluster.pause(1_000)
      await cluster.createTopic('t', Array<number[]>(2).fill([3, 1, 2]))
      const before = upheavalsOf(cluster)
      const large = write(cluster, 3, 0, 10_000_000)
      await cluster.pause(5_000)
      const { replica } = clusterOf(cluster, 3).partitions.require('t', 0)
      expect(await msFor(cluster, () => write(cluster, 3, 1, 100))).toBeLessThan(1_000)
      expect(await msFor(cluster, () => replica.confirm()!)).toBeLessThan(1_000)
      await large
      await cluster.pause(10_000)
      expect(replica.heldByAllEnd).toBe(1)
      expect(up.carriedBytes).toBeLessThan(2 * 10_000_000 * 1.02)
      expect(upheavalsOf(cluster)).toEqual(before)
    }, settings))

  test('a node that stops hands its partitions over, with one election for each', () =>
    SimulatedCluster.play(async cluster => {
      await cluster.createTopic('t', Array<number[]>(6).fill([3, 1, 2]))
      const termsOn = (id: number) =>
        cluster
          .leadersOf('t', id)
          .map((_, i) => clusterOf(cluster, id).partitions.require('t', i).replica.term)
      const before = termsOn(1)
      slowDownNodes(cluster, slowNodes)
      await cluster.pause(1_000)
      await cluster.brokers.get(3)!.close()
      expect(new Set(cluster.leadersOf('t', 1))).toEqual(new Set([1, 2]))
      await cluster.pause(5_000)
      expect(termsOn(1)).toEqual(before.map(term => term + 1))
    }, settings))
})

test('records wait on the disk, not in memory, for a follower whose link is slower than the producers', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    const { down } = slowDownNodes(cluster, [3])
    await cluster.pause(1_000)
    const before = upheavalsOf(cluster)
    for (let i = 0; i < 100; i++) {
      await write(cluster, 1, 0, 100_000)
      const { pendingBytes } = clusterOf(cluster, 1).quorum!.traffic.find(({ nodeId }) => nodeId === 3)!
      expect(pendingBytes).toBeLessThan(2_000_000)
    }
    await cluster.until(() => clusterOf(cluster, 3).partitions.require('t', 0).log.endOffset === 100, 20_000)
    expect(down.carriedBytes).toBeLessThan(10_000_000 * 1.02)
    expect(upheavalsOf(cluster)).toEqual(before)
  }, settings))

test('a follower does not go on following a leader whose resignation has overtaken its records', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2, 3]])
    slowDownNodes(cluster, [3])
    await cluster.pause(1_000)
    await write(cluster, 1, 0, 1_000_000)
    // Nobody else may end the term: node 2 is gone, and node 1 does not campaign.
    cluster.hosts.get(2)!.kill()
    const leader = clusterOf(cluster, 1).partitions.require('t', 0).replica
    clusterOf(cluster, 1).quorum!.replicas.remove(leader)
    const { replica, log } = clusterOf(cluster, 3).partitions.require('t', 0)
    await cluster.until(() => replica.leaderId === -1)
    expect(log.endOffset).toBe(0)
    await cluster.until(() => log.endOffset === 1)
    await cluster.pause(1_000)
    expect(replica.leaderId).toBe(-1)
  }, settings))

test('a change of the metadata is answered when a node with a busy link knows it', () =>
  SimulatedCluster.play(async cluster => {
    const controller = clusterOf(cluster, 1).quorum!.controllerId
    const [other, slow] = othersOf(controller) as [number, number]
    await cluster.createTopic('t', [[controller, other, slow]])
    slowDownNodes(cluster, [slow])
    await cluster.pause(1_000)
    await write(cluster, controller, 0, 10_000_000)
    for (let i = 0; i < 5; i++) {
      await cluster.createTopic(`new${i}`, [[controller]], controller)
      expect(clusterOf(cluster, slow).metadata.findTopic(`new${i}`)).toBeDefined()
    }
  }, settings))

test('the state of thousands of producers is sent once to a follower that lacks deleted records', () =>
  SimulatedCluster.play(
    async cluster => {
      await cluster.createTopic('t', [[1, 2, 3]])
      cluster.hosts.get(3)!.kill()
      const partition = clusterOf(cluster, 1).partitions.require('t', 0)
      const producers = 5_000
      const record = { value: 'x', timestamp: cluster.client.clock.wall() }
      const produce = async (_: unknown, producerId: number) => {
        const batch = buildBatch([record], { producerId, producerEpoch: 0, baseSequence: 0 })
        await (await partition.append(batch, null)).done
      }
      await Promise.all(Array.from({ length: producers }, produce))
      // A follower gets whole segments, so these records begin a new one.
      for (const bytes of [1_048_000, 1_000]) await write(cluster, 1, 0, bytes)
      await partition.deleteRecordsBefore(producers + 1)
      const baseBytes = baseOf(partition.log, producers).parts[0]!.length
      expect(baseBytes).toBeGreaterThan(200_000)
      const { down } = slowDownNodes(cluster, [3])
      await cluster.start(3)
      await cluster.until(() => partition.replica.inSync.includes(3))
      await cluster.pause(2_000)
      expect(down.carriedBytes).toBeLessThan(1.2 * baseBytes)
    },
    { 'log.segment.bytes': 1 << 20 },
  ))

test('a node with a slow link forwards several large writes to the store, and a read passes them', () =>
  SimulatedCluster.play(async cluster => {
    await StoreBroker.of(cluster, 1).put('small', 'value')
    const slow = othersOf(cluster.leadersOf('__kv', 1)[0]!)[0]!
    const store = StoreBroker.of(cluster, slow)
    await store.get('small')
    const { up } = slowDownNodes(cluster, [slow])
    await cluster.pause(60_000)
    const puts = Promise.all([1, 2, 3, 4].map(key => store.put(`${key}`, 'x'.repeat(300_000))))
    await cluster.pause(500)
    expect(await msFor(cluster, () => store.get('small'))).toBeLessThan(1_500)
    await puts
    expect(up.carriedBytes).toBeLessThan(1.1 * 4 * 300_000)
  }, settings))

test('a new replica with a slow link gets its vote while producers keep writing', () =>
  SimulatedCluster.play(async cluster => {
    await cluster.createTopic('t', [[1, 2]])
    slowDownNodes(cluster, [3])
    await cluster.pause(1_000)
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [1, 2, 3] }] }]
    await cluster.ask(1, AlterPartitionReassignments, { timeoutMs: 5_000, topics })
    const { replica } = clusterOf(cluster, 1).partitions.require('t', 0)
    for (let i = 0; i < 200 && replica.voters.members.length < 3; i++) {
      await write(cluster, 1, 0, 30_000)
      await cluster.pause(50)
    }
    expect(replica.voters.members).toHaveLength(3)
  }, settings))
