/**
 * Broker 1 would delete something that broker 3 would keep.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { changeDrained } from '../../src/cli/balance/brokers.ts'
import { readHealth } from '../../src/cli/cluster-health.ts'
import { alterConfigs } from '../../src/client/admin/configs.ts'
import { reassignPartitions } from '../../src/client/admin/reassignments.ts'
import { commitOffsets, fetchCommitted } from '../../src/client/group-offsets.ts'
import { Producer } from '../../src/client/producer.ts'
import { deleteTopics } from '../../src/client/topics.ts'
import type { BrokerSettings } from '../../src/embedded/settings.ts'
import { ListTransactions } from '../../src/protocol/messages/list-transactions.ts'
import { TransactionalClient } from '../support/clients/transactional-client.ts'
import { QueueFixture } from '../support/fixtures/queue-fixture.ts'
import { SimulatedCluster } from '../support/fixtures/simulated-cluster.ts'
import { TIERED, TIERING, TierFixture } from '../support/fixtures/tier-fixture.ts'

const MONTH_MS = 30 * 86_400_000
const QUICK = {
  'log.retention.check.interval.ms': 500,
  'log.cleaner.backoff.ms': 500,
  'log.cleaner.min.cleanable.ratio': 0,
  'log.roll.ms': 1,
  'offsets.retention.check.interval.ms': 500,
  'transaction.remove.expired.transaction.cleanup.interval.ms': 500,
}

/** Broker 1 leads the topic `t`, and broker 2 follows. */
function play(settings: BrokerSettings, story: (fixture: TierFixture) => Promise<void>) {
  return SimulatedCluster.playOn({ brokers: 3, settings: { ...QUICK, ...settings } }, async cluster => {
    await cluster.createTopic('t', [[1, 2]])
    await story(new TierFixture(cluster))
  })
}

async function restart(cluster: SimulatedCluster, nodeId: number, settings: BrokerSettings = {}) {
  await cluster.brokers.get(nodeId)?.close()
  await cluster.start(nodeId, settings)
  await cluster.pause(500)
}

/** Writes month-old records, each in a segment of its own. `a:1` is a key with its value. */
async function write({ cluster }: TierFixture, records = ['a:1', 'a:2', 'b:1']) {
  await cluster.client.requireTopic('t')
  const producer = new Producer(cluster.client)
  for (const record of records) {
    const [key = null, value = null] = record.split(':').map(text => Buffer.from(text))
    const timestamp = cluster.client.clock.wall() - MONTH_MS
    await producer.send('t', { key, value, headers: [], timestamp, partition: 0 })
    await producer.flush()
    await cluster.pause(10)
  }
}

function set({ cluster }: TierFixture, broker: string, name: string, value: string) {
  return alterConfigs(cluster.client, { type: 'broker', name: broker }, [{ operation: 'set', name, value }])
}

const reasonOf = ({ cluster }: TierFixture) =>
  cluster.brokers
    .get(1)!
    .health()
    .find(({ name }) => name === 'settings')?.reason

test('a broker that joins without the retention of the others deletes nothing, and health names it', () =>
  play({ 'log.retention.hours': -1 }, async fixture => {
    const { cluster } = fixture
    await cluster.start(4, { 'log.retention.hours': 168 })
    await deleteTopics(cluster.client, ['t'])
    await cluster.createTopic('t', [[4, 1, 2]])
    await write(fixture)
    await cluster.pause(2_000)
    expect(cluster.leadersOf('t', 1)).toEqual([4])
    expect(await fixture.consume('t')).toHaveLength(3)
    expect(reasonOf(fixture)).toMatch(
      'log.retention.hours=-1 on brokers 1, 2, 3, but log.retention.hours=168 on broker 4.',
    )
    const { healthy, warnings } = await readHealth(cluster.client)
    expect([healthy, warnings.filter(text => text.endsWith(`: ${reasonOf(fixture)}`)).length]).toEqual([
      true,
      1,
    ])
    await restart(cluster, 4, { 'log.retention.hours': 168, 'log.retention.ms': -1 })
    expect(reasonOf(fixture)).toBeUndefined()
  }))

interface Case {
  readonly deleting: BrokerSettings
  readonly keeping: BrokerSettings
  readonly waitMs?: number
  readonly create?: (fixture: TierFixture) => Promise<unknown>
  readonly isKept?: (fixture: TierFixture) => Promise<boolean> | boolean
}

const COMPACT = { 'log.cleanup.policy': 'compact' }
const FOREVER = { 'log.retention.ms': -1 }
const writeTiered = (fixture: TierFixture) =>
  fixture.alter('t', { 'remote.storage.enable': true }).then(() => write(fixture))
const callStore = ({ cluster }: TierFixture, method: string, more = {}) =>
  cluster.portOf(1).fetch(`POST /v3/kv/${method}`, JSON.stringify({ key: btoa('a'), ...more }))

async function beginTransaction({ cluster }: TierFixture) {
  await cluster.createTopic('__transaction_state', [[1]])
  const timeouts = { transactionTimeoutMs: 60_000, requestTimeoutMs: 5_000 }
  await new TransactionalClient(cluster.client, {
    transactionalId: 'a',
    protocol: 'new',
    ...timeouts,
  }).start()
}

const cases: Record<string, Case> = {
  'old records': { deleting: {}, keeping: { 'log.retention.hours': 1_000 } },
  'records beyond a size': {
    deleting: { ...FOREVER, 'log.retention.bytes': 1 },
    keeping: { 'log.retention.bytes': -1 },
  },
  'the old records of a compacted topic': { deleting: {}, keeping: COMPACT },
  'replaced values': { deleting: { ...FOREVER, ...COMPACT }, keeping: { 'log.cleanup.policy': 'delete' } },
  'replaced values without a cleaner': { deleting: COMPACT, keeping: { 'log.cleaner.enable': false } },
  'young replaced values on a follower': {
    deleting: COMPACT,
    keeping: { 'log.cleaner.min.compaction.lag.ms': 2 * MONTH_MS },
    isKept: fixture => fixture.nodeOf(2).partitions.require('t', 0).log.cleanedTo <= 0,
  },
  'records in the remote store': { deleting: TIERING, keeping: FOREVER, create: writeTiered },
  'local copies of uploaded records': {
    deleting: { ...TIERING, ...FOREVER, 'log.local.retention.ms': 1 },
    keeping: { 'log.local.retention.ms': -2 },
    create: writeTiered,
    isKept: fixture => fixture.leader('t').log.startOffset === 0,
  },
  'committed offsets': {
    deleting: { 'offsets.retention.minutes': 1 },
    keeping: { 'offsets.retention.minutes': 100 },
    waitMs: 62_000,
    async create({ cluster }) {
      await cluster.createTopic('__consumer_offsets', [[1]])
      await cluster.client.requireTopic('t')
      await commitOffsets(cluster.client, 'g', [{ topic: 't', partition: 0, offset: 0 }])
    },
    isKept: async ({ cluster }) => (await fetchCommitted(cluster.client, 'g')).length === 1,
  },
  'transactional ids': {
    deleting: { 'transactional.id.expiration.ms': 1_000 },
    keeping: { 'transactional.id.expiration.ms': 100_000 },
    create: beginTransaction,
    async isKept({ cluster }) {
      const listed = await cluster.ask(1, ListTransactions, { stateFilters: [], producerIdFilters: [] })
      return listed.transactionStates.length === 1
    },
  },
  'old revisions of keys': {
    deleting: { 'loggerhead.kv.compaction.retention': '1s' },
    keeping: { 'loggerhead.kv.compaction.mode': 'off' },
    waitMs: 8_000,
    create: fixture => callStore(fixture, 'put').then(() => callStore(fixture, 'put')),
    isKept: async fixture => (await callStore(fixture, 'range', { revision: 2 })).status === 200,
  },
  topics: {
    deleting: {},
    keeping: { 'delete.topic.enable': false },
    isKept: async ({ cluster }) => (await deleteTopics(cluster.client, ['t']))[0]!.error !== undefined,
  },
}

describe('until the last broker agrees, even one that is down, the cluster keeps', () => {
  const hasAll = async (fixture: TierFixture) => (await fixture.consume('t')).length === 3
  test.for(Object.entries(cases))('%s', ([, { create = write, isKept = hasAll, waitMs = 4_000, ...one }]) =>
    play(one.deleting, async fixture => {
      await restart(fixture.cluster, 3, one.keeping)
      await create(fixture)
      fixture.crash(3)
      await fixture.cluster.pause(waitMs)
      expect(await isKept(fixture)).toBe(true)
      expect(reasonOf(fixture)).toMatch(/on brokers 1, 2, but .* on broker 3/)
      await restart(fixture.cluster, 3)
      await fixture.cluster.pause(Math.min(waitMs, 8_000))
      expect([await isKept(fixture), reasonOf(fixture)]).toEqual([false, undefined])
    }),
  )
})

test('a value that a client gives to one broker counts too, and one for all brokers ends the difference', () =>
  play({ 'log.retention.hours': -1 }, async fixture => {
    await write(fixture)
    await set(fixture, '1', 'log.retention.ms', '1000')
    await set(fixture, '3', 'log.cleaner.delete.retention.ms', `${MONTH_MS}`)
    await fixture.cluster.pause(2_000)
    expect(await fixture.consume('t')).toHaveLength(3)
    expect(fixture.leader('t').log.settings.deleteRetentionMs).toBe(MONTH_MS)
    await set(fixture, '', 'log.retention.ms', '1000')
    await fixture.cluster.pause(2_000)
    expect(await fixture.consume('t')).toEqual([])
  }))

test('a broker obeys a retention that was raised while it was down', () =>
  play({}, async fixture => {
    await fixture.cluster.brokers.get(1)!.close()
    await fixture.cluster.pause(3_000)
    await fixture.cluster.client.refresh([])
    await set(fixture, '', 'log.retention.ms', '-1')
    await fixture.cluster.start(1)
    await fixture.cluster.pause(2_000)
    await fixture.moveLeader('t', 1)
    await write(fixture)
    await fixture.cluster.pause(2_000)
    expect(await fixture.consume('t')).toHaveLength(3)
  }))

test('a broker that knows no controller deletes nothing, because its settings may be outdated', () =>
  play({ 'log.retention.ms': 5_000 }, async fixture => {
    await fixture.cluster.createTopic('lone', [[1]])
    await fixture.produce('lone', ['a'])
    for (const nodeId of [2, 3]) fixture.crash(nodeId)
    await fixture.cluster.pause(8_000)
    expect(fixture.leader('lone').logStartOffset).toBe(0)
    await fixture.cluster.start(2)
    await fixture.cluster.until(() => fixture.leader('lone').logStartOffset === 1)
  }))

test('a job is given up only after the deliveries that every broker allows', () =>
  QueueFixture.play({ brokers: 3, settings: { 'group.share.delivery.count.limit': 2 } }, async fixture => {
    await fixture.produce(1)
    const worker = await fixture.worker('ann')
    const deliveries = [await worker.fetch(1, 1_000)]
    await restart(fixture.cluster, 3, { 'group.share.delivery.count.limit': 3 })
    while (deliveries.at(-1) !== '') {
      await worker.send('release', 0)
      deliveries.push(await worker.fetch())
    }
    expect(deliveries).toEqual(['0', '0#2', '0#3', ''])
  }))

describe('a broker without the store of the cluster', () => {
  const OTHER = { 'loggerhead.remote.url': 's3://bucket/other' }
  const NONE = { 'remote.log.storage.system.enable': false, 'loggerhead.remote.url': '' }
  const leaderOf = ({ cluster }: TierFixture) => cluster.leadersOf('t', 1)[0]
  const playTiered = (story: (fixture: TierFixture) => Promise<void>) =>
    play({ ...TIERING, 'loggerhead.balance.delay.ms': 500 }, async fixture => {
      await fixture.alter('t', TIERED)
      await fixture.produce('t', ['old'])
      await fixture.untilRemote('t')
      await story(fixture)
    })

  test.for([OTHER, NONE])('leads no tiered partition, even as one of a majority: %j', settings =>
    playTiered(async fixture => {
      for (const nodeId of [3, 1]) await restart(fixture.cluster, nodeId, settings)
      await fixture.cluster.pause(3_000)
      const { leaderEpoch } = fixture.leader('t')
      await fixture.cluster.pause(3_000)
      expect([leaderOf(fixture), fixture.leader('t').leaderEpoch]).toEqual([2, leaderEpoch])
      await fixture.moveLeader('t', 1)
      await fixture.cluster.until(() => leaderOf(fixture) === 2, 1_000)
      expect(await fixture.consume('t')).toEqual(['old'])
      expect(fixture.problemOf(1)).toContain("is not configured with the cluster's object store")
    }),
  )

  test('gets no partition from the balancer or an operator whose history nobody could then read', () =>
    playTiered(async fixture => {
      const { cluster } = fixture
      await cluster.createTopic('lone', [[1]])
      await fixture.alter('lone', TIERED)
      await fixture.upload('lone', 'old')
      for (const nodeId of [2, 3]) await restart(cluster, nodeId, OTHER)
      await cluster.client.refresh([])
      const [move] = await reassignPartitions(cluster.client, [{ topic: 'lone', partition: 0, nodes: [2] }])
      expect(move!.error?.message).toContain('Broker 2 could not read the tiered history')
      await changeDrained(cluster.client, 'append', [1])
      await cluster.pause(5_000)
      expect(cluster.leadersOf('lone', 1)).toEqual([1])
      for (const nodeId of [2, 3]) await restart(cluster, nodeId)
      await cluster.until(() => cluster.leadersOf('lone', 1)[0]! > 1)
    }))

  test.for([OTHER, NONE])('skips and deletes nothing if all others lack it too: %j', settings =>
    playTiered(async fixture => {
      const { cluster } = fixture
      for (const nodeId of cluster.nodes) await restart(cluster, nodeId, settings)
      await fixture.produce('t', ['new'])
      await cluster.pause(7_000)
      await expect(fixture.consume('t')).rejects.toThrow()
      expect(await fixture.consume('t', 1)).toEqual(['new'])
      expect((await readHealth(cluster.client)).warnings.join()).toContain('remote storage')
      for (const nodeId of cluster.nodes) await restart(cluster, nodeId)
      await cluster.pause(2_000)
      expect(await fixture.consume('t')).toEqual(['old', 'new'])
    }),
  )

  test('keeps the records that only it has on its disk, until the last broker has moved to its store', () =>
    playTiered(async fixture => {
      const { cluster, bucket } = fixture
      await cluster.createTopic('lone', [[1]])
      await fixture.alter('lone', TIERED)
      await restart(cluster, 1, OTHER)
      await fixture.produce('lone', ['new'])
      await cluster.pause(3_000)
      expect([...bucket.objects.keys()].filter(name => name.startsWith('other/'))).toEqual([])
      expect(await fixture.consume('lone')).toEqual(['new'])
      for (const nodeId of [2, 3]) await restart(cluster, nodeId, OTHER)
      await fixture.untilRemote('lone')
    }))
})
