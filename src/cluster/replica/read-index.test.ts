/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { SimulatedCluster } from '../../../test/support/fixtures/simulated-cluster.ts'
import { pause } from '../../base/clock.ts'
import { decodeFrom } from '../../protocol/codec.ts'
import { ErrorCode } from '../../protocol/errors.ts'
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { ListOffsets } from '../../protocol/messages/list-offsets.ts'
import { buildBatch } from '../../protocol/record.ts'
import { groupKey, openFrame } from '../links/peer-frame.ts'
import { ConfirmLeadership } from '../links/peer-messages.ts'
import { METADATA_LOG } from '../metadata/metadata-log.ts'
import { ReadIndex } from './read-index.ts'
import { ReadLeases } from './read-leases.ts'
import type { Replica } from './replica.ts'

const LATEST = -1
const VOTING = { id: '1.0', voters: { members: ['1.0', '2.0'], learners: [] }, majorityRound: -1 }
const LINKED = { alive: [2], isAlive: () => true, roundTripMs: 0 }

/** Asks a broker where a partition ends. */
async function askEnd(cluster: SimulatedCluster, nodeId: number) {
  const partitions = [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: LATEST }]
  const answer = await cluster.ask(nodeId, ListOffsets, {
    replicaId: -1,
    topics: [{ name: 't', partitions }],
  })
  const { errorCode, offset } = answer.topics[0]!.partitions[0]!
  return { errorCode, offset }
}

async function createPartition(cluster: SimulatedCluster): Promise<number> {
  await cluster.createTopic('t', [[1, 2, 3]])
  const leader = cluster.leadersOf('t', 1)[0]!
  expect(await askEnd(cluster, leader)).toEqual({ errorCode: ErrorCode.NONE, offset: 0 })
  return leader
}

test('a leader that was paused and replaced does not answer with what it knew', () =>
  SimulatedCluster.play(async cluster => {
    const old = await createPartition(cluster)
    const { clock } = cluster.hosts.get(old)!
    clock.pause()
    const reading = askEnd(cluster, old)
    const other = (old % 3) + 1
    await cluster.until(() => ![old, -1].includes(cluster.leadersOf('t', other)[0]!))
    const leader = cluster.leadersOf('t', other)[0]!
    const partition = cluster.partitionOn(leader)
    const timestamp = cluster.client.clock.wall()
    await (await partition.append(buildBatch([{ value: 'new', timestamp }]), null)).done

    clock.resume()
    expect(await reading).toEqual({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, offset: -1 })
  }))

test('a leader that is cut off reports no gap in the sequence of a producer, which its successor may have filled', () =>
  SimulatedCluster.play(async cluster => {
    const leader = await createPartition(cluster)
    const partition = cluster.partitionOn(leader)
    const append = async (baseSequence: number) => {
      const records = [{ value: 'x', timestamp: cluster.client.clock.wall() }]
      await (
        await partition.append(buildBatch(records, { producerId: 7, producerEpoch: 0, baseSequence }), null)
      ).done
    }
    await append(0)
    await expect(append(5)).rejects.toMatchObject({ error: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
    for (const other of [1, 2, 3])
      if (other !== leader) cluster.simulation.network.cut(`broker-${leader}`, `broker-${other}`)
    await expect(append(5)).rejects.toMatchObject({ error: 'NOT_LEADER_OR_FOLLOWER' })
  }))

test('a follower confirms no read, and a broker that is not the controller does not pass for it', () =>
  SimulatedCluster.play(async cluster => {
    const nodeOf = (id: number) => cluster.brokers.get((id % 3) + 1)!.context.cluster
    const { replica } = nodeOf(await createPartition(cluster)).partitions.require('t', 0)
    const refusal = { error: 'NOT_LEADER_OR_FOLLOWER' }
    await expect(async () => replica.confirm()).rejects.toMatchObject(refusal)
    await expect(nodeOf(nodeOf(1).controllerId).confirmController()).rejects.toMatchObject(refusal)
  }))

test.each([
  ['a follower', [1, 2, 3], 1],
  ['the learner of a sole voter', [1], -1],
])('%s judges no sequence, and acknowledges no duplicate', (_, replicas, acks) =>
  SimulatedCluster.play(async cluster => {
    const on = (id: number) => cluster.findPartition(id)
    const append = async (id: number, baseSequence: number) => {
      const records = [{ value: 'x', timestamp: cluster.client.clock.wall() }]
      const batch = buildBatch(records, { producerId: 7, producerEpoch: 0, baseSequence })
      await (await on(id)!.append(batch, null, acks)).done
    }
    await cluster.createTopic('t', [replicas])
    await cluster.until(() => on(1)!.replica.isServing)
    await append(1, 0)
    const { disk, clock } = cluster.hosts.get(2)!
    disk.fail({ on: ['write'], times: Infinity, wait: () => pause(clock, 100) })
    const topics = [
      { name: 't', partitions: [{ partitionIndex: 0, replicas: [...new Set([...replicas, 2])] }] },
    ]
    await cluster.ask(1, AlterPartitionReassignments, { topics, timeoutMs: 5_000 })
    await cluster.until(() => on(2)?.log.producers.has(7) === true)
    expect(on(2)!.replica.voters.members).toHaveLength(replicas.length)
    expect(on(2)!.replica.isReplicated).toBe(true)
    for (const sequence of [5, 0])
      await expect(append(2, sequence)).rejects.toMatchObject({ error: 'NOT_LEADER_OR_FOLLOWER' })
  }),
)

test('a leader that is cut off answers no read, even before it notices', () =>
  SimulatedCluster.play(async cluster => {
    const leader = await createPartition(cluster)
    for (const other of [1, 2, 3])
      if (other !== leader) cluster.simulation.network.cut(`broker-${leader}`, `broker-${other}`)
    expect(await askEnd(cluster, leader)).toEqual({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, offset: -1 })
  }))

test('a confirmation that was meant for the process before confirms no read', async () => {
  const clock = new ManualClock()
  const heard: number[] = []
  const replica = {
    identity: METADATA_LOG,
    term: 1,
    isServing: true,
    ...VOTING,
    requireServing: () => {},
    heard: (nodeId: number) => heard.push(nodeId),
  } as unknown as Replica
  /** Starts a process that asks node 2 for the first time. */
  const start = async (seed: number) => {
    let round = -1
    const send = (_: number, parts: readonly Buffer[]) => {
      round = decodeFrom(openFrame(Buffer.concat(parts).subarray(4)).reader, ConfirmLeadership, 0).round
      return true
    }
    const world = { clock, random: new SeededRandom(seed), links: { ...LINKED, send } }
    const readIndex = new ReadIndex({ ...world, leases: new ReadLeases(clock), timeoutMs: 1_000 })
    void readIndex.wait(replica, false)
    await clock.settle()
    return { readIndex, answer: { round, refused: [] } }
  }
  const [before, { readIndex, answer }] = [await start(1), await start(2)]
  readIndex.confirmed(2, before.answer)
  expect(heard).toEqual([])
  readIndex.confirmed(2, answer)
  expect(heard).toEqual([2])
})

test('the question whether all have heard of a commit follows the appends of its group; a read does not', async () => {
  const clock = new ManualClock()
  const replica = {
    identity: METADATA_LOG,
    term: 1,
    log: { committedEnd: 1 },
    isServing: true,
    ...VOTING,
    requireServing: () => {},
  } as unknown as Replica
  const streams: unknown[] = []
  const links = { ...LINKED, send: (...args: unknown[]) => streams.push(args[3]) > 0 }
  const world = { clock, random: new SeededRandom(1), links, timeoutMs: 1_000 }
  const readIndex = new ReadIndex({ ...world, leases: new ReadLeases(clock) })
  void readIndex.wait(replica, false)
  void readIndex.tellAll(replica)
  await clock.settle()
  expect(streams).toEqual([undefined, groupKey(METADATA_LOG)])
})

test('a read asks only the voters of its partition, however many brokers there are', () =>
  SimulatedCluster.playOn({ brokers: 5 }, async cluster => {
    await cluster.createTopic('t', [
      [1, 2, 3],
      [1, 2, 4],
    ])
    await cluster.pause(100)
    const asked: string[] = []
    for (const [nodeId, { context }] of cluster.brokers) {
      const { readIndex } = context.cluster.quorum!.replicas
      const answer = readIndex.answer.bind(readIndex)
      readIndex.answer = (from, question, find) => {
        asked.push(`${nodeId}: ${question.groups.map(({ partition }) => partition)}`)
        answer(from, question, find)
      }
    }
    const { partitions } = cluster.brokers.get(1)!.context.cluster
    await Promise.all(partitions.ofTopic('t').map(({ replica }) => replica.confirm()))
    await cluster.pause(10)
    expect(asked.sort()).toEqual(['2: 0,1', '3: 0', '4: 1'])
  }))
