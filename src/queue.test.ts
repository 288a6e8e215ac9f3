import { expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../test/support/clients/command-line.ts'
import { NodeClock } from './base/node/node-clock.ts'
import { NodeNetwork } from './base/node/node-network.ts'
import { NodeRandom } from './base/node/node-random.ts'
import { errorOf } from './client/error-response.ts'
import { deleteGroup } from './client/groups.ts'
import { KafkaClient } from './client/kafka-client.ts'
import { clientFor } from './client/queue/connect-options.ts'
import { alterShareOffsets, fetchShareOffsets } from './client/share/share-offsets.ts'
import { createTopics } from './client/topics.ts'
import { createBroker, createCluster } from './index.ts'
import { ShareGroupHeartbeat } from './protocol/messages/share-group-heartbeat.ts'
import { type ConnectOptions, type Job, openQueue, work } from './queue.ts'

const group = { group: 'mailer', topics: ['mails'], from: 'start' } as const
const AUTHORIZER = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin',
}

function connectTo(port: number): KafkaClient {
  const world = { clock: new NodeClock(), network: new NodeNetwork(), random: new NodeRandom() }
  const client = new KafkaClient({ bootstrap: [{ host: '127.0.0.1', port }], world })
  onTestFinished(() => client.close())
  return client
}

/** Creates the group as another client would, without the defaults. It starts at `offset`. */
async function createPlainGroup(connection: ConnectOptions, offset = 0): Promise<void> {
  const world = { clock: new NodeClock(), network: new NodeNetwork(), random: new NodeRandom() }
  const client = clientFor(connection, world)
  onTestFinished(() => client.close())
  await alterShareOffsets(client, 'mailer', [{ topic: 'mails', partition: 0, offset }])
}

function heartbeat(
  client: KafkaClient,
  fields: { memberEpoch: number; subscribedTopicNames: string[]; knownTopicIds?: string[] },
) {
  const request = { groupId: 'mailer', memberId: 'a', ...fields }
  return client.askCoordinator('mailer', ShareGroupHeartbeat, request, ({ errorCode }) => errorOf(errorCode))
}

/** Returns where the group begins in each topic. −1 leaves that to its setting. */
async function startsOf(client: KafkaClient): Promise<Record<string, number>> {
  const offsets = await fetchShareOffsets(client, 'mailer')
  return Object.fromEntries(offsets.map(({ topic, offset }) => [topic, offset]))
}

test('a job has the parts of the record that was added, also with TLS and a login', {
  tags: ['system'],
}, async () => {
  await using broker = await createBroker({ tls: true, users: { app: 'secret' } })
  const sasl = { mechanism: 'SCRAM-SHA-256', username: 'app', password: 'secret' } as const
  const connection = { brokers: [broker.address], tls: { ca: broker.authority }, sasl }
  await using mails = await openQueue({ ...connection, topic: 'mails' })
  const record = { key: 'ada', value: { to: 'ada' }, headers: { a: '1', b: ['2', '3'] }, timestamp: 47 }
  expect(await Promise.all([mails.add(record), mails.add({})])).toEqual([
    { partition: 0, offset: 0 },
    { partition: 0, offset: 1 },
  ])
  const jobs: Job[] = []
  await using _worker = await work({ ...connection, ...group }, job => jobs.push(job))
  await expect.poll(() => jobs).toHaveLength(2)
  const [key, value] = [Buffer.from('ada'), Buffer.from('{"to":"ada"}')]
  expect(jobs).toMatchObject([
    { topic: 'mails', partition: 0, offset: 0, timestamp: 47, attempt: 1, key, value },
    { offset: 1, key: null, value: null },
  ])
  expect(jobs[0]!.headers).toEqual({ a: Buffer.from('1'), b: [Buffer.from('2'), Buffer.from('3')] })
  const wrong = { ...connection, ...group, sasl: { ...sasl, password: 'guess' } }
  await expect(work(wrong, () => {})).rejects.toThrow(/rejected app with SCRAM-SHA-256/)
})

test('errors are printed without onError, and so are those that onError throws', async () => {
  await using broker = await createBroker({ topics: ['mails'] })
  await broker.produce('mails', [{ value: 'a' }])
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => write.mockRestore())
  const options = { brokers: [broker.address], ...group }
  const handler = (job: Job) => job.attempt === 1 && Promise.reject(new Error('no answer'))
  const onError = () => Promise.reject(new Error('no logger'))
  const workers = [await work(options, handler), await work({ ...options, group: 'other', onError }, handler)]
  await expect
    .poll(() => write.mock.calls.flat())
    .toEqual([
      expect.stringMatching(
        /^loggerhead\/queue: job mails-0@0, attempt 1: no answer\n +at .*queue\.test\.ts/,
      ),
      'loggerhead/queue: no logger\n',
    ])
  await Promise.all(workers.map(worker => worker.close()))
})

test('a queue can be used after the broker has refused a job', async () => {
  await using broker = await createBroker({
    topics: [{ name: 'mails', config: { 'max.message.bytes': 1_000 } }],
  })
  const mails = await openQueue({ brokers: [broker.address], topic: 'mails' })
  await expect(mails.add({ value: 'x'.repeat(2_000) })).rejects.toMatchObject({ error: 'MESSAGE_TOO_LARGE' })
  await expect(mails.add({ value: 'a', partition: 7 })).rejects.toThrow('partition 7 does not exist')
  const added = mails.add({ value: 'b' })
  await mails.close()
  expect(await added).toEqual({ partition: 0, offset: 0 })
  await expect(mails.add({ value: 'c' })).rejects.toThrow('the queue mails is closed')
})

test('a job that the broker refuses fails only its own call', async () => {
  await using broker = await createBroker({
    topics: [{ name: 'mails', config: { 'max.message.bytes': 1_000 } }],
  })
  await using mails = await openQueue({ brokers: [broker.address], topic: 'mails' })
  for (const timing of [{}, { delayMs: 60_000 }]) {
    const values = ['a', 'x'.repeat(2_000), 'b', 'c'.repeat(500), 'd'.repeat(500)]
    const results = await Promise.allSettled(values.map(value => mails.add({ value, ...timing })))
    expect(results.map(({ status }) => status === 'fulfilled')).toEqual([true, false, true, true, true])
  }
  expect([(await broker.records('mails')).length, (await mails.scheduled()).length]).toEqual([4, 4])
})

test.each([[['mails']], [[]]])('a queue survives a reset of a broker with the topics %j', async topics => {
  await using broker = await createBroker({ topics })
  await using mails = await openQueue({ brokers: [broker.address], topic: 'mails', timeoutMs: 60_000 })
  for (const keepClients of [false, false, true, false]) {
    await Promise.all([mails.add({ value: 'now' }), mails.add({ value: 'later', delayMs: 60_000 })])
    expect([await mails.promoteAll(), await broker.records('mails')]).toMatchObject([
      1,
      [{ value: 'now' }, { value: 'later' }],
    ])
    await mails.add({ value: 'forgotten', delayMs: 60_000 })
    await broker.reset({ keepClients })
    expect(await mails.scheduled()).toEqual([])
  }
})

test('a worker goes on after a full reset, with its from and its config', { tags: ['system'] }, async () => {
  // Each reset gives the group these values again.
  const declared = { 'share.auto.offset.reset': 'latest', 'share.delivery.count.limit': 5 }
  await using broker = await createBroker({
    apply: { groups: { mailer: { config: declared } } },
    config: { 'group.share.heartbeat.interval.ms': 500 },
  })
  const brokers = [broker.address]
  await using mails = await openQueue({ brokers, topic: 'mails' })
  const attempts: number[] = []
  const config = { 'share.delivery.count.limit': 2 }
  await using _worker = await work(
    { brokers, ...group, config },
    job => job.release() ?? attempts.push(job.attempt),
  )
  await broker.reset()
  await mails.add({ delayMs: 0 })
  await mails.promoteAll()
  await broker.waitForNoLag('mailer', { timeoutMs: 30_000 })
  expect(attempts).toEqual([1, 2])
})

test('workers get the jobs that are added between a full reset and their return', {
  tags: ['system'],
}, async () => {
  await using broker = await createBroker({ config: { 'group.share.heartbeat.interval.ms': 500 } })
  const brokers = [broker.address]
  const values: string[] = []
  const start = (topics: string[]) =>
    work({ brokers, group: 'mailer', topics, onError() {} }, job => values.push(String(job.value)))
  await using mails = await openQueue({ brokers, topic: 'mails' })
  await using _first = await start(['mails', 'never-created-again'])
  await using _second = await start(['letters'])
  await broker.reset()
  // A second reset comes while a worker restores the settings of its group.
  const slow = broker.faults.delay('IncrementalAlterConfigs', 30_000, { when: 'after' })
  await mails.add({ value: 'deleted' })
  await expect.poll(() => slow.hits).toBe(1)
  await broker.reset()
  await mails.add({ value: 'plain' })
  await mails.add({ value: 'scheduled', delayMs: 0 })
  await broker.produce('letters', { value: 'letter' })
  await expect.poll(() => values.toSorted(), { timeout: 20_000 }).toEqual(['letter', 'plain', 'scheduled'])
})

test.each([undefined, 'end'] as const)(
  'a worker with from: %s that may not change its group gets the jobs since a full reset',
  { tags: ['system'] },
  async from => {
    const acls = [
      { principal: 'User:app', topic: 'mails', allow: ['read', 'write'] },
      { principal: 'User:app', group: 'mailer', allow: ['read', 'describe-configs'] },
    ] as const
    await using broker = await createBroker({
      topics: ['mails'],
      users: { app: 'secret' },
      apply: { acls },
      config: { ...AUTHORIZER, 'group.share.heartbeat.interval.ms': 500 },
    })
    const sasl = { mechanism: 'PLAIN', username: 'app', password: 'secret' } as const
    const seen: string[] = []
    const onError = (error: Error) => void (error.message.includes('cannot set') && seen.push(error.message))
    const options = { brokers: [broker.address], sasl, ...group, from, schedules: false, onError }
    await broker.produce('mails', { value: 'old' })
    await createPlainGroup(options, 1)
    await using _worker = await work(options, job => seen.push(String(job.value)))
    await broker.reset()
    await broker.produce('mails', { value: 'new' })
    await expect.poll(() => seen, { timeout: 20_000 }).toEqual(['new'])
  },
)

test('a new worker does not skip the jobs since a full reset while an older one runs', async () => {
  // No heartbeat may come in between: a worker that notices a reset claims the jobs since then by itself.
  const config = { 'group.share.heartbeat.interval.ms': 15_000 }
  await using broker = await createBroker({ topics: ['mails'], config })
  const values: string[] = []
  const start = () =>
    work({ brokers: [broker.address], ...group, from: 'end' }, job => values.push(String(job.value)))
  const resetAndAdd = async (value: string) => {
    await broker.reset()
    await broker.produce('mails', { value })
  }
  const older = await start()
  await resetAndAdd('awaited')
  const newer = await start()
  await broker.waitForNoLag('mailer')
  await resetAndAdd('old')
  await Promise.all([older.close(), newer.close()])
  await using _last = await start()
  await broker.waitForNoLag('mailer')
  expect(values).toEqual(['awaited'])
})

test('a worker gets the jobs of a broker that has restarted without its data', {
  tags: ['system'],
}, async () => {
  const options = { topics: ['mails'], config: { 'group.share.heartbeat.interval.ms': 500 } }
  await using first = await createBroker(options)
  const values: string[] = []
  const settings = { brokers: [first.address], ...group, from: 'end', onError() {} } as const
  const worker = await work(settings, job => values.push(String(job.value)))
  await first.close()
  await using second = await createBroker({ ...options, port: first.port })
  await using _worker = worker
  await second.produce('mails', { value: 'mail' })
  await expect.poll(() => values, { timeout: 20_000 }).toEqual(['mail'])
})

test('only a member that may read a topic can make its group begin at the start', async () => {
  const acls = [
    { principal: 'User:ANONYMOUS', group: 'mailer', allow: 'read' },
    { principal: 'User:ANONYMOUS', topic: 'mails', allow: 'read' },
    { principal: 'User:ANONYMOUS', topic: 'letters', allow: 'describe' },
  ] as const
  const topics = ['letters', 'mails']
  await using broker = await createBroker({ topics, apply: { acls }, config: AUTHORIZER })
  const client = connectTo(broker.port)
  await heartbeat(client, { memberEpoch: 0, subscribedTopicNames: topics, knownTopicIds: [] })
  await expect.poll(() => startsOf(client)).toEqual({ letters: -1, mails: 0 })
})

test('a member that outlives a full reset keeps its start, although it may not read the topic yet', async () => {
  const acls = [
    { principal: 'User:ANONYMOUS', group: 'mailer', allow: 'read' },
    { principal: 'User:ANONYMOUS', topic: 'mails', allow: 'describe' },
  ] as const
  await using broker = await createBroker({ topics: ['mails'], apply: { acls }, config: AUTHORIZER })
  const client = connectTo(broker.port)
  await heartbeat(client, { memberEpoch: 0, subscribedTopicNames: ['mails'] })
  await broker.reset()
  await heartbeat(client, { memberEpoch: 0, subscribedTopicNames: ['mails'] })
  await expect.poll(() => startsOf(client)).toEqual({ mails: 0 })
})

test('after a full reset, a member of another library has waited for the topics of its last subscription', async () => {
  const topics = ['dropped', 'added']
  await using broker = await createBroker({ topics })
  const client = connectTo(broker.port)
  const { memberEpoch } = await heartbeat(client, { memberEpoch: 0, subscribedTopicNames: ['dropped'] })
  await heartbeat(client, { memberEpoch, subscribedTopicNames: ['added'] })
  await broker.reset()
  await heartbeat(client, { memberEpoch: 0, subscribedTopicNames: topics })
  await expect.poll(() => startsOf(client)).toEqual({ dropped: -1, added: 0 })
})

test('a member that leaves after a full reset waits for no topic, although it stays connected', async () => {
  await using broker = await createBroker({ topics: ['mails'] })
  const [gone, next] = [connectTo(broker.port), connectTo(broker.port)]
  await heartbeat(gone, { memberEpoch: 0, subscribedTopicNames: ['mails'] })
  await broker.reset()
  await expect(heartbeat(gone, { memberEpoch: -1, subscribedTopicNames: [] })).rejects.toThrow()
  await heartbeat(next, { memberEpoch: 0, subscribedTopicNames: ['mails'] })
  await expect.poll(() => startsOf(next)).toEqual({ mails: -1 })
})

test('a topic that a member has read is not read again from its start after its group was deleted', async () => {
  await using broker = await createBroker()
  const client = connectTo(broker.port)
  const subscribedTopicNames = ['mails']
  const { memberEpoch } = await heartbeat(client, { memberEpoch: 0, subscribedTopicNames })
  await broker.createTopic('mails')
  const member = { memberEpoch, subscribedTopicNames }
  const beat = async () => Object.assign(member, await heartbeat(client, member)).assignment?.topicPartitions
  await expect.poll(beat).toHaveLength(1)
  await broker.expireMember('mailer', 'a')
  expect(await deleteGroup(client, 'mailer')).toBeUndefined()
  await heartbeat(client, { memberEpoch: 0, subscribedTopicNames })
  await expect.poll(() => startsOf(client)).toEqual({ mails: -1 })
})

test('a worker keeps its settings and its jobs if a full reset comes just before it joins', async () => {
  await using broker = await createBroker({ topics: ['mails'] })
  const loading = broker.faults.error('ShareGroupHeartbeat', 'COORDINATOR_LOAD_IN_PROGRESS')
  const values: string[] = []
  const starting = work({ brokers: [broker.address], ...group }, job => values.push(String(job.value)))
  await expect.poll(() => loading.hits).toBeGreaterThan(2)
  await broker.reset()
  await broker.produce('mails', { value: 'mail' })
  await using _worker = await starting
  await expect.poll(() => values).toEqual(['mail'])
  const { lines } = await runCommand(['config', 'get', 'group', 'mailer', '-b', broker.address])
  expect(lines.join()).toContain('read_committed')
})

test('a worker restores its settings although the first attempts fail, and a topic disappears', {
  tags: ['system'],
}, async () => {
  const topics = ['mails', 'letters']
  await using broker = await createBroker({ topics, config: { 'group.share.heartbeat.interval.ms': 500 } })
  const values: string[] = []
  const options = { brokers: [broker.address], group: 'mailer', topics, timeoutMs: 1_000, onError() {} }
  await using _worker = await work(options, job => values.push(String(job.value)))
  await broker.reset()
  const failing = broker.faults.error('IncrementalAlterConfigs', 'REQUEST_TIMED_OUT', { times: 7 })
  await broker.produce('mails', { value: 'mail' })
  await expect.poll(() => failing.hits).toBeGreaterThan(0)
  await broker.deleteTopic('letters')
  await expect.poll(() => values, { timeout: 20_000 }).toEqual(['mail'])
  const { lines } = await runCommand(['config', 'get', 'group', 'mailer', '-b', broker.address])
  expect(lines.join()).toContain('read_committed')
})

test('a worker starts although the broker stores a setting in another spelling', {
  tags: ['system'],
}, async () => {
  await using broker = await createBroker()
  const config = { 'share.delivery.count.limit': '07' }
  await (await work({ brokers: [broker.address], ...group, config }, () => {})).close()
})

test('a queue does not move to another cluster while its own has no controller', {
  tags: ['system'],
}, async () => {
  await using own = await createCluster({ topics: ['mails'] })
  await using foreign = await createBroker({ topics: ['mails'] })
  await using mails = await openQueue({
    brokers: [...own.brokers, foreign.address],
    topic: 'mails',
    timeoutMs: 5_000,
  })
  own.cut(1)
  own.cut(2)
  for (const _ of [1, 2]) await expect(mails.add({ value: 'mail' })).rejects.toThrow()
  expect(await foreign.records('mails')).toEqual([])
})

test('a start and an isolation level that equal the defaults count as chosen, and nothing else is stored', async () => {
  await using broker = await createBroker({ topics: ['mails'] })
  await createPlainGroup({ brokers: [broker.address] })
  const config = {
    'share.isolation.level': 'read_uncommitted',
    'errors.deadletterqueue.copy.record.enable': false,
  }
  await using _worker = await work({ brokers: [broker.address], ...group, from: 'end', config }, () => {})
  const { lines } = await runCommand(['config', 'get', 'group', 'mailer', '-b', broker.address])
  expect(lines.join('\n')).toMatch(/reset +latest +group.*level +read_uncommitted +group/s)
  expect(lines.join()).not.toContain('deadletterqueue')
})

test('jobs without a key take turns among the partitions, whatever is added between them', async () => {
  await using broker = await createBroker({ topics: [{ name: 'mails', partitions: 2 }] })
  await using mails = await openQueue({ brokers: [broker.address], topic: 'mails' })
  const [first, , second] = await Promise.all([mails.add({}), mails.add({ key: 'ada' }), mails.add({})])
  expect(first.partition).not.toBe(second.partition)
})

test('scheduled jobs are listed by time, and promoted up to a time with all their parts', async () => {
  await using broker = await createBroker({ topics: [{ name: 'mails', partitions: 3 }] })
  const brokers = [broker.address]
  await using mails = await openQueue({ brokers, topic: 'mails' })
  expect([await mails.scheduled(), await mails.promoteAll(), broker.topics().length]).toEqual([[], 0, 1])
  const yearly = { id: 'greeting', cron: '0 0 0 1 1 * 2100-2200', timeZone: 'Asia/Tokyo' }
  expect(await mails.add(yearly)).toEqual({ id: 'greeting', at: Date.parse('2099-12-31T15:00Z') })
  const parts = { key: 'ada', value: '', headers: { a: ['1', '2'] }, partition: 2 }
  const soon = await mails.add({ ...parts, delayMs: 60_000 })
  const content = {
    key: Buffer.from('ada'),
    value: Buffer.of(),
    headers: { a: [Buffer.from('1'), Buffer.from('2')] },
  }
  expect(await mails.scheduled()).toMatchObject([
    { ...soon, ...content },
    { ...yearly, value: null },
  ])
  for (const filter of [{ limit: 1 }, { id: soon.id }, { until: new Date(soon.at) }])
    expect(await mails.scheduled(filter)).toMatchObject([soon])

  await expect(mails.promoteAll(new Date() as never)).rejects.toThrow(
    'is a Date, but must be an object with until',
  )
  expect(await mails.promoteAll({ until: soon.at })).toBe(1)
  const jobs: Job[] = []
  await using _worker = await work({ brokers, ...group }, job => jobs.push(job))
  await broker.waitForNoLag('mailer')
  expect(jobs).toMatchObject([{ ...content, partition: 2, schedule: soon }])
  expect(Object.keys(jobs[0]!.headers)).toEqual(['a'])
  expect(await mails.promote('greeting')).toBe(true)
  expect(await mails.scheduled()).toMatchObject([{ at: Date.parse('2100-12-31T15:00Z') }])
})

test('a forged schedule header harms neither the handler nor the other scheduled jobs', async () => {
  await using broker = await createBroker()
  const brokers = [broker.address]
  await using mails = await openQueue({ brokers, topic: 'mails' })
  const { id } = await mails.add({ delayMs: 60_000 })
  const forged = (text: string) => ({ value: '', headers: { 'loggerhead.schedule': text } })
  await broker.produce('mails.schedules', { key: 'job:a:b', ...forged('{"format":1,"at":1,"key":null}') })
  expect(await mails.scheduled()).toMatchObject([{ id }])
  await Promise.all(['{', 'null', '{"id":1}'].map(text => mails.add(forged(text))))
  const schedules: unknown[] = []
  await using _worker = await work({ brokers, ...group, schedules: false }, job =>
    schedules.push(job.schedule),
  )
  await broker.waitForNoLag('mailer')
  expect(schedules).toEqual([undefined, undefined, undefined])
})

test('add refuses a timing that is impossible or ambiguous, and stores nothing', async () => {
  await using broker = await createBroker()
  await using mails = await openQueue({ brokers: [broker.address], topic: 'mails' })
  const cases: [object, string][] = [
    [{ id: 'a', cron: '0 0 30 2 *' }, 'must be a pattern that matches a time in the future'],
    [{ id: 'a', cron: '61 * * * *' }, 'Invalid value for minute: 61'],
    [{ id: 'a', cron: '2100-01-01T00:00:00' }, 'but must be a cron pattern'],
    [{ id: 'a', cron: '@daily', timeZone: 'Mars/Base' }, 'timeZone is "Mars/Base", but must be an IANA'],
    [{ id: 'a', cron: '@daily', timeZone: '' }, 'timeZone is ""'],
    [{ cron: '@daily' }, 'cron requires an id'],
    [{ at: 1, timeZone: 'UTC' }, 'timeZone requires cron'],
    [{ at: 1, delayMs: 1 }, 'a job has delayMs and at'],
    [{ at: new Date('tomorrow') }, 'at is an invalid Date, but must be a valid Date'],
    [{ at: '2100-01-01' }, 'must be a valid Date'],
    [{ at: null }, 'at is null'],
    [{ delayMs: -1 }, 'delayMs is -1'],
    [{ delayMs: Number.POSITIVE_INFINITY }, 'delayMs is Infinity'],
    [{ delay: 5 }, 'did you mean delayMs?'],
    [{ id: 'a' }, 'id requires delayMs, at or cron'],
    [{ id: '', delayMs: 1 }, 'id is ""'],
    [{ delayMs: 1, timestamp: 1 }, 'cannot have a timestamp'],
    [{ delayMs: 1, partition: 7 }, 'partition 7 does not exist'],
  ]
  for (const [timing, message] of cases) await expect(mails.add(timing)).rejects.toThrow(message)
  expect([broker.topics().length, await broker.records('mails')]).toEqual([1, []])
})

test.each([
  [{ partitions: 4 }, 'config set topic mails.schedules cleanup.policy=compact'],
  [{ config: { 'cleanup.policy': 'compact' } }, 'topic add-partitions mails.schedules --num 3'],
])('add refuses a schedule topic with %j, and names a remedy that works', async (topic, remedy) => {
  await using broker = await createBroker({ topics: [{ name: 'mails.schedules', ...topic }] })
  await using mails = await openQueue({ brokers: [broker.address], topic: 'mails' })
  await expect(mails.add({ delayMs: 1 })).rejects.toThrow(remedy)
  await runCommand([...remedy.split(' '), '-b', broker.address])
  await mails.add({ delayMs: 1 })
})

test('scheduled jobs need the rights that the guide lists, and a worker says which one it lacks', {
  tags: ['system'],
}, async () => {
  const config = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin',
  }
  const users = { admin: 'secret', app: 'secret', mailer: 'secret' }
  await using broker = await createBroker({ topics: ['mails'], users, config })
  const allow = async (user: string, rule: string, effect = 'allow') => {
    const line = `acl create --${effect}-principal User:${user} --operation ${rule} --user admin -b ${broker.address}`
    const { code, notes } = await runCommand(line.split(' '), { env: { LOGGERHEAD_PASSWORD: 'secret' } })
    expect(code, notes.join()).toBe(0)
  }
  const as = (username: string) =>
    ({ brokers: [broker.address], sasl: { mechanism: 'PLAIN', username, password: 'secret' } }) as const
  await allow('app', 'write --topic mails')
  await using mails = await openQueue({ ...as('app'), topic: 'mails' })
  await expect(mails.add({ delayMs: 0 })).rejects.toThrow('access to mails.schedules is denied')
  await allow('app', 'create,write --topic mails.schedules')
  await expect(mails.add({ delayMs: 0 })).rejects.toThrow('CREATE on it, and DESCRIBE_CONFIGS on mails')
  await allow('app', 'describe-configs --topic mails')
  await mails.add({ value: 'due', delayMs: 0 })

  const [errors, values]: [string[], string[]] = [[], []]
  const options = { ...as('mailer'), ...group, onError: (error: Error) => errors.push(error.message) }
  const expectError = async (text: string) => {
    await using _worker = await work(options, job => values.push(String(job.value)))
    await expect.poll(() => errors).toContainEqual(expect.stringContaining(text))
  }
  await allow('mailer', 'read --topic mails')
  await expect(work({ ...options, from: undefined }, () => {})).rejects.toThrow('access to the group mailer')
  await allow('mailer', 'read,alter-configs --group mailer')
  await allow('mailer', 'create,write --topic dlq.mailer')
  await expectError('access to mails.schedules is denied. Grant access, or set schedules: false')
  await allow('mailer', 'read,write --topic mails.schedules')
  await expectError('READ on the group mails.schedules')
  await allow('mailer', 'read --group mails.schedules')
  await expectError('WRITE on transactional ids with the prefix mails.schedules-')
  await allow('mailer', 'write --transactional-id mails.schedules- --resource-pattern-type prefixed')
  await expectError('access to mails is denied')
  await allow('mailer', 'write --topic mails')
  await using _worker = await work(options, job => values.push(String(job.value)))
  await expect.poll(() => values).toEqual(['due'])

  // A worker that loses a right must not keep its share of the jobs from the others.
  await using _other = await work({ ...options, ...as('admin') }, job => values.push(String(job.value)))
  await broker.waitForGroup('mails.schedules', { members: 2, timeoutMs: 30_000 })
  await allow('mailer', 'write --topic mails', 'deny')
  await Promise.all(Array.from({ length: 40 }, () => mails.add({ delayMs: 0 })))
  await expect.poll(() => values).toHaveLength(41)
})

test('a worker that cannot mark a job as done does not run it, and uses the rights that it gets later', {
  tags: ['system'],
}, async () => {
  const principal = 'User:app'
  const acls = [
    { principal, topic: 'mails', allow: ['read', 'write'] },
    { principal, topic: 'mails.schedules', allow: 'read' },
    { principal, group: '*', allow: 'read' },
    { principal, transactionalId: '*', allow: 'write' },
  ] as const
  const users = { admin: 'secret', app: 'secret' }
  await using broker = await createBroker({ topics: ['mails'], users, apply: { acls }, config: AUTHORIZER })
  const as = (username: string) =>
    ({ brokers: [broker.address], sasl: { mechanism: 'PLAIN', username, password: 'secret' } }) as const
  const admin = async (line: string) => {
    const args = [...line.split(' '), '--user', 'admin', '-b', broker.address]
    return (await runCommand(args, { env: { LOGGERHEAD_PASSWORD: 'secret' } })).lines.join()
  }
  const [errors, values]: [string[], string[]] = [[], []]
  const onError = (error: Error) => errors.push(error.message)
  await createPlainGroup(as('app'))
  await using _worker = await work({ ...as('app'), ...group, from: undefined, onError }, job =>
    values.push(String(job.value)),
  )
  await using mails = await openQueue({ ...as('admin'), topic: 'mails' })
  await mails.add({ value: 'due', delayMs: 0 })
  await expect.poll(() => errors).toContainEqual(expect.stringContaining('mails.schedules is denied'))
  expect(errors).toContainEqual(expect.stringContaining('they may run twice after a crash'))
  await admin(`acl create --allow-principal ${principal} --operation write --topic mails.schedules`)
  await admin(`acl create --allow-principal ${principal} --operation alter-configs --group mailer`)
  await expect.poll(() => mails.scheduled(), { timeout: 30_000 }).toEqual([])
  await expect.poll(() => admin('config get group mailer'), { timeout: 30_000 }).toContain('read_committed')
  await broker.waitForNoLag('mailer')
  expect(values).toEqual(['due'])
})

test('a worker does not start without its broker', async () => {
  const broker = await createBroker()
  await broker.close()
  const options = { brokers: [broker.address], ...group, timeoutMs: 200 }
  await expect(work(options, () => {})).rejects.toThrow('ECONNREFUSED')
})

test('from needs the right to alter the group only if it changes the setting', async () => {
  await using broker = await createBroker({
    topics: ['mails'],
    users: { admin: 'a', app: 'b' },
    config: AUTHORIZER,
  })
  const admin = async (line: string) => {
    const { code, notes } = await runCommand([...line.split(' '), '--user', 'admin', '-b', broker.address], {
      env: { LOGGERHEAD_PASSWORD: 'a' },
    })
    expect(code, notes.join()).toBe(0)
  }
  await admin('acl create --allow-principal User:app --operation read,describe-configs --group mailer')
  const options = {
    brokers: [broker.address],
    ...group,
    sasl: { mechanism: 'PLAIN', username: 'app', password: 'b' },
    schedules: false,
  } as const
  await admin('acl create --allow-principal User:app --operation describe --topic mails')
  await createPlainGroup({ ...options, sasl: { ...options.sasl, username: 'admin', password: 'a' } })
  await expect(work(options, () => {})).rejects.toThrow(/share.auto.offset.reset=earliest .* ALTER_CONFIGS/)
  await expect(work({ ...options, from: 'end' }, () => {})).rejects.toThrow('access to mails is denied')
  await admin('config set group mailer share.auto.offset.reset=earliest')
  await expect(work(options, () => {})).rejects.toThrow('mails-0: access to mails is denied')
  await admin('acl create --allow-principal User:app --operation read --topic mails')
  await (await work(options, () => {})).close()
})

test.each([undefined, '4.2'])(
  'a new group is refused with the name of each right that it lacks (kafkaVersion: %s)',
  async kafkaVersion => {
    const acls = [
      { principal: 'User:ANONYMOUS', group: 'mailer', allow: 'read' },
      { principal: 'User:ANONYMOUS', topic: 'mails', allow: 'read' },
      { principal: 'User:ANONYMOUS', cluster: true, allow: 'alter' },
    ] as const
    await using broker = await createBroker({
      topics: ['mails'],
      apply: { acls },
      config: AUTHORIZER,
      kafkaVersion,
    })
    const options = { brokers: [broker.address], group: 'mailer', topics: ['mails'], schedules: false }
    for (const [message, rule] of [
      [/new group mailer .* ALTER_CONFIGS on the group/, 'alter-configs --group mailer'],
      [/WRITE .*topic dlq.mailer/, 'write --topic dlq.mailer'],
      [/dlq.mailer: this user needs CREATE/, 'create --topic dlq.mailer'],
    ] as const) {
      await expect(work(options, () => {})).rejects.toThrow(message)
      expect([await broker.groups(), broker.topics().length]).toEqual([[], 1])
      await runCommand(
        `acl create --allow-principal User:ANONYMOUS --operation ${rule} -b ${broker.address}`.split(' '),
      )
    }
    await broker.produce('mails', { value: 'bad' })
    await using _worker = await work({ ...options, onError() {} }, job => job.reject())
    expect(await broker.waitForRecords('dlq.mailer', 1)).toMatchObject([{ value: 'bad' }])
  },
)

test('a worker that may not read the delivery limit of its group hears of the job that reaches it', async () => {
  const acls = [
    { principal: 'User:ANONYMOUS', group: 'mailer', allow: 'read' },
    { principal: 'User:ANONYMOUS', topic: 'mails', allow: 'read' },
  ] as const
  const groups = { mailer: { config: { 'share.delivery.count.limit': 2 } } }
  await using broker = await createBroker({ topics: ['mails'], apply: { acls, groups }, config: AUTHORIZER })
  await broker.produce('mails', { value: 'busy' })
  const brokers = [broker.address]
  await createPlainGroup({ brokers })
  const errors: Error[] = []
  const options = { brokers, group: 'mailer', topics: ['mails'], schedules: false }
  await using _worker = await work({ ...options, onError: error => errors.push(error) }, job => job.release())
  await expect.poll(() => errors).toMatchObject([{ code: 'given-up', job: { attempt: 2 } }])
})

test.each([undefined, '4.2'])(
  'a worker keeps its dead letters after a full reset (kafkaVersion: %s)',
  { tags: ['system'] },
  async kafkaVersion => {
    await using broker = await createBroker({ topics: ['mails'], kafkaVersion })
    const options = { brokers: [broker.address], group: 'mailer', topics: ['mails'], onError() {} }
    await using _worker = await work(options, job => job.reject())
    await broker.reset()
    await broker.produce('mails', { value: 'bad' })
    await broker.waitForNoLag('mailer', { timeoutMs: 30_000 })
    expect(await broker.records('dlq.mailer')).toMatchObject([{ value: 'bad' }])
  },
)

test.each<[object, string]>([
  [{ brokers: 'localhost:9092' }, 'brokers is "localhost:9092", but must be a list'],
  [{ brokers: ['a:b'] }, 'a broker is "a:b", but must be host:port'],
  [{ group: '' }, 'group is "", but must be the name of a share group'],
  [{ topics: [] }, 'topics is an array, but must be a list with at least one name'],
  [{ concurrency: 0 }, 'concurrency is 0, but must be a whole number from 1'],
  [{ concurency: 2 }, 'concurency is not an option of work, did you mean concurrency?'],
  [{ from: 'earliest' }, 'from is "earliest", but must be start or end'],
  [{ jobTimeoutMs: 0 }, 'jobTimeoutMs is 0'],
  [{ tls: { pfx: 'x' } }, 'pfx is not an option of tls'],
  [{ sasl: { mechanism: 'GSSAPI' } }, 'sasl.mechanism is "GSSAPI", but must be PLAIN'],
])('work refuses %j', async (options, message) => {
  await expect(work({ brokers: ['localhost:1'], ...group, ...options }, () => {})).rejects.toThrow(message)
})

test('the settings of a topic and of a worker may have units, and are stored without', async () => {
  await using broker = await createBroker({ topics: [{ name: 'mails', config: { 'retention.ms': '7d' } }] })
  const config = { 'share.record.lock.duration.ms': '20s' }
  await using _worker = await work({ brokers: [broker.address], ...group, config }, () => {})
  const changedOf = async (type: string, name: string) =>
    JSON.parse(
      (await runCommand(['config', 'get', type, name, '--json', '-b', broker.address])).lines.join(''),
    )
  expect(await changedOf('topic', 'mails')).toContainEqual(expect.objectContaining({ value: '604800000' }))
  expect(await changedOf('group', 'mailer')).toContainEqual(expect.objectContaining({ value: '20000' }))
})

test('a promotion on a Kafka without the transactions that it needs says so', async () => {
  await using broker = await createBroker({ kafkaVersion: '3.9' })
  await using mails = await openQueue({ brokers: [broker.address], topic: 'mails' })
  const { id } = await mails.add({ delayMs: 60_000 })
  await expect(mails.promote(id)).rejects.toThrow('require Kafka 4.0 or later')
})

test('a queue that is faster than the start creates its topic as it is declared', async () => {
  const topics = { mails: { partitions: 3, config: { 'retention.ms': 47_000 } } }
  await using broker = await createBroker({ apply: { topics } })
  await broker.deleteTopic('mails')
  await using _mails = await openQueue({ brokers: [broker.address], topic: 'mails' })
  expect(broker.topics()).toMatchObject([{ partitions: { length: 3 }, config: { 'retention.ms': '47000' } }])
})

test('the declaration of a topic fills in what its creator leaves open, and the response says so', async () => {
  const topics = { mails: { partitions: 3, config: { 'retention.ms': 47_000, 'segment.ms': 47_000 } } }
  await using broker = await createBroker({ apply: { topics } })
  await broker.deleteTopic('mails')
  const configs = new Map([['segment.ms', '11000']])
  const topic = { name: 'mails', partitions: -1, replicationFactor: -1, configs }
  const [created] = await createTopics(connectTo(broker.port), [topic])
  const config = { 'retention.ms': '47000', 'segment.ms': '11000' }
  expect(broker.topics()).toMatchObject([{ partitions: { length: 3 }, config }])
  expect(Object.fromEntries(created!.configs)).toMatchObject(config)
})
