/**
 * Tests with single requests how the leader of a partition delivers records to a share group: sessions,
 * locks, acknowledgements and dead letters. `raw-worker.ts` explains the notation. The workers are not
 * members of the group, because the leader does not ask for that.
 */
import { DeleteRecords } from '../../src/protocol/messages/index.ts'
import type { BrokerProcess } from '../../test/support/harness/broker.ts'
import { sleep, until } from '../../test/support/harness/process.ts'
import { Admin } from '../group-protocols/admin.ts'
import { groupSuite } from '../group-protocols/suite.ts'
import { warmUp } from '../support/warm-up.ts'
import {
  createDeadLetters,
  createQueue,
  deadLetters,
  lag,
  lagComesTo,
  offsets,
  type QueueOptions,
  send,
  sendInTransaction,
  stored,
} from './queue.ts'
import { Member } from './raw-member.ts'
import { exactly, type Fetching, Worker } from './raw-worker.ts'

async function prepare(admin: Admin, options: QueueOptions) {
  await createQueue(admin, options)
  return [new Worker(admin, 'one'), new Worker(admin, 'two')] as const
}

/** Lets a worker fetch until the broker has surely chosen the start offset. */
async function lookTwice(worker: Worker, fields: Fetching = {}): Promise<string> {
  const first = await worker.fetch({ ...fields, maxWaitMs: 300 })
  return first === 'nothing' ? worker.fetch(fields) : first
}

/** Lets a worker take records and deal with them until the lag is 0. Returns all deliveries. */
async function drain(admin: Admin, worker: Worker, deal: () => Promise<unknown>): Promise<string[]> {
  const lines: string[] = []
  const isDrained = async () => {
    const line = await worker.fetch()
    if (worker.acquired.length === 0) return (await lag(admin)) === 'lag 0'
    lines.push(line)
    await deal()
    return false
  }
  await until('an empty queue', isDrained, 30_000, 1)
  return lines
}

const renewal: Fetching = { isRenewAck: true, maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0 }
const withHeader = { record: () => ({ headers: [{ key: 'trace', value: 'abc' }], timestamp: 1_000 }) }

groupSuite('raw share delivery', scenario => {
  // This is the first scenario, because Apache Kafka keeps some sessions of the others for ever.
  scenario('limits the sessions', async admin => {
    await createQueue(admin)
    const workers = Array.from({ length: 11 }, (_, index) => new Worker(admin, `worker-${index}`))
    const opens = (worker: Worker) =>
      until('a session', async () => (await worker.fetch({ maxWaitMs: 0 })) === 'nothing')
    for (const worker of workers.slice(0, 10)) await opens(worker)
    const began = performance.now()
    const refused = await workers[10]!.fetch({ maxWaitMs: 300 })
    const hasWaited = performance.now() - began > 250
    await workers[0]!.close()
    await opens(workers[10]!)
    for (const worker of workers) await worker.close()
    return { refused, hasWaited }
  })

  scenario('opens, counts and closes a session', async admin => {
    const [one, two] = await prepare(admin, { batches: [5] })
    return {
      invalid: {
        noGroup: [
          await one.fetch({ groupId: null }),
          await new Worker(admin, 'other').fetch({ groupId: '', maxWaitMs: 500 }),
        ],
        noMember: [await one.fetch({ memberId: null }), await one.fetch({ memberId: '' })],
        longMemberId: await one.fetch({ memberId: 'x'.repeat(37) }),
        openedWithAcks: await one.fetch({ acks: ['accept 0'] }),
        openedByAck: await one.ack('accept 0'),
        acksWithoutNames: [
          await one.acknowledge({ groupId: null, shareSessionEpoch: 1 }),
          await one.acknowledge({ memberId: '', shareSessionEpoch: 1 }),
        ],
      },
      notOpen: [
        await one.fetch({ shareSessionEpoch: 1 }),
        await one.acknowledge({ shareSessionEpoch: 1 }),
        await one.fetch({ shareSessionEpoch: -1 }),
        await one.close(),
      ],
      opened: [await one.take(), one.last.acquisitionLockTimeoutMs],
      wrongEpoch: [
        await one.fetch({ shareSessionEpoch: one.epoch + 1 }),
        await one.acknowledge({ shareSessionEpoch: one.epoch + 1 }),
        await one.fetch({ shareSessionEpoch: -2 }),
      ],
      goesOn: [await one.ack('accept 0'), await one.fetch({ acks: ['accept 1'], version: 1 })],
      closed: [await one.close('accept 2'), await one.fetch({ shareSessionEpoch: 1 })],
      released: await two.take(),
      closedByFetch: [await two.fetch({ shareSessionEpoch: -1, acks: ['accept 3'] }), await one.take()],
    }
  })

  scenario('releases records when their connection closes, and for no other reason', async admin => {
    const [one, two] = await prepare(admin, { batches: [3] })
    const member = new Member(admin, one.id)
    await member.join()
    return {
      taken: await one.take(),
      openedAgain: [await one.fetch({ shareSessionEpoch: 0 }), await two.fetch()],
      left: await member.leave().then(() => two.fetch()),
      stillOwns: await one.ack('accept 0'),
      disconnected: await one.disconnect().then(() => two.take()),
      sessionIsGone: await one.fetch({ shareSessionEpoch: 3 }),
    }
  })

  scenario('adds partitions to a session, and reports only those with news', async admin => {
    const [one] = await prepare(admin, { partitions: 3 })
    const reported = (line: string) => `${line} in [${one.partitions.map(each => each.partitionIndex)}]`
    const forgottenTopicsData = [{ topicId: admin.topicId('a'), partitions: [1] }]
    return {
      opened: reported(await one.fetch({ partitions: [0, 1] })),
      noNews: reported(await one.fetch({ topics: [] })),
      remembered: await send(admin, 2, { partition: 1 }).then(() => one.take({ topics: [] }).then(reported)),
      acknowledged: reported(await one.fetch({ partitions: [1], acks: ['accept 0'] })),
      badAck: reported(await one.fetch({ partitions: [1], acks: ['accept 7'] })),
      added: await send(admin, 3, { partition: 2 }).then(() => one.take({ partitions: [2] }).then(reported)),
      forgotten: reported(await one.fetch({ topics: [], forgottenTopicsData })),
      notFetched: await send(admin, 1, { partition: 1 }).then(() => one.fetch({ topics: [] })),
      stillOwned: await one.acknowledge({ partitions: [1], acks: ['accept 1'] }),
    }
  })

  scenario('refuses partitions that do not exist, or that the group does not have', async admin => {
    const [one] = await prepare(admin, { batches: [1] })
    await admin.createTopics({ b: 1 })
    const tryBoth = async (fields: Fetching) => [
      await one.fetch({ ...fields, shareSessionEpoch: 0, maxWaitMs: 2_000 }),
      await one.acknowledge({ ...fields, acks: ['accept 0'] }),
    ]
    return {
      partition: await tryBoth({ partitions: [1] }),
      topic: await tryBoth({ topicId: 'AAAAAAAAAAAAAAAAAAAABw' }),
      uninitialized: await tryBoth({ topicId: admin.topicId('b') }),
      unknownGroup: await tryBoth({ groupId: admin.name('none') }),
    }
  })

  scenario('acquires whole batches, or an exact number of records', async admin => {
    const [one, two] = await prepare(admin, { batches: [5, 5, 5, 5, 5, 5] })
    return {
      rounded: [await one.take({ maxRecords: 7 }), one.batches],
      none: await two.fetch({ maxRecords: 0 }),
      exact: [await two.take(exactly(2)), two.batches],
      restOfBatch: [await one.take(exactly(4)), one.batches],
      largerThanMaxBytes: [await two.take({ maxBytes: 1 }), two.batches],
      lowestFirst: [await one.ack('release 1', 'release 8'), await two.take(exactly(3))],
      unknownMode: await one.fetch({ shareAcquireMode: 2, maxRecords: 0 }),
    }
  })

  scenario('answers a waiting fetch when a record arrives', async admin => {
    const [one] = await prepare(admin, {})
    await lookTwice(one)
    const began = performance.now()
    const [fetched] = await Promise.all([
      one.fetch({ maxWaitMs: 20_000 }),
      sleep(100).then(() => send(admin, 1)),
    ])
    return { fetched, isEarly: performance.now() - began < 10_000 }
  })

  for (const reset of ['latest', 'by_duration:PT1H'])
    scenario(`begins at ${reset}`, async admin => {
      const [one] = await prepare(admin, { settings: { 'share.auto.offset.reset': reset } })
      await send(admin, 2, { record: () => ({ timestamp: Date.now() - 7_200_000 }) })
      await send(admin, 2)
      return [await lookTwice(one), await send(admin, 1).then(() => one.take())]
    })

  scenario('follows the start of the log', async admin => {
    const [one, two] = await prepare(admin, { batches: [3, 3, 3] })
    await one.take({ maxRecords: 3 })
    const topics = [{ name: admin.name('a'), partitions: [{ partitionIndex: 0, offset: 6 }] }]
    await admin.client.request(DeleteRecords, 2, { topics, timeoutMs: 30_000 })
    return [
      await two.take(),
      await one.ack('accept 0-1', 'release 2'),
      await two.finish('accept'),
      await two.fetch(),
      await lag(admin),
    ]
  })

  scenario('checks acknowledgements, and applies all of a partition or none', async admin => {
    const [one, two] = await prepare(admin, { batches: [10, 5, 5] })
    await one.take({ maxRecords: 10 })
    await two.take({ maxRecords: 5 })
    return {
      descending: [await one.ack('accept 5', 'accept 2'), await one.ack('accept 5-2')],
      overlapping: await one.ack('accept 2-4', 'accept 3-5'),
      wrongTypes: [await one.ack(' 2'), await one.ack('accept,accept 2-4'), await one.ack('unknown 2')],
      renewalWithoutFlag: await one.ack('renew 2'),
      neverAcquired: [await one.ack('accept 15'), await two.ack('accept 14-15'), await one.ack('accept 100')],
      ofAnother: await one.ack('accept 10'),
      oneBadRange: await one.ack('accept 2', 'release 3', 'accept 10'),
      eachOffset: await one.ack('accept,release,reject,gap 2-5'),
      notLocked: [await one.ack('accept 2'), await one.ack('accept 3'), await one.ack('release 4')],
      onlyReleased: await one.take(exactly(2)),
      belowTheStart: [await one.ack('accept 0-1'), await one.ack('accept 0-1'), await two.ack('release 0')],
      acrossTheStart: await one.ack('accept 0-3'),
      noRanges: await one.ack(),
      lag: await lag(admin),
    }
  })

  scenario('renews a lock, and lets the others expire', async admin => {
    const [one, two] = await prepare(admin, {
      batches: [2],
      settings: { 'share.record.lock.duration.ms': '1500' },
    })
    const taken = [await one.take(), one.last.acquisitionLockTimeoutMs]
    const renewed = new Set<string>()
    const expired = await until('a lock to expire', async () => {
      renewed.add(await one.acknowledge({ isRenewAck: true, acks: ['renew 0'] }))
      const line = await two.fetch()
      return line !== 'nothing' && line
    })
    await send(admin, 1)
    return {
      taken,
      renewed: [...renewed],
      expired,
      tooLate: [await one.ack('accept 1'), await one.acknowledge({ isRenewAck: true, acks: ['renew 1'] })],
      inFetch: await one.fetch({ ...renewal, acks: ['renew 0'] }),
      inFetchThatWaits: await one.fetch({ ...renewal, acks: ['renew 0'], maxWaitMs: 1 }),
      inFetchForRecords: await one.fetch({ ...renewal, acks: ['renew 0'], maxRecords: 1 }),
      countStays: [await one.ack('release 0'), await one.take(exactly(1))],
      forbidden: await admin
        .configure({ 'share.renew.acknowledge.enable': 'false' })
        .then(() => one.acknowledge({ isRenewAck: true, acks: ['renew 0'] })),
    }
  })

  scenario('archives a record at its limit, however its deliveries have failed', async admin => {
    const settings = { 'share.delivery.count.limit': '2', 'share.record.lock.duration.ms': '1000' }
    const [one] = await prepare(admin, { settings })
    const failures = {
      released: () => one.finish('release'),
      closed: one.close,
      disconnected: () => one.quit(),
      expired: async () => {},
    }
    const deliveries: Record<string, string[]> = {}
    for (const [name, fail] of Object.entries(failures)) {
      await send(admin, 1)
      deliveries[name] = await drain(admin, one, fail)
    }
    return deliveries
  })

  scenario('delivers fewer records at once when they keep failing', async admin => {
    const [one] = await prepare(admin, { batches: [16] })
    return await drain(admin, one, () => one.finish('release'))
  })

  scenario('archives only the record that crashes its worker', async admin => {
    const [one] = await prepare(admin, { batches: [8] })
    const accepted: number[] = []
    await drain(admin, one, async () => {
      if (one.delivered.includes(5)) return one.quit()
      accepted.push(...one.delivered)
      return one.finish('accept')
    })
    return accepted.sort().join(' ')
  })

  for (const level of ['read_uncommitted', 'read_committed'])
    scenario(`delivers transactions with ${level}`, async admin => {
      const [one] = await prepare(admin, { settings: { 'share.isolation.level': level } })
      await (await sendInTransaction(admin, 2))('abort')
      await (await sendInTransaction(admin, 2))('commit')
      const end = await sendInTransaction(admin, 2)
      await send(admin, 1)
      const whileOpen = { acquired: await one.take(), delivered: one.delivered.join(' ') }
      await one.finish('accept')
      await end('commit')
      const later: number[] = []
      await drain(admin, one, () => one.finish('accept').then(() => later.push(...one.delivered)))
      return { whileOpen, later: later.join(' ') }
    })

  scenario('finishes released records that compaction has removed', async admin => {
    const topicSettings = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
    const [one] = await prepare(admin, { topicSettings, batches: [3] })
    await one.take()
    await one.finish('release')
    await send(admin, 3, { record: index => ({ key: String(index) }) })
    await sleep(20)
    await send(admin, 1)
    await until('compaction', async () => (await stored(admin, 'a'))[0]!.offset === 3)
    const delivered: number[] = []
    await drain(admin, one, () => one.finish('accept').then(() => delivered.push(...one.delivered)))
    return delivered.join(' ')
  })

  scenario('limits the records under way, and goes on beside a slow one', async admin => {
    const settings = { 'share.partition.max.record.locks': '100' }
    const [slow, quick] = await prepare(admin, { settings, batches: [1, 99, 50] })
    return {
      taken: [await slow.take(exactly(1)), await quick.take(exactly(500))],
      full: await quick.fetch(),
      besideTheSlowOne: [await quick.ack('accept 1-99'), await quick.fetch()],
      afterIt: [await slow.ack('accept 0'), await quick.fetch()],
    }
  })

  scenario(
    'delivers what was sent while a worker restarted before its first acknowledgement',
    async admin => {
      const [one] = await prepare(admin, { settings: { 'share.auto.offset.reset': 'latest' }, batches: [2] })
      const member = new Member(admin, 'one')
      await member.join()
      const before = await lookTwice(one)
      await one.quit()
      await member.leave()
      await send(admin, 3)
      await member.join()
      return { before, after: await lookTwice(one) }
    },
  )

  scenario('writes dead letters for rejected and exhausted records', async admin => {
    const settings = { ...(await createDeadLetters(admin)), 'share.delivery.count.limit': '2' }
    const [one] = await prepare(admin, { settings, batches: [4] })
    await one.take()
    await one.ack('accept,reject,release,gap 0-3')
    await deadLetters(admin, 1)
    await one.take()
    await one.finish('release')
    return [await deadLetters(admin, 2), await lagComesTo(admin, 0)]
  })

  scenario('copies a record into its dead letter', async admin => {
    const settings = {
      ...(await createDeadLetters(admin)),
      'errors.deadletterqueue.copy.record.enable': 'true',
    }
    const [one] = await prepare(admin, { settings })
    await send(admin, 2, { ...withHeader, compression: 'gzip' })
    await one.take()
    await one.ack('accept,reject 0-1')
    const [letter] = await deadLetters(admin, 1)
    return { letter, hasNewTimestamp: (await stored(admin, 'dlq.a'))[0]!.timestamp > 1_000 }
  })

  scenario('keeps a record until its dead letter can be written', async admin => {
    const [one] = await prepare(admin, { settings: await createDeadLetters(admin), batches: [2] })
    await admin.deleteTopic('dlq.a')
    await one.take()
    const rejected = await one.ack('reject 0')
    // The first letter has had its chance when Apache Kafka has archived the record.
    if (admin.broker.kind === 'kafka') await lagComesTo(admin, 1)
    await createDeadLetters(admin)
    await one.ack('reject 1')
    await lagComesTo(admin, 0)
    const letters = await deadLetters(admin, admin.broker.kind === 'kafka' ? 1 : 2)
    return {
      rejected,
      letters: letters
        .map(({ headers }) => headers['dlq-offset'])
        .sort()
        .join(' '),
    }
  })

  scenario('remembers finished and released records when it is killed', async admin => {
    const [one] = await prepare(admin, { batches: [10, 10, 5] })
    await one.take()
    await one.ack('accept 10-19', 'release 20-21', 'reject 22')
    const broker = admin.broker as BrokerProcess
    await broker.kill()
    await one.disconnect()
    await broker.start()
    await warmUp(broker)
    const deliveries: string[] = []
    return await Admin.during(broker, admin.group, async again => {
      await until('the state', async () => /lag \d/.test(await lag(again)))
      const before = await offsets(again)
      deliveries.push(...(await drain(again, one, () => one.finish('accept'))))
      return { before, deliveries: deliveries.join(' ') }
    })
  })
})
