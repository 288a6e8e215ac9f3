/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { valuesOf } from '../../../test/support/fixtures/live-broker.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { PartitionFetcher } from '../../client/partition-fetcher.ts'
import { errorName } from '../../protocol/errors.ts'
import { Fetch } from '../../protocol/messages/fetch.ts'
import { buildBatch } from '../../protocol/record.ts'
import { RACK_AWARE_SELECTOR } from '../../settings/broker-settings.ts'

const NODES = [1, 2, 3]
const rackOf = (nodeId: number) => `rack ${nodeId}`
const withRack = (nodeId: number) => ({ 'broker.rack': rackOf(nodeId) })
const rackAware = (nodeId: number) => ({
  ...withRack(nodeId),
  'replica.selector.class': RACK_AWARE_SELECTOR as typeof RACK_AWARE_SELECTOR,
})

/** Creates a partition with some records. Returns its leader and one of its followers. */
async function createPartition(cluster: SimulatedCluster, values: readonly string[]) {
  await cluster.createTopic('t', [NODES])
  const leader = cluster.leadersOf('t', 1)[0]!
  const follower = (leader % 3) + 1
  await cluster.until(() => cluster.partitionOn(leader).replica.inSync.length === 3)
  for (const value of values) await write(cluster, leader, value)
  await cluster.until(() => cluster.partitionOn(follower).highWatermark === values.length)
  return { leader, follower }
}

async function write(cluster: SimulatedCluster, leader: number, value: string): Promise<void> {
  const batch = buildBatch([{ value, timestamp: cluster.client.clock.wall() }])
  await (await cluster.partitionOn(leader).append(batch, null)).done
}

/** Fetches from one broker, and returns what the response says about the partition. */
async function fetch(
  cluster: SimulatedCluster,
  nodeId: number,
  { offset = 0, rack = '', maxWaitMs = 0 }: { offset?: number; rack?: string; maxWaitMs?: number },
) {
  const { topicId } = cluster.brokers.get(nodeId)!.context.cluster.metadata.findTopic('t')!
  const partitions = [{ partition: 0, fetchOffset: offset, partitionMaxBytes: 1 << 20 }]
  const request = { maxWaitMs, minBytes: 1, rackId: rack, topics: [{ topicId, partitions }] }
  const { responses } = await cluster.ask(nodeId, Fetch, request)
  const { errorCode, preferredReadReplica, records } = responses[0]!.partitions[0]!
  return { error: errorName(errorCode), preferred: preferredReadReplica, values: valuesOf(records) }
}

const served = (...values: string[]) => ({ error: 'NONE', preferred: -1, values })
const sentTo = (nodeId: number) => ({ error: 'NONE', preferred: nodeId, values: [] })
const refused = (error: string) => ({ error, preferred: -1, values: [] })

test('the leader sends a consumer to the follower in its rack, which serves no others', () =>
  SimulatedCluster.play(async cluster => {
    const { leader, follower } = await createPartition(cluster, ['a', 'b'])
    const rack = rackOf(follower)
    expect(await fetch(cluster, leader, { rack })).toEqual(sentTo(follower))
    expect(await fetch(cluster, leader, { rack, offset: 2, maxWaitMs: 5_000 })).toEqual(sentTo(follower))
    expect(await fetch(cluster, follower, { rack, offset: 1 })).toEqual(served('b'))

    expect(await fetch(cluster, leader, { rack: rackOf(leader) })).toEqual(served('a', 'b'))
    expect(await fetch(cluster, leader, { rack: 'elsewhere' })).toEqual(served('a', 'b'))
    expect(await fetch(cluster, leader, {})).toEqual(served('a', 'b'))
    for (const other of ['', rackOf(leader)])
      expect(await fetch(cluster, follower, { rack: other })).toEqual(refused('NOT_LEADER_OR_FOLLOWER'))
  }, rackAware))

test('without the rack-aware selector, the leader serves all consumers', () =>
  SimulatedCluster.play(async cluster => {
    const { leader, follower } = await createPartition(cluster, ['a'])
    expect(await fetch(cluster, leader, { rack: rackOf(follower) })).toEqual(served('a'))
  }, withRack))

test('a follower never says that an offset is out of range, because only the leader knows', () =>
  SimulatedCluster.play(async cluster => {
    const { leader, follower } = await createPartition(cluster, ['a', 'b', 'c'])
    const rack = rackOf(follower)
    await cluster.partitionOn(leader).deleteRecordsBefore(2)
    await cluster.until(() => cluster.partitionOn(follower).logStartOffset === 2)
    for (const offset of [1, 4]) {
      expect(await fetch(cluster, follower, { rack, offset })).toEqual(refused('OFFSET_NOT_AVAILABLE'))
      expect(await fetch(cluster, leader, { rack, offset })).toEqual(refused('OFFSET_OUT_OF_RANGE'))
    }
    expect(await fetch(cluster, follower, { rack, offset: 3 })).toEqual(served())
  }, rackAware))

test('a consumer that waits on a follower gets a record as soon as it is committed', () =>
  SimulatedCluster.play(async cluster => {
    const { leader, follower } = await createPartition(cluster, [])
    const { clock } = cluster.client
    for (const [offset, pauseMs] of [300, 8_000, 300, 1, 300].entries()) {
      const waiting = fetch(cluster, follower, { rack: rackOf(follower), offset, maxWaitMs: 9_000 })
      await cluster.pause(pauseMs)
      await write(cluster, leader, 'new')
      const committedAt = clock.mono()
      expect(await waiting).toEqual(served('new'))
      expect(clock.mono() - committedAt).toBeLessThan(10)
    }
  }, rackAware))

test('a follower that has lost its leader sends consumers away, even while they wait', () =>
  SimulatedCluster.play(async cluster => {
    const { leader, follower } = await createPartition(cluster, ['a'])
    const rack = rackOf(follower)
    const { clock } = cluster.client
    const waiting = fetch(cluster, follower, { rack, offset: 1, maxWaitMs: 9_000 })
    const begin = clock.mono()
    for (const other of NODES)
      if (other !== follower) cluster.simulation.network.cut(`broker-${follower}`, `broker-${other}`)
    expect(await waiting).toEqual(refused('NOT_LEADER_OR_FOLLOWER'))
    expect(clock.mono() - begin).toBeLessThan(5_000)
    expect(await fetch(cluster, leader, { rack, offset: 1 })).toEqual(served())
  }, rackAware))

test('a follower that is not in sync sends consumers back to the leader', () =>
  SimulatedCluster.play(
    async cluster => {
      const { leader, follower } = await createPartition(cluster, ['a'])
      const rack = rackOf(follower)
      cluster.hosts
        .get(follower)!
        .disk.fail({ on: ['write', 'sync'], times: Infinity, wait: () => new Promise(() => {}) })
      await write(cluster, leader, 'b')
      const isOut = (nodeId: number) => {
        const { cluster: view } = cluster.brokers.get(nodeId)!.context
        return !view.leadershipOf(view.metadata.findTopic('t')!, 0).inSync.includes(follower)
      }
      await cluster.until(() => isOut(leader) && isOut(follower))
      expect(await fetch(cluster, follower, { rack })).toEqual(sentTo(leader))
      expect(await fetch(cluster, leader, { rack })).toEqual(served('a', 'b'))
    },
    nodeId => ({ ...rackAware(nodeId), 'replica.lag.time.max.ms': 500 }),
  ))

test('a consumer misses nothing and repeats nothing when its follower and the leader fail in turn', () =>
  SimulatedCluster.play(async cluster => {
    const { leader, follower } = await createPartition(cluster, [])
    const reader = new PartitionFetcher(
      cluster.client,
      [{ topic: 't', partition: 0, offset: 0, endOffset: 60 }],
      {
        rackId: rackOf(follower),
      },
    )
    const offsets: number[] = []
    const reading = (async () => {
      for await (const { records } of reader.batches()) offsets.push(...records.map(({ offset }) => offset))
    })()
    for (const victim of [undefined, follower, leader]) {
      if (victim !== undefined) cluster.hosts.get(victim)!.kill()
      const alive = NODES.find(nodeId => nodeId !== victim)!
      await cluster.until(() => ![victim, -1].includes(cluster.leadersOf('t', alive)[0]))
      for (let i = 0; i < 20; i++) await write(cluster, cluster.leadersOf('t', alive)[0]!, 'x')
      if (victim === undefined) continue
      await cluster.start(victim)
      await cluster.until(() => cluster.partitionOn(victim).replica.leaderId !== -1)
    }
    await reading
    expect(offsets).toEqual(Array.from({ length: 60 }, (_, offset) => offset))
  }, rackAware))
