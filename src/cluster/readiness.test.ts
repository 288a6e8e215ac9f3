/**
 * Tests when a node of a cluster is ready after its start, and what it says when it stops.
 *
 * @module-tag system
 */

import { expect, test } from 'vitest'
import { entriesOf } from '../../test/support/checkers/replica-contents.ts'
import { loggedLines } from '../../test/support/fakes/logged-lines.ts'
import { OperatedCluster } from '../../test/support/fixtures/operated-cluster.ts'
import { SimulatedCluster } from '../../test/support/fixtures/simulated-cluster.ts'
import { cutLog, restoreSnapshot, takeSnapshot } from '../../test/support/harness/simulation/operator.ts'
import type { SimulatedHost } from '../../test/support/harness/simulation/simulation.ts'
import type { MemoryDisk } from '../base/memory/memory-disk.ts'
import { alterConfigs } from '../client/admin/configs.ts'
import { electLeaders } from '../client/admin/elections.ts'
import { reassignPartitions } from '../client/admin/reassignments.ts'
import { commitOffsets, fetchCommitted } from '../client/group-offsets.ts'
import { deleteTopics } from '../client/topics.ts'
import { ElectionType } from '../protocol/messages/elect-leaders.ts'
import { InitProducerId } from '../protocol/messages/init-producer-id.ts'
import { buildBatch } from '../protocol/record.ts'
import { newPartition } from './metadata/metadata-records.ts'
import { IGNORE_LOST, type ReplicaRole, replicaRoleOf } from './readiness.ts'

const ALL = [1, 2, 3]
const SETTINGS = {
  'offsets.topic.num.partitions': 1,
  'offsets.topic.replication.factor': 3,
  'transaction.state.log.num.partitions': 1,
  'transaction.state.log.replication.factor': 3,
}
const LARGE = 'x'.repeat(300_000)

/** Three nodes, and what an operator does to them. */
class Story {
  readonly cluster: SimulatedCluster

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster
  }

  /** Plays a story with a topic `t`, whose partitions have these brokers. */
  static play(assignments: number[][], story: (world: Story) => Promise<void>, settings = {}): Promise<void> {
    const withTopic = async (cluster: SimulatedCluster) => {
      await cluster.createTopic('t', assignments)
      await story(new Story(cluster))
    }
    return SimulatedCluster.play(withTopic, { ...SETTINGS, ...settings })
  }

  broker(id: number) {
    return this.cluster.brokers.get(id)!
  }

  on(id: number, topic = 't') {
    return this.broker(id).context.cluster.partitions.find(topic, 0)!
  }

  /** Returns the reasons that `/health/ready` names. Empty if the node is ready. */
  reasons(id: number): string {
    const failing = this.broker(id)
      .health()
      .filter(({ ok }) => !ok)
    return failing.map(({ reason }) => reason).join('; ')
  }

  untilReady(id: number, msMax?: number): Promise<void> {
    return this.cluster.until(() => this.reasons(id) === '', msMax)
  }

  /** Returns the partition on its leader, as soon as a node knows one. */
  async leader(askedId: number, topic = 't') {
    await this.cluster.until(() => this.cluster.leadersOf(topic, askedId)[0] !== -1)
    return this.on(this.cluster.leadersOf(topic, askedId)[0]!, topic)
  }

  async append(value: string, count = 1): Promise<void> {
    for (let left = count; left > 0; left--) {
      const batch = buildBatch([{ key: null, value, timestamp: this.cluster.client.clock.wall() }])
      await (await (await this.leader(1)).append(batch, null)).done
    }
  }

  kill(id: number): void {
    this.cluster.hosts.get(id)!.kill()
  }

  async startEmpty(id: number): Promise<void> {
    this.cluster.hosts.get(id)!.loseDisk()
    await this.cluster.start(id)
  }

  async set(type: 'topic' | 'broker', resource: string, name: string, value: string): Promise<void> {
    const changes = [{ name, operation: 'set' as const, value }]
    expect(await alterConfigs(this.cluster.client, { type, name: resource }, changes)).toBeUndefined()
  }

  /** Lets the leaders fill new replicas of `t` so slowly that it takes minutes. */
  async throttle(): Promise<void> {
    await this.set('topic', 't', 'leader.replication.throttled.replicas', '*')
    await this.set('broker', '', 'leader.replication.throttled.rate', '10000')
  }
}

test('a rollout that empties each folder and waits for readiness loses nothing, in any log', () =>
  Story.play([ALL, [2, 3, 1]], async world => {
    const { cluster } = world
    const key = Buffer.from('key')
    const offset = { topic: 't', partition: 0, offset: 7 }
    await world.append(LARGE, 8)
    await commitOffsets(cluster.client, 'group', [offset])
    await (await world.broker(1).context.store.open()).put({ key, value: key })
    const { internalTopics } = world.broker(1).context
    await internalTopics.require(internalTopics.find('__transaction_state')!)
    const initProducer = async () => {
      const { replica } = await world.leader(1, '__transaction_state')
      const request = { transactionalId: 'id', transactionTimeoutMs: 1_000 }
      await cluster.pause(500) // the coordinator loads its state
      return cluster.ask(replica.leaderId, InitProducerId, request)
    }
    await cluster.pause(500)
    const { producerId } = await initProducer()

    for (const id of ALL) {
      await world.startEmpty(id)
      await world.untilReady(id)
    }
    expect(await entriesOf(await world.leader(1))).toHaveLength(8)
    expect(await fetchCommitted(cluster.client, 'group')).toMatchObject([offset])
    expect((await (await world.broker(1).context.store.open()).range({ key })).kvs).toHaveLength(1)
    expect(await initProducer()).toMatchObject({ errorCode: 0, producerId, producerEpoch: 1 })
  }))

const LOGS = ['t-0', '__cluster_metadata-0', '__consumer_offsets-0', '__kv-0']
type Forget = (host: SimulatedHost, snapshot: MemoryDisk) => unknown

test.each<[string, Forget]>([
  ...LOGS.map((log): [string, Forget] => [`has cut ${log}`, host => cutLog(host, '/data', log, 0)]),
  ['has lost the folder of a partition', ({ disk }) => disk.lose('/data/t-0')],
  ['has a damaged partition', ({ disk }) => disk.lose('/data/t-0/00000000000000000000.log')],
  ['has an old copy of its folder', restoreSnapshot],
])('a node that %s is ready only when another one may lose its disk', (_, forget) =>
  OperatedCluster.play(async world => {
    const snapshot = takeSnapshot(world.host(2))
    await world.write()
    await world.whenWhole()
    await world.stop(2)
    await forget(world.host(2), snapshot)
    await world.start(2)
    await world.cluster.brokers.get(2)!.readiness.whenReady
    world.host(1).loseDisk()
    await world.start(1)
    await world.expectNothingLost()
  }),
)

test('a node without partitions is ready only when it votes on the metadata', () =>
  Story.play([[1]], async world => {
    for (const id of [2, 3, 2]) {
      await world.startEmpty(id)
      await world.untilReady(id)
      const { id: own, voters } = world.broker(id).context.cluster.metadataLog.replica
      expect(voters.members).toContain(own)
    }
  }))

test('a node that is being filled says so on all its endpoints, and serves clients meanwhile', () =>
  Story.play([ALL], async world => {
    const { cluster } = world
    const statusOf = async (url: string) => (await cluster.portOf(3).fetch(`GET ${url}`)).status
    const statuses = () =>
      Promise.all(['/readyz', '/health', '/livez', '/health?serializable=true'].map(statusOf))
    await world.append(LARGE, 10)
    await world.throttle()
    const { lines, logger } = loggedLines()
    cluster.logger = logger
    await world.startEmpty(3)
    await cluster.pause(10_000)
    expect(world.reasons(3)).toBe('this node is catching up on 1 partition (t-0)')
    expect(lines).toContain(`info not-ready: not ready yet: ${world.reasons(3)}`)
    expect(await statuses()).toEqual([503, 503, 200, 200])
    expect(await cluster.createTopic('new', [ALL], 3)).toMatchObject({ errorCode: 0 })

    await world.set('topic', 't', 'leader.replication.throttled.replicas', '')
    await world.broker(3).readiness.whenReady
    expect(world.on(3).log.committedEnd).toBe(10)
    expect(await statuses()).toEqual([200, 200, 200, 200])
  }))

test('a node with its folder is ready when it has what it has missed, although producers never pause', () =>
  Story.play([ALL], async world => {
    const { cluster } = world
    world.kill(3)
    await world.append(LARGE, 10)
    let isWriting = true
    const write = async () => {
      while (isWriting) await world.append('more')
    }
    const writers = [write(), write()]
    cluster.simulation.slowHosts.set('broker-3', 20)
    await cluster.start(3)
    await world.untilReady(3, 5_000)
    expect(world.on(3).log.committedEnd).toBeGreaterThan(10)
    expect(world.on(3).log.committedEnd).toBeLessThan(world.on(1).log.committedEnd)
    isWriting = false
    await Promise.all(writers)
  }))

test('a node that is back before the leader has missed it does not believe that it is still in sync', () =>
  Story.play(
    [ALL],
    async world => {
      const { cluster } = world
      await world.append('first')
      await cluster.until(() => world.on(1).replica.inSync.length === 3)
      const { disk } = cluster.hosts.get(3)!
      disk.fail({ on: ['write'], times: Infinity, wait: () => new Promise(() => {}) })
      await world.append(LARGE, 10)
      // The machine has restarted, so nobody has closed its connections.
      for (const id of [1, 2]) cluster.simulation.network.cut('broker-3', `broker-${id}`)
      world.kill(3)
      const started = cluster.start(3)
      await cluster.pause(1_000)
      cluster.simulation.network.heal()
      await (await started).readiness.whenReady
      expect(world.on(3).log.committedEnd).toBe(11)
    },
    { 'controller.quorum.election.timeout.ms': 10_000 },
  ))

test('a node that falls behind later stays ready', () =>
  Story.play(
    [ALL],
    async world => {
      const { cluster } = world
      await world.untilReady(3)
      cluster.hosts.get(3)!.disk.fail({ on: ['write'], times: Infinity, wait: () => new Promise(() => {}) })
      await world.append('missed')
      await cluster.until(() => !world.on(1).replica.inSync.includes(3))
      expect(world.reasons(3)).toBe('')
    },
    { 'replica.lag.time.max.ms': 1_000 },
  ))

test('nodes that start together are ready within a second, and two of them without the third', () =>
  Story.play([ALL], async world => {
    const { cluster } = world
    await cluster.createTopic('two', [[2, 3]])
    await cluster.createTopic('one', [[1], [3]])
    await world.append('one')
    const restart = async (ids: number[], msMax: number) => {
      for (const id of ALL) world.kill(id)
      await Promise.all(ids.map(id => cluster.start(id)))
      await Promise.all(ids.map(id => world.untilReady(id, msMax)))
    }
    await restart(ALL, 1_000)
    await restart([1, 2], 3_000)
    expect(cluster.leadersOf('two', 2)).toEqual([-1])
  }))

test('a partition that an operator moves to a node does not keep it from being ready', () =>
  Story.play([[1, 2]], async world => {
    const { cluster } = world
    await world.append(LARGE, 10)
    await world.throttle()
    await reassignPartitions(cluster.client, [{ topic: 't', partition: 0, nodes: [1, 3] }])
    world.kill(3)
    await cluster.start(3)
    await world.untilReady(3, 1_000)
    await cluster.until(() => world.on(3) !== undefined)
    expect(world.on(3).replica.voters.learners).toHaveLength(1)
  }))

test.each<[string, number[], (world: Story) => Promise<unknown>]>([
  ['the setting overrides that', [3], world => world.set('broker', '', IGNORE_LOST, 'true')],
  ['the topic is deleted', [3], ({ cluster }) => deleteTopics(cluster.client, ['t'])],
  [
    'the partition begins again',
    [3],
    ({ cluster }) =>
      electLeaders(cluster.client, ElectionType.UNCLEAN, [{ topic: 't', partition: 0 }], {
        allowEmpty: true,
      }),
  ],
  [
    'the partition is recovered',
    [1, 3],
    ({ cluster }) => electLeaders(cluster.client, ElectionType.UNCLEAN, [{ topic: 't', partition: 0 }]),
  ],
])('a node that has lost its copy of a partition without a leader waits until %s', (_, brokers, remedy) =>
  Story.play([brokers], async world => {
    await world.startEmpty(3)
    await world.cluster.pause(10_000)
    expect(world.reasons(3)).toMatch(
      /^this node has lost its replica of 1 partition \(t-0\), and there is no leader/,
    )
    expect(world.reasons(3)).toContain(IGNORE_LOST)
    expect([world.reasons(1), world.reasons(2)]).toEqual(['', ''])
    await remedy(world)
    await world.untilReady(3)
  }),
)

test('a node that has lost its copy becomes ready when the brokers with the other copies run', () =>
  Story.play([ALL], async world => {
    const { cluster } = world
    await world.append('one')
    await cluster.until(() => world.on(3).log.committedEnd === 1)
    for (const id of [3, 2]) await world.broker(id).close()
    cluster.hosts.get(3)!.loseFolder('/data/t-0')
    await cluster.start(3)
    await cluster.pause(10_000)
    expect(world.reasons(3)).toContain('Start the brokers that hold the other replicas')
    await cluster.start(2)
    await world.untilReady(3)
    expect(await entriesOf(world.on(3))).toHaveLength(1)
  }))

test('the setting does not make a node ready that a leader can fill, even during an election', () =>
  Story.play(
    [ALL],
    async world => {
      const { cluster } = world
      await world.append(LARGE, 10)
      await world.throttle()
      await world.startEmpty(3)
      await cluster.pause(3_000)
      world.kill(2)
      await cluster.pause(1_000)
      expect(cluster.leadersOf('t', 3)).toEqual([-1])
      await cluster.start(2)
      await cluster.pause(3_000)
      expect(world.reasons(3)).toContain('catching up')
    },
    { [IGNORE_LOST]: true },
  ))

test('the reason names only a few of many partitions', () =>
  Story.play(Array(1_001).fill([3]), async world => {
    await world.startEmpty(3)
    await world.cluster.until(() => world.reasons(3).includes('1001 partitions (t-0, t-1, t-2, …)'))
    expect(world.reasons(3).length).toBeLessThan(400)
  }))

test('a node that stops says so if that takes a majority away, and only then', () =>
  Story.play([ALL], async world => {
    const { cluster } = world
    await cluster.createTopic('one', [[2]])
    const stop = async (id: number) => {
      world.kill(id)
      const { lines, logger } = loggedLines()
      cluster.logger = logger
      await cluster.start(id)
      await cluster.pause(1_000)
      await world.broker(id).close()
      return lines.filter(line => line.includes('stop-loses-majority')).join()
    }
    expect(await stop(3)).toBe('')
    expect(await stop(2)).toMatch(
      /^warn .* leaves the metadata and 2 partitions \((t-0, one-0|one-0, t-0)\) without a majority\./,
    )
  }))

test('a node that is still being filled does not count for the majority that remains', () =>
  Story.play([ALL], async world => {
    const { lines, logger } = loggedLines()
    world.cluster.logger = logger
    world.kill(2)
    await (await world.cluster.start(2)).readiness.whenReady
    await world.append(LARGE, 10)
    await world.throttle()
    await world.startEmpty(3)
    await world.cluster.pause(3_000)
    await world.broker(2).close()
    expect(lines.join()).toContain('leaves 1 partition (t-0) without a majority.')
  }))

test.each<
  [string, { voters: number[]; leaving?: number[]; previous: number[]; wanted: number[] }, ReplicaRole]
>([
  ['replaces its lost replica', { voters: [1, 2], previous: [1, 2, 4], wanted: [1, 2, 4] }, 'lost'],
  [
    'was lost after it had joined',
    { voters: [1, 2], leaving: [3], previous: ALL, wanted: [1, 2, 4] },
    'lost',
  ],
  ['was lost before its successor votes', { voters: [1, 2], previous: [1, 2, 4], wanted: ALL }, 'lost'],
  ['is one more than there were', { voters: [1], previous: [1], wanted: [1, 2, 4] }, 'added'],
  ['takes the place of another', { voters: ALL, previous: ALL, wanted: [1, 2, 4] }, 'none'],
  ['is leaving', { voters: [1, 2], leaving: [4], previous: [1, 2, 4], wanted: ALL }, 'none'],
  ['has no part', { voters: [1, 2], previous: ALL, wanted: ALL }, 'none'],
])('knows the role of a node that %s', (_, { voters, leaving = [], ...goal }, role) => {
  const replicas = (ids: number[]) => newPartition(ids.map(nodeId => ({ nodeId, directoryId: '' })))
  const image = { ...replicas(voters), leaving: replicas(leaving).voters, ...goal }
  expect(replicaRoleOf(image, 4, () => false)).toBe(role)
})
