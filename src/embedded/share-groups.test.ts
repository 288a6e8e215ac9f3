import { describe, expect, onTestFinished, test } from 'vitest'
import { QueueMember, testClientFor } from '../../test/support/clients/heartbeat-member.ts'
import { rawTransactions } from '../../test/support/clients/raw-transactions.ts'
import { startLiveBroker } from '../../test/support/fixtures/live-broker.ts'
import { alterConfigs } from '../client/admin/configs.ts'
import { createCluster, type EmbeddedBroker } from '../index.ts'
import { type Handler, work } from '../queue.ts'

/** A wait with these options looks once. */
const NOW = { timeoutMs: 0 }
const LETTERS = { name: 'dlq.mails', config: { 'errors.deadletterqueue.group.enable': true } }
const config = {
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
}
const jobs = (count: number) => Array.from({ length: count }, (_, value) => ({ value, partition: 0 }))

/** Starts a broker, and lets a member join the group `mailer`, which has these settings. */
async function start(settings: Record<string, string> = {}, partitions = 1) {
  const { broker, client } = await startLiveBroker({
    topics: [{ name: 'mails', partitions }, LETTERS],
    config,
  })
  const members = testClientFor(broker.address)
  const changes = Object.entries(settings).map(([name, value]) => ({
    operation: 'set' as const,
    name,
    value,
  }))
  expect(await alterConfigs(members, { type: 'group', name: 'mailer' }, changes)).toBeUndefined()
  const ann = await new QueueMember(members, 'mailer', 'ann', 'mails').settle(partitions)
  const view = async () => (await broker.group('mailer'))!.partitions![0]
  return { broker, client, ann, view }
}

async function startWorker(broker: Pick<EmbeddedBroker, 'address'>, handler: Handler, settings = {}) {
  const errors: Error[] = []
  const options = {
    group: 'mailer',
    topics: ['mails'],
    from: 'start',
    concurrency: 2,
    config: settings,
  } as const
  const worker = await work(
    { ...options, brokers: [broker.address], closeTimeoutMs: 0, onError: error => errors.push(error) },
    handler,
  )
  onTestFinished(() => worker.close())
  return { errors, worker }
}

test('a share group is ready when its partitions have start offsets', async () => {
  const { broker, ann, view } = await start()
  await broker.produce('mails', jobs(2))
  expect(await view()).toMatchObject({ startOffset: undefined, lag: 2 })
  await expect(broker.waitForGroup('mailer', NOW)).rejects.toThrow('ann has not started fetching mails-0')
  await ann.fetch(1)
  expect(await broker.waitForGroup('mailer', NOW)).toMatchObject({
    type: 'share',
    members: [{ id: 'ann', assignment: [{ topic: 'mails', partition: 0 }], isReading: true }],
    partitions: [{ topic: 'mails', partition: 0, startOffset: 2, lag: 0, locked: 0, waiting: 0 }],
    offsets: [],
    lag: 0,
  })
})

test('the lag of a share group has its locked, waiting and new records, even without members', async () => {
  const { broker, ann, view } = await start({ 'loggerhead.share.retry.backoff.ms': '60000' })
  await ann.fetch(1)
  await broker.produce('mails', jobs(7))
  await ann.fetch(6)
  await ann.acknowledge({ 0: 'accept', 1: 'release', 3: 'reject', 4: 'accept' })
  expect(await view()).toMatchObject({ startOffset: 1, lag: 4, locked: 2, waiting: 1 })
  const text = 'a lag of 4 in mails-0 (2 locked, 1 in back-off)'
  await expect(broker.waitForNoLag('mailer', NOW)).rejects.toThrow(text)
  await broker.expireMember('mailer', 'ann')
  await expect(ann.heartbeat()).rejects.toMatchObject({ error: 'UNKNOWN_MEMBER_ID' })
  expect(await broker.groups()).toMatchObject([{ id: 'mailer', state: 'Empty', lag: 4 }])
})

test.each([
  ['read_uncommitted', 2],
  ['read_committed', 1],
])('with %s, the lag has the records that the group can get, and no markers', async (isolation, lag) => {
  const { broker, client, ann, view } = await start({ 'share.isolation.level': isolation })
  await ann.fetch(1)
  const producer = await rawTransactions(client, 'mails')
  await producer.send('committed')
  await producer.end(true)
  await broker.waitForRecords('mails', 1)
  await producer.send('open')
  expect(await view()).toMatchObject({ startOffset: 0, lag })
})

test('expireLocks makes the locked records available again, and counts their delivery', async () => {
  const { broker, ann, view } = await start()
  await ann.fetch(1)
  await broker.produce('mails', jobs(1))
  expect(await ann.fetch(1)).toEqual({ 0: 1 })
  await broker.expireLocks('mailer')
  expect(await view()).toMatchObject({ locked: 0, lag: 1 })
  await expect(ann.acknowledge({ 0: 'accept' })).rejects.toMatchObject({ error: 'INVALID_RECORD_STATE' })
  expect(await ann.fetch(1)).toEqual({ 0: 2 })
  await expect(broker.expireLocks('miller')).rejects.toThrow('there is no share group miller')
})

describe('a reset', () => {
  test('that keeps clients finishes all records without dead letters, and keeps the settings', async () => {
    const letters = { 'errors.deadletterqueue.topic.name': LETTERS.name }
    const { broker, ann, view } = await start({ ...letters, 'loggerhead.share.retry.backoff.ms': '60000' })
    await ann.fetch(1)
    await broker.produce('mails', jobs(3))
    await ann.fetch(2)
    await ann.acknowledge({ 0: 'release' })
    await broker.reset({ keepClients: true })
    expect(await view()).toMatchObject({ startOffset: 3, lag: 0, locked: 0, waiting: 0 })
    await ann.acknowledge({ 1: 'reject' })
    await broker.produce('mails', jobs(1))
    expect(await ann.fetch(5)).toEqual({ 3: 1 })
    await ann.acknowledge({ 3: 'reject' })
    await broker.waitForNoLag('mailer')
    expect(await broker.records(LETTERS.name)).toMatchObject([{ headers: { '__dlq.errors.offset': '3' } }])
  })

  test.each([false, true])('forgets a group without members (keepClients: %s)', async keepClients => {
    const { broker, ann } = await start({ 'share.auto.offset.reset': 'earliest' })
    await broker.produce('mails', jobs(1))
    await ann.fetch(1)
    await ann.leave()
    await broker.reset({ keepClients })
    expect(await broker.groups()).toEqual([])
    await broker.produce('mails', jobs(1))
    const bob = await new QueueMember(testClientFor(broker.address), 'mailer', 'bob', 'mails').settle(1)
    expect(await bob.fetch(1)).toEqual({}) // the new group begins at the end
    await broker.produce('mails', jobs(1))
    expect(Object.values(await bob.fetch(1))).toEqual([1])
  })

  test.each([false, true])(
    'lets a running worker go on (keepClients: %s)',
    { tags: 'system' },
    async keepClients => {
      const { broker } = await startLiveBroker({ topics: ['mails'], config })
      const done: string[] = []
      const { errors, worker } = await startWorker(broker, job => done.push(String(job.value)))
      for (const value of ['first', 'second', 'third']) {
        await broker.waitForGroup('mailer', { timeoutMs: 15_000 })
        await broker.produce('mails', { value })
        await broker.waitForNoLag('mailer')
        await broker.reset({ keepClients })
      }
      await worker.close()
      expect(done).toEqual(['first', 'second', 'third'])
      if (keepClients) expect(errors).toEqual([])
    },
  )
})

describe('a fault', () => {
  test('refuses a partition that only the session names, locks nothing, and keeps the session', async () => {
    const { broker, ann, view } = await start()
    await ann.fetch(1)
    await broker.produce('mails', jobs(1))
    broker.faults.error('ShareFetch', 'KAFKA_STORAGE_ERROR', { topic: LETTERS.name })
    broker.faults.error('ShareFetch', 'NOT_LEADER_OR_FOLLOWER', { topic: 'mails', times: 2 })
    for (const _ of [1, 2])
      await expect(ann.fetch(1)).rejects.toMatchObject({ error: 'NOT_LEADER_OR_FOLLOWER' })
    expect(await view()).toMatchObject({ locked: 0 })
    broker.faults.clear()
    expect(await ann.fetch(1)).toEqual({ 0: 1 })
  })

  test.each([
    ['before', 1],
    ['after', 0],
  ] as const)('%s an acknowledgement leaves %i records locked', async (when, locked) => {
    const { broker, ann, view } = await start()
    await ann.fetch(1)
    await broker.produce('mails', jobs(2))
    await ann.fetch(1)
    broker.faults.error('ShareAcknowledge', 'REQUEST_TIMED_OUT', { when, times: 1 })
    await expect(ann.acknowledge({ 0: 'accept' })).rejects.toMatchObject({ error: 'REQUEST_TIMED_OUT' })
    expect(await view()).toMatchObject({ locked })
    expect(await ann.fetch(1)).toEqual({ 1: 1 })
  })

  test('tells a worker that the acknowledgement in its fetch has failed', { tags: 'system' }, async () => {
    const { broker } = await startLiveBroker({ topics: ['mails'], config })
    await broker.produce('mails', jobs(1))
    const { errors, worker } = await startWorker(broker, ({ attempt }) => {
      if (attempt === 1) broker.faults.error('ShareFetch', 'KAFKA_STORAGE_ERROR', { times: 1 })
    })
    await expect.poll(() => errors).toMatchObject([{ code: 'unconfirmed' }])
    await broker.expireLocks('mailer')
    await broker.waitForNoLag('mailer')
    await worker.close()
  })
})

test('a cluster shows a share group and ends its locks, whichever broker leads', {
  tags: 'system',
}, async () => {
  await using cluster = await createCluster({ topics: [{ name: 'mails', partitions: 3 }] })
  await cluster.produce(
    'mails',
    [0, 1, 2].map(partition => ({ partition })),
  )
  const attempts: number[] = []
  await using _worker = await work(
    {
      brokers: cluster.brokers,
      group: 'mailer',
      topics: ['mails'],
      from: 'start',
      concurrency: 9,
      closeTimeoutMs: 0,
      onError() {},
    },
    async ({ attempt }) => {
      attempts.push(attempt)
      if (attempt === 1) await new Promise(() => {})
    },
  )
  const locks = async () => (await cluster.group('mailer'))!.partitions!.map(({ locked }) => locked)
  await expect.poll(locks).toEqual([1, 1, 1])
  await cluster.expireLocks('mailer')
  await cluster.waitForNoLag('mailer')
  expect(attempts).toEqual([1, 1, 1, 2, 2, 2])
  await cluster.kill(cluster.leaderOf('mails', 0)!)
  expect(await cluster.group('mailer')).toMatchObject({
    lag: 0,
    partitions: [0, 1, 2].map(() => ({ startOffset: 1 })),
  })
  await cluster.reset({ keepClients: true })
  await cluster.reset()
  expect(cluster.topics().map(({ name }) => name)).toEqual(['mails'])
})
