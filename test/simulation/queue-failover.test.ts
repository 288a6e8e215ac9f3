/**
 * Plays the failures of a share group that random faults are too rare or too short for.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { listReassignments, reassignPartitions } from '../../src/client/admin/reassignments.ts'
import type { BrokerConnection } from '../../src/client/broker-connection.ts'
import { Producer } from '../../src/client/producer.ts'
import { ShareMember } from '../../src/client/share/share-member.ts'
import { fetchShareOffsets } from '../../src/client/share/share-offsets.ts'
import { ErrorCode } from '../../src/protocol/errors.ts'
import { SHARE_STATE_TOPIC } from '../../src/protocol/internal/topic-names.ts'
import { ShareFetch } from '../../src/protocol/messages/share-fetch.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { backUpHost, recoverPartitions, restoreHost } from '../support/fixtures/simulated-restore.ts'

const TOPIC = 'jobs'
const GROUP = 'workers'
const ACCEPT = 1
const settings = {
  'offsets.topic.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'share.coordinator.state.topic.replication.factor': 3,
}

/** A share session with one broker. */
class Worker {
  readonly #connection: BrokerConnection
  readonly #topicId: string
  readonly #memberId: string
  #epoch = 0

  constructor(connection: BrokerConnection, topicId: string, memberId: string) {
    this.#connection = connection
    this.#topicId = topicId
    this.#memberId = memberId
  }

  static async at({ client }: SimulatedCluster, nodeId: number, memberId: string): Promise<Worker> {
    const connection = await client.openConnection(client.view.brokers.get(nodeId)!)
    return new Worker(connection, client.view.topicIdOf(TOPIC), memberId)
  }

  /** Accepts some offsets, and fetches without waiting. */
  async fetch(maxRecords: number, accepted: readonly number[] = []) {
    const acknowledgementBatches = accepted.map(offset => ({
      firstOffset: offset,
      lastOffset: offset,
      acknowledgeTypes: [ACCEPT],
    }))
    const request = {
      ...{ groupId: GROUP, memberId: this.#memberId, shareSessionEpoch: this.#epoch++ },
      ...{
        maxRecords,
        batchSize: maxRecords,
        shareAcquireMode: 1,
        maxWaitMs: 0,
        minBytes: 0,
        maxBytes: 1 << 20,
      },
      topics: [{ topicId: this.#topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
      forgottenTopicsData: [],
    }
    const { responses } = await this.#connection.request(ShareFetch, request, { timeoutMs: 30_000 })
    const { errorCode, acknowledgeErrorCode, acquiredRecords } = responses[0]!.partitions[0]!
    const offsets = acquiredRecords.flatMap(({ firstOffset, lastOffset }) =>
      Array.from({ length: lastOffset - firstOffset + 1 }, (_, index) => firstOffset + index),
    )
    return { errorCode, acknowledgeErrorCode, offsets }
  }
}

/** Creates a group, and a topic on the brokers 1 to 3. Returns the leader of the topic. */
async function setUp(cluster: SimulatedCluster, coordinators: readonly number[]): Promise<number> {
  const { client } = cluster
  await cluster.createTopic(TOPIC, [[1, 2, 3]])
  const { topicId } = await client.requireTopic(TOPIC)
  let isAssigned = false
  const member = new ShareMember(client, {
    ...{ group: GROUP, memberId: 'first', topics: [TOPIC], failed: () => {} },
    assigned: assignment => (isAssigned = assignment.length > 0),
  })
  await member.join([topicId])
  await cluster.until(() => isAssigned)
  await member.leave()
  await moveStates(cluster, coordinators)
  return (await client.requireTopic(TOPIC)).partitions[0]!.leader
}

async function moveStates(cluster: SimulatedCluster, nodes: readonly number[]): Promise<void> {
  const [moved] = await reassignPartitions(cluster.client, [
    { topic: SHARE_STATE_TOPIC, partition: 0, nodes: [...nodes] },
  ])
  expect(moved!.error).toBeUndefined()
  do await cluster.pause(500)
  while ((await listReassignments(cluster.client)).length > 0)
}

async function produce({ client }: SimulatedCluster, count: number): Promise<void> {
  const producer = new Producer(client)
  const record = { key: null, value: Buffer.from('job'), headers: [], timestamp: client.clock.wall() }
  for (let left = count; left > 0; left--) await producer.send(TOPIC, record)
  await producer.flush()
}

/** Cuts the links between a broker and some others. Returns a function that heals them. */
function cut(
  { simulation: { network }, hosts }: SimulatedCluster,
  nodeId: number,
  others: readonly number[],
) {
  const pairs = others
    .filter(id => id !== nodeId)
    .map(id => [hosts.get(nodeId)!.name, hosts.get(id)!.name] as const)
  for (const pair of pairs) network.cut(...pair)
  return () => {
    for (const pair of pairs) network.heal(...pair)
  }
}

/**
 * Lets a worker lock offset 0 of two, and replaces the leader while its process is paused. `story` resumes
 * it. The old leader can still reach the share coordinator, which is broker 4.
 */
function withOldLeader(story: (old: Worker, next: Worker, resume: () => void) => Promise<void>) {
  return SimulatedCluster.playOn({ brokers: 4, settings }, async cluster => {
    const leader = await setUp(cluster, [4])
    const old = await Worker.at(cluster, leader, 'old')
    await old.fetch(0)
    await produce(cluster, 2)
    expect((await old.fetch(1)).offsets).toEqual([0])
    const { clock } = cluster.hosts.get(leader)!
    cut(cluster, leader, [1, 2, 3])
    clock.pause()
    const findNext = () => [1, 2, 3].find(id => id !== leader && cluster.leadersOf(TOPIC, id)[0] === id)
    await cluster.until(() => findNext() !== undefined)
    await cluster.pause(100)
    const resume = () => void cluster.client.clock.after(10, () => clock.resume(), 'resume')
    await story(old, await Worker.at(cluster, findNext()!, 'next'), resume)
  })
}

test('a leader that was replaced confirms no acceptance of a record that its successor delivers', () =>
  withOldLeader(async (old, next, resume) => {
    await next.fetch(0)
    resume()
    expect((await old.fetch(0, [0])).acknowledgeErrorCode).toBe(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    expect((await next.fetch(2)).offsets).toEqual([0, 1])
  }))

test('a leader that was replaced delivers no record that was accepted at its successor', () =>
  withOldLeader(async (old, next, resume) => {
    expect((await next.fetch(2)).offsets).toEqual([0, 1])
    expect((await next.fetch(0, [0, 1])).acknowledgeErrorCode).toBe(ErrorCode.NONE)
    resume()
    expect(await old.fetch(1)).toMatchObject({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, offsets: [] })
  }))

test('a new group misses no record after its first fetch, although the share coordinator was away', () =>
  SimulatedCluster.playOn({ brokers: 4, settings }, async cluster => {
    const worker = await Worker.at(cluster, await setUp(cluster, [4]), 'worker')
    const heal = cut(cluster, 4, [1, 2, 3])
    cluster.client.clock.after(20_000, heal, 'heal')
    while ((await worker.fetch(0)).errorCode !== ErrorCode.NONE) await cluster.pause(100)
    await produce(cluster, 1)
    await cluster.pause(25_000)
    expect((await worker.fetch(1)).offsets).toEqual([0])
  }))

test.each(['killed', 'cut off'])(
  'a standby that was %s while the log of the states was shortened takes over',
  fate =>
    SimulatedCluster.playOn({ brokers: 3, settings }, async cluster => {
      await setUp(cluster, [1, 2, 3])
      const coordinator = cluster.leadersOf(SHARE_STATE_TOPIC, 1)[0]!
      const leader = cluster.leadersOf(TOPIC, 1)[0]!
      const standby = cluster.nodes.find(id => id !== coordinator && id !== leader)!
      const contextOf = (nodeId: number) => cluster.brokers.get(nodeId)!.context
      const logOf = (nodeId: number) =>
        [...contextOf(nodeId).cluster.partitions.ofTopic(SHARE_STATE_TOPIC)][0]!
      const { states } = contextOf(coordinator).shareGroups
      const keyOf = (groupId: string) => ({
        groupId,
        topicId: cluster.client.view.topicIdOf(TOPIC),
        partition: 0,
      })
      const worker = await Worker.at(cluster, leader, 'worker')
      await worker.fetch(0)
      await produce(cluster, 5)
      await worker.fetch(5)
      await worker.fetch(0, [1])
      await states.call('initialize', keyOf('deleted'), { stateEpoch: 1, startOffset: 3 })
      await cluster.pause(5_000)

      const end = logOf(standby).highWatermark
      const heal = cut(cluster, standby, cluster.nodes)
      if (fate === 'killed') cluster.hosts.get(standby)!.kill()
      await worker.fetch(0, [3])
      await states.call('delete', keyOf('deleted'), {})
      const epochs = { stateEpoch: -1, leaderEpoch: -1, createTimestamp: -1 }
      const busy = Array.from({ length: 250 }, (_, index) => keyOf(`busy ${index}`))
      await Promise.all(busy.map(key => states.call('initialize', key, { stateEpoch: 1, startOffset: 0 })))
      for (let startOffset = 1; startOffset <= 40; startOffset++) {
        const update = { ...epochs, startOffset, deliveryCompleteCount: 0, stateBatches: [] }
        await Promise.all(busy.map(key => states.call('write', key, update)))
      }
      await cluster.until(() => logOf(coordinator).logStartOffset > end, 120_000)

      heal()
      if (fate === 'killed') await cluster.start(standby)
      await moveStates(cluster, [standby])
      const startOf = async (groupId: string) =>
        (await states.call('summarize', keyOf(groupId), {})).startOffset
      expect([await startOf('deleted'), await startOf('busy 0')]).toEqual([-1, 40])
      cluster.hosts.get(leader)!.kill()
      await cluster.start(leader)
      await cluster.pause(5_000)
      const next = await Worker.at(cluster, cluster.leadersOf(TOPIC, standby)[0]!, 'next')
      expect((await next.fetch(5)).offsets).toEqual([0, 2, 4])
    }),
)

test('after a restore, a group finishes the jobs of the backup, and those after the jump of the offsets', () =>
  SimulatedCluster.playOn({ brokers: 3, settings }, async cluster => {
    const worker = await Worker.at(cluster, await setUp(cluster, [1, 2, 3]), 'worker')
    await worker.fetch(0)
    await produce(cluster, 3)
    await worker.fetch(3)
    await worker.fetch(0, [1])
    const backup = await backUpHost(cluster.hosts.get(1)!, ['/data'])
    await worker.fetch(0, [0])

    for (const host of cluster.hosts.values()) host.loseDisk()
    await restoreHost(cluster.hosts.get(1)!, backup)
    await cluster.start(1)
    while (await recoverPartitions(cluster.client).catch(String)) await cluster.pause(100)
    await Promise.all([cluster.start(2), cluster.start(3)])
    await cluster.pause(5_000)
    await produce(cluster, 1)
    const next = await Worker.at(cluster, cluster.leadersOf(TOPIC, 1)[0]!, 'next')
    expect((await next.fetch(2)).offsets).toEqual([0, 2])
    const { offsets } = await next.fetch(2)
    expect(offsets.map(offset => offset > 3)).toEqual([true])
    await next.fetch(0, [0, 2, ...offsets])
    expect(await fetchShareOffsets(cluster.client, GROUP)).toMatchObject([
      { offset: offsets[0]! + 1, lag: 0 },
    ])
  }))

test('a broker that may have missed the topic of the states does not say that a group has no start offset', () =>
  SimulatedCluster.playOn({ brokers: 4, settings }, async cluster => {
    await cluster.createTopic(TOPIC, [[1, 2, 3]])
    await cluster.pause(500)
    cut(cluster, 4, [1, 2, 3])
    const { cluster: stale, shareGroups } = cluster.brokers.get(4)!.context
    const [offset] = await shareGroups.offsets.of(GROUP, stale.metadata.findTopic(TOPIC)!, [0])
    expect(offset!.error).toBeDefined()
  }))
