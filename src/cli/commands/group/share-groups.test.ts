/**
 * @module-tag system
 */
import { expect, onTestFinished, test } from 'vitest'
import { runCommand } from '../../../../test/support/clients/command-line.ts'
import { TransactionalClient } from '../../../../test/support/clients/transactional-client.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { startLiveBroker } from '../../../../test/support/fixtures/live-broker.ts'
import { nodeWorld } from '../../../base/node/node-world.ts'
import { KafkaClient } from '../../../client/kafka-client.ts'
import { work } from '../../../queue.ts'

/** Starts a broker whose topic `mails` has three records. The group `mailer` has a dead-letter topic. */
async function start(settings = '') {
  const { broker } = await startLiveBroker({ topics: ['mails', 'retries'] })
  const cli = (line: string) => runCommand([...line.trim().split(' '), '-b', broker.address])
  const lines = async (line: string) => {
    const { code, lines, notes } = await cli(line)
    expect(code, notes.join()).toBe(0)
    return lines
  }
  const json = async (line: string) => JSON.parse((await lines(`${line} --json`))[0]!)
  await lines('topic create dlq.mails -c errors.deadletterqueue.group.enable=true')
  await lines(`config set group mailer errors.deadletterqueue.topic.name=dlq.mails ${settings}`)
  await broker.produce(
    'mails',
    ['a', 'b', 'c'].map(value => ({ key: 'k', value, headers: { language: 'en' } })),
  )
  const reject = async (count: number, group = 'mailer') => {
    const before = (await broker.records('dlq.mails')).length
    await lines(`consume mails --share ${group} -n ${count} --reject`)
    await expect.poll(() => broker.records('dlq.mails')).toHaveLength(before + count)
  }
  const sentAgain = async () => (await broker.records('mails', { from: 3 })).map(({ value }) => value)
  return { broker, cli, lines, json, reject, sentAgain }
}

/** Returns a dead letter as Apache Kafka writes it, which has no id of its topic. */
function letterOf(group: string, topic: string, offset: number, copy: string | null = null) {
  const facts = Object.entries({ group, topic, partition: 0, offset })
  const headers = Object.fromEntries(facts.map(([name, fact]) => [`__dlq.errors.${name}`, String(fact)]))
  return { value: copy, headers }
}

test('consume --share accepts or releases what it prints, and locks nothing else', async () => {
  const { lines, json } = await start('loggerhead.share.retry.backoff.ms=0')
  expect(await lines('consume mails --share mailer -n 1 --release -f %v,%c\\n')).toEqual(['a,1'])
  expect(await lines('consume mails --share mailer -n 2 -f %v,%c\\n')).toEqual(['a,2', 'b,1'])
  expect(await json('consume mails --share mailer -n 1')).toMatchObject({ value: 'c', deliveryCount: 1 })
  expect(await json('group describe mailer')).toMatchObject([{ type: 'share', state: 'Empty', totalLag: 0 }])
})

test('consume --share -e exits when no record comes, and -o end skips old records', {
  tags: ['system'],
}, async () => {
  const { lines } = await start()
  expect(await lines('consume mails --share mailer -e')).toEqual(['a', 'b', 'c'])
  expect(await lines('consume mails --share late -e -o end')).toEqual([])
})

test('describe shows the members of a share group, and Ctrl-C ends a member', {
  tags: ['system'],
}, async () => {
  const { broker, cli, lines } = await start()
  const printed = Promise.withResolvers<() => void>()
  const member = runCommand(['consume', 'mails', '--share', 'mailer', '-b', broker.address], {
    wrote: (_, interrupt) => printed.resolve(interrupt),
  })
  const interrupt = await printed.promise
  expect(await lines('group describe mailer')).toContainEqual(
    expect.stringMatching(/ loggerhead +\S+ +mails +mails-0$/),
  )
  expect((await cli('group seek mailer --to start')).notes.join()).toContain('has 1 member')
  interrupt()
  expect(await member).toMatchObject({ code: 0, lines: ['a', 'b', 'c'] })
})

test.each([
  ['--reject', '--reject requires --share GROUP'],
  ['--share g --release --reject', '--release and --reject cannot be combined'],
  ['--share g -g h', '--group and --share cannot be combined'],
  ['--share g --read-committed', '--read-committed and --share cannot be combined'],
  ['--share g -o 47', '--offset 47: with --share, it must be start or end'],
])('consume %s is refused', async (options, message) => {
  const { code, notes } = await runCommand(['consume', 'mails', ...options.split(' ')])
  expect([code, notes.join()]).toEqual([2, expect.stringContaining(message)])
})

test('seek creates and moves a share group, which can then forget its topic and be deleted', async () => {
  const { cli, lines, json } = await start()
  await lines('group seek mailer --share --to 1 --topics mails')
  expect(await json('group list')).toMatchObject([{ group: 'mailer', type: 'share' }])
  expect(await lines('consume mails --share mailer -n 1')).toEqual(['b'])
  expect(await json('group seek mailer --to start')).toMatchObject([{ priorOffset: 2, offset: 0 }])
  expect((await lines('group describe mailer')).slice(-2)).toEqual([
    'TOPIC  PARTITION  DONE BEFORE  START  END  LAG',
    'mails          0            0      0    3    3',
  ])
  expect((await cli('group delete-offsets mailer --topics mails -p 0')).notes.join()).toContain(
    'whole topics',
  )
  await lines('group delete-offsets mailer --topics mails')
  expect(await json('group describe mailer')).toMatchObject([{ partitions: [] }])
  await lines('group delete mailer')
  expect(await json('group list')).toEqual([])
})

test.each(['consume mails --share new -n 1', 'group seek new --share --topics mails --to 1'])(
  '%s gives the group a backoff and dead letters',
  async line => {
    const { broker, lines } = await start()
    await lines(line)
    expect(await lines('consume mails --share new -n 1 --release')).toEqual(['b'])
    expect(await lines('config get group new')).toContainEqual(
      expect.stringMatching(/backoff.ms +(1s|1000) +group/),
    )
    const rejected = await lines('consume mails --share new -n 1 --reject')
    expect((await broker.waitForRecords('dlq.new', 1)).map(({ value }) => value)).toEqual(rejected)
  },
)

test('redrive finds the dead letters that a worker has written on a Kafka without them', async () => {
  const { broker } = await startLiveBroker({ topics: ['mails'], kafkaVersion: '4.2' })
  await broker.produce('mails', { value: 'a' })
  const options = { brokers: [broker.address], group: 'mailer', topics: ['mails'], onError() {} }
  const worker = await work(options, job => job.reject())
  await broker.waitForNoLag('mailer')
  await worker.close()
  const { id: topicId } = broker.topics().find(({ name }) => name === 'mails')!
  expect(await broker.records('dlq.mailer')).toMatchObject([
    { headers: { '__dlq.errors.topic.id': topicId } },
  ])
  expect(await runCommand(['group', 'redrive', 'mailer', '-b', broker.address])).toMatchObject({ code: 0 })
  expect(await broker.records('mails')).toMatchObject([{ value: 'a' }, { value: 'a' }])
})

test('redrive sends each dead letter back once, from the record in its topic', async () => {
  const { broker, json, reject, sentAgain } = await start()
  await reject(2)
  const two = [{ topic: 'mails', sent: 2, skipped: 0 }]
  expect([await json('group redrive mailer --dry'), await sentAgain()]).toEqual([two, []])
  expect([await json('group redrive mailer'), await json('group redrive mailer')]).toEqual([two, []])
  const headers = { language: 'en', 'loggerhead.redrive.group': 'mailer' }
  expect((await broker.records('mails')).at(-1)).toMatchObject({ key: 'k', headers })
  await reject(1)
  await json('group redrive mailer')
  expect(await sentAgain()).toEqual(['a', 'b', 'c'])
})

test('redrives that run at the same time send each dead letter once', async () => {
  const { broker, json, reject, sentAgain } = await start()
  await reject(3)
  using _slow = broker.faults.delay('Produce', 1_500)
  const results = await Promise.all([1, 2, 3].map(() => json('group redrive mailer')))
  expect([results.flat(), await sentAgain()]).toEqual([
    [{ topic: 'mails', sent: 3, skipped: 0 }],
    ['a', 'b', 'c'],
  ])
})

test('a redrive that has lost its lock stops, and leaves the bookmark alone', async () => {
  const { broker, cli, json, reject } = await start()
  await reject(2)
  const slow = broker.faults.delay('Produce', 2_000, { times: 1 })
  const frozen = cli('group redrive mailer')
  await expect.poll(() => slow.hits).toBe(1)
  const { members } = (await broker.group('mailer.redrive.lock'))!
  await broker.expireMember('mailer.redrive.lock', members[0]!.id)
  expect(await frozen).toMatchObject({ code: 1, notes: [expect.stringContaining('has expired')] })
  expect(await json('group describe mailer.redrive')).toMatchObject([{ totalLag: 2 }])
})

test('a redrive that has lost its lock before its first record does not move the bookmark back', async () => {
  const { broker, cli, json, reject, sentAgain } = await start()
  await reject(2)
  // By then it has read the bookmark.
  const slow = broker.faults.delay('ListOffsets', 2_000, { times: 1 })
  const frozen = cli('group redrive mailer')
  await expect.poll(() => slow.hits).toBe(1)
  const { members } = (await broker.group('mailer.redrive.lock'))!
  await broker.expireMember('mailer.redrive.lock', members[0]!.id)
  await json('group redrive mailer')
  expect(await frozen).toMatchObject({ code: 1, notes: [expect.stringContaining('has expired')] })
  expect([await json('group redrive mailer'), await sentAgain()]).toEqual([[], ['a', 'b']])
})

test('redrive takes the copy of a record that is gone', async () => {
  const { broker, lines, reject } = await start('errors.deadletterqueue.copy.record.enable=true')
  await reject(1)
  await lines('topic trim mails -o end')
  await lines('group redrive mailer')
  expect((await broker.records('mails')).map(({ value, headers }) => [value, headers])).toEqual([
    ['a', { language: 'en', 'loggerhead.redrive.group': 'mailer' }],
  ])
})

test('redrive skips lost records, forged letters, double letters and those of other groups', async () => {
  const { broker, cli, lines, reject, sentAgain } = await start(
    'errors.deadletterqueue.copy.record.enable=false',
  )
  await reject(2)
  await lines('topic trim mails -o 1')
  const [, second] = await broker.records('dlq.mails')
  await broker.produce('dlq.mails', [
    { value: null, headers: second!.headers as Record<string, string> },
    letterOf('other', 'mails', 2, 'copy'),
    letterOf('mailer', 'retries', 0, 'copy'),
  ])
  expect(await cli('group redrive mailer')).toMatchObject({
    code: 1,
    notes: [
      'skipped mails-0@0: the record is no longer in its topic, and the dead letter contains no copy',
      'skipped retries-0@0: mailer does not consume this topic',
    ],
  })
  expect([await sentAgain(), await broker.records('retries')]).toEqual([['b'], []])
})

test.each([
  [
    false,
    ['unrelated', 'x', 'x'],
    ['skipped mails-0@0: its topic was deleted and created again, and the dead letter contains no copy'],
  ],
  [true, ['unrelated', 'x', 'a', 'x'], []],
])(
  'redrive sends no record of a recreated topic for an old letter (copies: %s)',
  async (copies, values, notes) => {
    const { broker, cli, lines, reject } = await start(`errors.deadletterqueue.copy.record.enable=${copies}`)
    await reject(1)
    await broker.deleteTopic('mails')
    await broker.createTopic('mails')
    await broker.produce('mails', [{ value: 'unrelated' }, { value: 'x' }])
    await lines('consume mails --share mailer -n 1')
    await reject(1)
    expect(await cli('group redrive mailer')).toMatchObject({ code: notes.length, notes })
    expect((await broker.records('mails')).map(({ value }) => value)).toEqual(values)
  },
)

test('redrive keeps the copy for a recreated topic until the group consumes that again', async () => {
  const { broker, cli, lines, reject } = await start('errors.deadletterqueue.copy.record.enable=true')
  await reject(1)
  await broker.deleteTopic('mails')
  await broker.createTopic('mails')
  const notes = [expect.stringContaining('mailer does not consume mails now')]
  expect(await cli('group redrive mailer')).toMatchObject({ code: 1, notes })
  await lines('group seek mailer --share --topics mails --to start')
  await lines('group redrive mailer')
  expect(await broker.records('mails')).toMatchObject([{ value: 'a' }])
})

test('redrive sends the copies of different records that have had the same offset', async () => {
  const { broker, lines, sentAgain } = await start()
  await lines('consume mails --share mailer -n 1')
  await broker.produce(
    'dlq.mails',
    ['x', 'y', 'x'].map(copy => letterOf('mailer', 'mails', 0, copy)),
  )
  await lines('group redrive mailer')
  expect(await sentAgain()).toEqual(['x', 'y'])
})

test('redrive stops at a letter with neither a copy nor a topic id, until the user chooses', async () => {
  const { broker, cli, lines, sentAgain } = await start()
  await lines('consume mails --share mailer -n 1')
  await broker.produce('dlq.mails', [letterOf('mailer', 'mails', 0)])
  const notes = [expect.stringContaining('mails-0@0 contains neither a copy nor the id of its topic')]
  expect([await cli('group redrive mailer'), await sentAgain()]).toMatchObject([{ code: 1, notes }, []])
  await lines('group redrive mailer --unverified send')
  await broker.produce('dlq.mails', [letterOf('mailer', 'mails', 1)])
  expect((await cli('group redrive mailer --unverified skip')).code).toBe(1)
  await lines('group redrive mailer')
  expect(await sentAgain()).toEqual(['a'])
})

test('a new dead-letter topic keeps its letters, unless it was given a retention', async () => {
  const { broker, lines } = await start()
  await lines('topic create dlq.brief -c errors.deadletterqueue.group.enable=true -c retention.ms=1000')
  const lengths: number[] = []
  for (const topic of ['dlq.mails', 'dlq.brief']) {
    await broker.produce(topic, [{ value: 'letter', timestamp: Date.now() - 8 * 86_400_000 }])
    await broker.applyRetention(topic)
    lengths.push((await broker.records(topic)).length)
  }
  expect(lengths).toEqual([1, 0])
})

test('redrive sends no record of an open or aborted transaction', async () => {
  const { broker, cli, reject } = await start('share.isolation.level=read_uncommitted')
  const client = new KafkaClient({
    bootstrap: [{ host: '127.0.0.1', port: broker.port }],
    world: nodeWorld(),
  })
  onTestFinished(() => client.close())
  const times = { transactionTimeoutMs: 60_000, requestTimeoutMs: 10_000 }
  const producer = new TransactionalClient(client, { transactionalId: 'billing', protocol: 'new', ...times })
  await producer.start()
  await cli('consume mails --share mailer -n 3')
  await producer.send({ topic: 'mails', partition: 0 }, [Buffer.from('aborted')])
  await reject(1)
  const notes = [expect.stringContaining('mails-0@3, because an open transaction holds it back')]
  expect(await cli('group redrive mailer')).toMatchObject({ code: 1, notes })
  await producer.end(false)
  await producer.send({ topic: 'mails', partition: 0 }, [Buffer.from('committed')])
  await producer.end(true)
  await reject(1)
  const values = async () => (await broker.records('mails', { from: 3 })).map(({ value }) => value)
  expect(await values()).toEqual(['committed'])
  expect((await cli('group redrive mailer')).notes).toEqual([
    'skipped mails-0@3: its transaction was aborted',
  ])
  expect(await values()).toEqual(['committed', 'committed'])
})

test('redrive compresses a large record, and skips one that is still too large', async () => {
  const { broker, cli, lines, reject } = await start()
  const noise = Buffer.from(new SeededRandom(1).bytes(100_000))
  await broker.produce('mails', [{ value: 'x'.repeat(100_000) }, { value: noise }, { value: 'last' }])
  await reject(6)
  await lines('config set topic retries max.message.bytes=50000')
  expect(await cli('group redrive mailer --to retries')).toMatchObject({
    code: 1,
    notes: ['skipped mails-0@4: it is larger than max.message.bytes of retries'],
  })
  await lines('group redrive mailer --to retries')
  expect(await broker.records('retries')).toHaveLength(5)
})

test('redrive loses no letter if it fails before the records are stored', async () => {
  const { broker, cli, lines, reject, sentAgain } = await start()
  await reject(2)
  broker.faults.error('Produce', 'POLICY_VIOLATION', { times: 1 })
  expect((await cli('group redrive mailer')).code).toBe(1)
  await lines('group redrive mailer')
  expect(await sentAgain()).toEqual(['a', 'b'])
})

test('redrive spares other groups of the topic, unless it is forced', async () => {
  const { broker, cli, lines, reject, sentAgain } = await start()
  await reject(1)
  await lines('group seek billing --to end --topics mails')
  const { code, notes } = await cli('group redrive mailer')
  expect([code, notes.join()]).toEqual([
    1,
    expect.stringContaining('would receive the records again (billing)'),
  ])
  await lines('group redrive mailer --to retries')
  expect([await broker.records('retries'), await sentAgain()]).toMatchObject([[{ value: 'a' }], []])
  await lines('group seek mailer.redrive --to start')
  await lines('group redrive mailer --force')
  expect(await sentAgain()).toEqual(['a'])
  expect((await cli('group redrive billing')).notes.join()).toContain('only share groups have dead letters')
})
