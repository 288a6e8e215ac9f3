import { expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../test/support/clients/command-line.ts'
import { createBroker } from './index.ts'
import { type Job, openQueue, work } from './queue.ts'

const group = { group: 'mailer', topics: ['mails'], from: 'start' } as const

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
  await expect(work(wrong, () => {})).rejects.toThrow(/refuses app with SCRAM-SHA-256/)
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
  await expect(mails.add({ value: 'a', partition: 7 })).rejects.toThrow('there is none with number 7')
  const added = mails.add({ value: 'b' })
  await mails.close()
  expect(await added).toEqual({ partition: 0, offset: 0 })
  await expect(mails.add({ value: 'c' })).rejects.toThrow('the queue mails is closed')
})

test('a worker does not start without its topic, its group or its broker', async () => {
  const broker = await createBroker({ topics: ['mails'], config: { 'auto.create.topics.enable': false } })
  const options = { brokers: [broker.address], ...group, timeoutMs: 200 }
  await expect(work({ ...options, topics: ['males'] }, () => {})).rejects.toThrow('there is no topic males')
  const config = { 'share.delivery.count.limit': 0 }
  await expect(work({ ...options, config }, () => {})).rejects.toThrow(
    'cannot set share.delivery.count.limit=0',
  )
  await runCommand(['group', 'seek', 'mailer', '--to', '0', '--topics', 'mails', '-b', broker.address])
  await expect(work(options, () => {})).rejects.toThrow(/^share group mailer: /)
  await broker.close()
  await expect(work(options, () => {})).rejects.toThrow('ECONNREFUSED')
})

test('from needs the right to alter the group only if it changes the setting', async () => {
  const config = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:admin',
  }
  await using broker = await createBroker({ topics: ['mails'], users: { admin: 'a', app: 'b' }, config })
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
  } as const
  await admin('acl create --allow-principal User:app --operation describe --topic mails')
  await expect(work(options, () => {})).rejects.toThrow(/share.auto.offset.reset=earliest .* ALTER_CONFIGS/)
  await admin('config set group mailer share.auto.offset.reset=earliest')
  await expect(work(options, () => {})).rejects.toThrow('mails-0: access to mails is denied')
  await admin('acl create --allow-principal User:app --operation read --topic mails')
  await (await work(options, () => {})).close()
})

test.each<[object, string]>([
  [{ brokers: 'localhost:9092' }, 'brokers is "localhost:9092", but must be a list'],
  [{ brokers: ['a:b'] }, 'a broker is "a:b", but must be host:port'],
  [{ group: '' }, 'group is "", but must be the name of a share group'],
  [{ topics: [] }, 'topics is an array, but must be a list with at least one name'],
  [{ concurrency: 0 }, 'concurrency is 0, but must be a whole number from 1'],
  [{ concurency: 2 }, 'concurency is no option of work, did you mean concurrency?'],
  [{ from: 'earliest' }, 'from is "earliest", but must be start or end'],
  [{ jobTimeoutMs: 0 }, 'jobTimeoutMs is 0'],
  [{ tls: { pfx: 'x' } }, 'pfx is no option of tls'],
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
