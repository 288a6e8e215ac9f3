/**
 * @module-tag system
 */

import { describe, expect, test, vi } from 'vitest'
import { type Caller, ConsoleFixture } from '../../../../test/support/fixtures/console-fixture.ts'
import { aclOf } from '../../../../test/support/fixtures/console-users.ts'
import { TIERING, TierFixture } from '../../../../test/support/fixtures/tier-fixture.ts'
import {
  createTransactionTopics,
  PLACE,
  startProducer,
} from '../../../../test/support/fixtures/transaction-steps.ts'
import { readWhole } from '../../../base/disk.ts'
import { deleteAcls } from '../../../client/admin/acls.ts'
import { alterQuotas } from '../../../client/admin/quotas.ts'
import { commitOffsets } from '../../../client/group-offsets.ts'
import { type OutgoingRecord, Producer } from '../../../client/producer.ts'
import { loadCel } from '../../../client/records/record-scan.ts'
import { trimPartitions } from '../../../client/topics.ts'
import type { Partition } from '../../../cluster/partitions/partition.ts'
import { KafkaError } from '../../../protocol/errors.ts'

await loadCel()

type Search = Parameters<typeof Caller.prototype.stream<'POST /records/search'>>[1]

const numbers = (count: number, first = 0) =>
  Array.from({ length: count }, (_, index) => String(first + index))
const text = (text: string) => ({ as: 'text', text }) as const

async function search(caller: Caller, input: Search) {
  const events = await Array.fromAsync(caller.stream('POST /records/search', input))
  const records = events.flatMap(({ record }) => record ?? [])
  return { records, values: records.map(({ value }) => value?.text), ...events.at(-1)!.progress! }
}

/** Returns the values of all pages. */
async function readAll(caller: Caller, input: Search, cursor: number[] = []): Promise<unknown[]> {
  const page = await search(caller, { ...input, cursor })
  return page.remaining === 0 ? page.values : [...page.values, ...(await readAll(caller, input, page.cursor))]
}

async function produce(
  { cluster: { client } }: ConsoleFixture,
  topic: string,
  records: Partial<OutgoingRecord>[],
  batchBytes = 500,
) {
  await client.requireTopic(topic)
  const producer = new Producer(client, { batchBytes })
  const usual = { key: null, value: null, headers: [], partition: 0, timestamp: client.clock.wall() }
  for (const record of records) await producer.send(topic, { ...usual, ...record })
  await producer.flush()
}

describe('a search', () => {
  test('merges the partitions by time, and its pages neither repeat nor miss a record', () =>
    ConsoleFixture.play(async fixture => {
      await fixture.createTopic('t', 4)
      const now = fixture.cluster.client.clock.wall()
      const all = numbers(120)
      // Partition 0 has most records, and partition 3 has none.
      const partitionOf = (n: number) => (n % 17 === 0 ? 2 : n < 40 && n % 3 === 0 ? 1 : 0)
      await produce(
        fixture,
        't',
        all.map((value, n) => ({ value: Buffer.from(value), timestamp: now + n, partition: partitionOf(n) })),
      )
      expect(await readAll(fixture, { topic: 't', limit: 25 })).toEqual(all.toReversed())
      expect(await readAll(fixture, { topic: 't', limit: 25, from: 'oldest' })).toEqual(all)
      const sevens = all.filter(value => value.includes('7'))
      expect(await readAll(fixture, { topic: 't', limit: 4, text: '7' })).toEqual(sevens.toReversed())
      expect(await readAll(fixture, { topic: 't', from: 'time', at: now + 101 })).toEqual(numbers(19, 101))
      expect(await readAll(fixture, { topic: 't', from: 'time', at: now + 500 })).toEqual([])
      expect(await readAll(fixture, { topic: 't', partition: 2, from: 'offset', at: 6 })).toEqual([
        '102',
        '119',
      ])
      expect(await readAll(fixture, { topic: 't', filter: 'int(value) % 50 == 0' })).toEqual([
        '100',
        '50',
        '0',
      ])
      const { cursor } = await search(fixture, { topic: 't', partition: 2, limit: 2 })
      await trimPartitions(fixture.cluster.client, [{ topic: 't', partition: 2, offset: 4 }])
      expect(await readAll(fixture, { topic: 't', partition: 2 }, cursor)).toEqual(['85', '68'])
      await expect(search(fixture, { topic: 't', partition: 4 })).rejects.toMatchObject({ status: 404 })
      await expect(search(fixture, { topic: 't', partition: 3, filter: '1 +' })).rejects.toMatchObject({
        status: 400,
      })
    }))

  test('reads large batches of several partitions, and only the end of a long one', () =>
    ConsoleFixture.play(async fixture => {
      await fixture.createTopic('t', 2)
      const now = fixture.cluster.client.clock.wall()
      const large = (n: number) => ({
        key: Buffer.from(`${n}`),
        value: Buffer.alloc(70_000, 'x'),
        timestamp: now + n,
        partition: n % 2,
      })
      await produce(fixture, 't', numbers(180).map(Number).map(large))
      const { records, bytes } = await search(fixture, { topic: 't', limit: 3 })
      expect(records.map(({ key, value }) => [key!.text, value!.isCut])).toEqual(
        ['179', '178', '177'].map(key => [key, true]),
      )
      expect(bytes).toBeLessThan(500_000)
      // This search is long enough to fetch while it scans.
      const found = await search(fixture, { topic: 't', filter: 'int(key) % 30 == 1' })
      expect(found.records.map(({ key }) => key!.text)).toEqual(['151', '121', '91', '61', '31', '1'])
      expect(found).toMatchObject({ scanned: 180, remaining: 0 })
      const { body } = await fixture.fetch('GET /record/bytes', {
        topic: 't',
        partition: 1,
        offset: 0,
        part: 'value',
      })
      expect(body.equals(large(1).value)).toBe(true)
    }))

  test('hides or marks aborted records, passes gaps, and decodes the topics of coordinators', () =>
    ConsoleFixture.play(async fixture => {
      await createTransactionTopics(fixture.cluster, { coordinator: [1], records: [1] })
      const producer = await startProducer(fixture.cluster, 'new')
      const send = (values: string[]) =>
        producer.send(
          PLACE,
          values.map(value => Buffer.from(value)),
        )
      await fixture.produce('t', ['first'])
      for (const value of numbers(4)) {
        await send([value, value])
        await producer.end(value === '1')
      }
      await send(['open'])
      expect(await search(fixture, { topic: 't', limit: 2 })).toMatchObject({
        values: ['1', '1'],
        heldBack: 1,
      })
      expect(await readAll(fixture, { topic: 't', from: 'oldest' })).toEqual(['first', '1', '1'])
      const { records } = await search(fixture, { topic: 't', showsAborted: true, limit: 5 })
      expect(records.map(({ isAborted }) => isAborted)).toEqual([true, true, true, true, false])
      const { body } = await fixture.fetch('POST /records/export', { topic: 't' })
      expect(
        String(body)
          .trim()
          .split('\n')
          .map(line => JSON.parse(line).offset),
      ).toEqual([0, 4, 5])
      await expect(fixture.call('GET /record', { ...PLACE, offset: 3 })).rejects.toMatchObject({
        error: 'RECORD_NOT_FOUND',
      })
      await commitOffsets(fixture.cluster.client, 'billing', [{ ...PLACE, offset: 7 }])
      const filter = 'key.type == "offsetCommit" && value.offset == 7'
      const [commit] = (
        await search(fixture, { topic: '__consumer_offsets', text: '"group":"billing"', filter })
      ).records
      expect(commit).toMatchObject({
        key: { format: 'json' },
        value: { text: expect.stringContaining('"offset":7') },
      })
    }))

  const playTiered = (latencyMs: number, story: (fixture: ConsoleFixture) => Promise<void>) =>
    ConsoleFixture.play(
      async fixture => {
        const tier = new TierFixture(fixture.cluster)
        await tier.createTopic('t')
        await tier.upload('t', 'a', 'b')
        tier.bucket.latencyMs = latencyMs
        await story(fixture)
      },
      { settings: TIERING },
    )

  test.each(['oldest', 'newest'] as const)('waits for a slow bucket (%s first)', from =>
    playTiered(700, async fixture => {
      expect((await readAll(fixture, { topic: 't', from })).sort()).toEqual(['a', 'b'])
    }),
  )

  test('waits as long for a time in a bucket as for its records', () =>
    playTiered(2_000, async fixture => {
      const found = await search(fixture, { topic: 't', from: 'time', at: 1 })
      expect(found).toMatchObject({ cursor: [2], unavailable: [] })
    }))

  test('exports all records of a slow bucket', () =>
    playTiered(700, async fixture => {
      const { body } = await fixture.fetch('POST /records/export', { topic: 't' })
      expect(String(body).trim().split('\n')).toHaveLength(2)
    }))

  test('names the partition whose bucket does not answer, and keeps its place there', () =>
    playTiered(600_000, async fixture => {
      const found = await search(fixture, { topic: 't', from: 'oldest' })
      expect(found).toMatchObject({ cursor: [0], unavailable: [{ partitions: [0] }] })
    }))

  test('fails if its broker stops', () =>
    playTiered(600_000, async fixture => {
      const searching = search(fixture, { topic: 't', from: 'oldest' }).catch(error => error)
      await fixture.cluster.pause(100)
      await fixture.cluster.brokers.get(1)!.close()
      expect(await searching).toBeInstanceOf(Error)
    }))

  test('names the partition of a frozen broker, and shows the others', () =>
    ConsoleFixture.play(
      async fixture => {
        await fixture.cluster.createTopic('t', [[1], [3]])
        await fixture.cluster.pause(200)
        await fixture.produce('t', ['a'])
        fixture.cluster.hosts.get(3)!.clock.pause()
        expect(await search(fixture, { topic: 't' })).toMatchObject({
          values: ['a'],
          unavailable: [{ partitions: [1] }],
        })
        expect((await fixture.fetch('POST /records/export', { topic: 't' })).status).toBe(503)
        fixture.cluster.hosts.get(3)!.clock.resume()
      },
      { brokers: 3 },
    ))
})

describe('if a partition ends before the offset that it has reported', () => {
  const play = (story: (fixture: ConsoleFixture, partition: Partition) => Promise<void>) =>
    ConsoleFixture.play(async fixture => {
      await fixture.createTopic('t')
      await fixture.produce('t', ['a'])
      await story(fixture, fixture.cluster.partitionOn(1))
    })

  test('a search waits for the last stable offset', () =>
    play(async (fixture, partition) => {
      const offsetAt = partition.offsetAt.bind(partition)
      vi.spyOn(partition, 'offsetAt').mockImplementation(timestamp => offsetAt(timestamp, 0))
      const behind = vi.spyOn(partition, 'lastStableOffset', 'get').mockReturnValue(0)
      const searching = search(fixture, { topic: 't' })
      await fixture.cluster.pause(500)
      behind.mockRestore()
      expect((await searching).values).toEqual(['a'])
    }))

  test('a search names the partition whose log has become shorter', () =>
    play(async (fixture, partition) => {
      vi.spyOn(partition, 'tryRead').mockImplementation(() => {
        throw new KafkaError('OFFSET_OUT_OF_RANGE')
      })
      const found = await search(fixture, { topic: 't', from: 'oldest' })
      expect(found).toMatchObject({ cursor: [0], unavailable: [{ partitions: [0] }] })
    }))
})

test.each([0, 9])('a record at offset %i of an empty topic is not waited for', offset =>
  ConsoleFixture.play(async fixture => {
    await fixture.createTopic('t')
    const reading = fixture.call('GET /record', { ...PLACE, offset })
    await expect(reading).rejects.toMatchObject({ error: 'RECORD_NOT_FOUND' })
  }),
)

describe('a long search on a follower', () => {
  const NEEDLES = { topic: 't', text: 'needle' }
  const hay = (batches: number) =>
    Array.from({ length: batches }, () => ({ value: Buffer.alloc(20_000, 'x') }))

  /** Broker 2 leads the topic, which has a needle after each run of `batches`. */
  const play = (
    batches: number,
    story: (fixture: ConsoleFixture, fetchedBytes: () => number) => Promise<void>,
  ) =>
    ConsoleFixture.play(
      async fixture => {
        await createTransactionTopics(fixture.cluster, { coordinator: [1], records: [2, 1, 3] })
        for (const needle of ['needle 1', 'needle 2'])
          await produce(fixture, 't', [...hay(batches), { value: Buffer.from(needle) }])
        await fixture.cluster.pause(2_000)
        await story(fixture, () => partitionOn(fixture, 2).traffic.bytesOut)
      },
      { brokers: 3, users: { ann: ['READ TOPIC t'] } },
    )
  const partitionOn = ({ cluster }: ConsoleFixture, nodeId: number) => cluster.partitionOn(nodeId)

  test.each([150, 450])('fetches only around its hits, if %i batches are between them', batches =>
    play(batches, async (fixture, fetchedBytes) => {
      const found = await search(fixture, { ...NEEDLES, from: 'oldest' })
      expect(found).toMatchObject({ values: ['needle 1', 'needle 2'], scanned: 2 * batches + 2 })
      expect(found.bytes / (2 * batches * 20_000)).toBeCloseTo(1, 1)
      expect(fetchedBytes()).toBeLessThan(2.5e6)
      expect(await readAll(fixture, { ...NEEDLES, limit: 1 })).toEqual(['needle 2', 'needle 1'])
      expect(fetchedBytes()).toBeLessThan(5e6)
    }),
  )

  test('hides aborted and open records that the replica contains', () =>
    play(50, async fixture => {
      const producer = await startProducer(fixture.cluster, 'new')
      await producer.send(PLACE, [Buffer.from('aborted needle')])
      await producer.end(false)
      await produce(fixture, 't', hay(50))
      await producer.send(PLACE, [Buffer.from('open needle')])
      await fixture.cluster.pause(2_000)
      expect(await readAll(fixture, NEEDLES)).toEqual(['needle 2', 'needle 1'])
      expect(await readAll(fixture, { ...NEEDLES, showsAborted: true })).toContain('aborted needle')
    }))

  test('finds a record that is damaged in its own replica', () =>
    play(50, async fixture => {
      const { disk } = fixture.cluster.hosts.get(1)!
      const { log } = partitionOn(fixture, 1)
      await log.writeOut()
      disk.flip(log.active!.path, (await readWhole(disk, log.active!.path)).indexOf('needle'))
      const found = await search(fixture, { ...NEEDLES, from: 'oldest' })
      expect(found).toMatchObject({ values: ['needle 1', 'needle 2'], failures: { count: 0 } })
    }))

  test('ends when its user loses the right to read', () =>
    play(150, async fixture => {
      const wait = async () => {
        await deleteAcls(fixture.cluster.client, [aclOf('ann', 'READ TOPIC t')])
        await fixture.cluster.pause(500)
      }
      fixture.cluster.hosts
        .get(1)!
        .disk.fail({ on: 'read', path: partitionOn(fixture, 1).log.active!.path, wait })
      const searching = search(fixture.as('ann'), { topic: 't', text: 'nowhere', from: 'oldest' })
      await expect(searching).rejects.toMatchObject({ status: 403 })
    }))

  test.each(['consumer_byte_rate', 'request_percentage'])('fetches all for a user with a %s', quota =>
    play(150, async (fixture, fetchedBytes) => {
      await alterQuotas(fixture.cluster.client, [{ type: 'user', name: 'ann' }], new Map([[quota, 1e9]]))
      await fixture.cluster.pause(1_000)
      expect(await readAll(fixture.as('ann'), NEEDLES)).toHaveLength(2)
      expect(fetchedBytes()).toBeGreaterThan(6e6)
    }),
  )
})

test('a tail sends what is new, and skips ahead if that is too much', () =>
  ConsoleFixture.play(async fixture => {
    await fixture.createTopic('t')
    await fixture.produce('t', ['old'])
    const tail = fixture.stream('GET /records/tail', { topic: 't' })
    const next = async () => {
      const values: string[] = []
      for (;;) {
        const { record, progress } = (await tail.next()).value!
        if (progress) return { values, skipped: progress.remaining }
        values.push(record.value!.text)
      }
    }
    expect(await next()).toEqual({ values: [], skipped: 0 })
    await fixture.produce('t', ['a', 'b'])
    expect(await next()).toEqual({ values: ['a', 'b'], skipped: 0 })
    await fixture.produce('t', numbers(1_000))
    expect(await next()).toEqual({ values: numbers(100, 900), skipped: 900 })
    expect(await next()).toEqual({ values: [], skipped: 0 })
    await tail.return()
  }))

test('a tail ends when its topic is created again, because its offsets mean nothing there', () =>
  ConsoleFixture.play(async fixture => {
    await fixture.createTopic('t')
    await fixture.produce('t', numbers(5))
    const tail = fixture.stream('GET /records/tail', { topic: 't' })
    await tail.next()
    await fixture.call('DELETE /topic', { name: 't' })
    await fixture.createTopic('t')
    await expect(tail.next()).rejects.toMatchObject({ error: 'UNKNOWN_TOPIC_ID' })
  }))

test('a broker has at most 32 tails, however many of them a tab asks for', () =>
  ConsoleFixture.play(async fixture => {
    await fixture.createTopic('t')
    const watches = Array(16).fill({ route: 'GET /records/tail', input: { topic: 't' } })
    const tabs = [
      await fixture.open('POST /live', { watches }),
      await fixture.open('POST /live', { watches }),
    ]
    await fixture.cluster.pause(100)
    const open = () => fixture.stream('GET /records/tail', { topic: 't' }).next()
    await expect(open()).rejects.toMatchObject({ status: 429 })
    for (const tab of tabs) tab.cancel()
    await fixture.cluster.pause(100)
    expect((await open()).value).toHaveProperty('progress')
  }))

test('a search reads large records only as fast as its caller takes them', () =>
  ConsoleFixture.play(async fixture => {
    await fixture.createTopic('t')
    const values = numbers(60).map(n => n.padEnd(60_000, '.'))
    await fixture.produce('t', values)
    expect((await search(fixture, { topic: 't', limit: 60 })).values).toEqual(values.toReversed())
    const unread = await fixture.open('POST /records/search', { topic: 't', limit: 60 })
    await fixture.cluster.pause(500)
    await fixture.call('DELETE /topic/records', { name: 't' })
    const lines = String((await unread.whole()).body).split('\n')
    expect(lines.length).toBeLessThan(50)
  }))

test('readers that wait for a frozen broker do not hold up the others', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.cluster.createTopic('t', [[1], [3]])
      await fixture.cluster.pause(200)
      await fixture.produce('t', ['a'])
      const { clock } = fixture.cluster.client
      fixture.cluster.hosts.get(3)!.clock.pause()
      const read = (partition: number) => fixture.fetch('GET /record', { topic: 't', partition, offset: 0 })
      const stuck = [read(1), read(1)]
      await fixture.cluster.pause(100)
      const beganMs = clock.mono()
      expect((await read(0)).status).toBe(200)
      expect(clock.mono() - beganMs).toBeLessThan(1_000)
      fixture.cluster.hosts.get(3)!.clock.resume()
      await Promise.all(stuck)
    },
    { brokers: 3 },
  ))

test('records with a schema are sent, searched, edited and imported as JSON', () =>
  ConsoleFixture.play(
    async fixture => {
      await fixture.createTopic('t')
      const schema =
        'syntax = "proto3"; message Other { bool b = 1; } message Order { int64 id = 1; string item = 2; }'
      const registered = await fixture.cluster
        .portOf(1, 8081)
        .fetch('POST /subjects/t-value/versions', JSON.stringify({ schemaType: 'PROTOBUF', schema }), {
          'content-type': 'application/json',
        })
      expect(registered.status).toBe(200)
      const order = (item: string) => `{"id":"9223372036854775807","item":"${item}"}`
      const original = await fixture.call('POST /records', {
        topic: 't',
        value: { as: 'schema', text: order('tea'), message: 'Order' },
      })
      await fixture.call('POST /records', {
        topic: 't',
        original,
        value: { as: 'schema', text: order('milk') },
      })
      await fixture.call('POST /records/import', {
        topic: 't',
        lines: '{"value":{"b":true},"valueSchema":1}',
      })
      await fixture.produce('t', [Buffer.of(0, 0, 0, 0, 9, 1)])
      const { records, values } = await search(fixture, { topic: 't', from: 'oldest' })
      expect(values).toEqual([order('tea'), order('milk'), '{"b":true}', '000000000901'])
      expect(records[0]!.value!.schema).toEqual({ type: 'PROTOBUF', id: 1 })
      expect(records[3]!.value!.problem).toBe('the value has the schema 9, which is not registered')
      expect((await search(fixture, { topic: 't', text: '"item":"m' })).values).toEqual([order('milk')])
      const { record } = await fixture.call('GET /record', { ...original, offset: 2, valueFormat: 'hex' })
      expect(record.value!.text).toBe('0000000001000801')
      const unfit = fixture.call('POST /records', {
        topic: 't',
        original,
        value: { as: 'schema', text: '{"no":1}' },
      })
      await expect(unfit).rejects.toMatchObject({
        status: 400,
        message: expect.stringContaining('does not match schema 1'),
      })
    },
    { settings: { 'loggerhead.schemas.listeners': 'http://broker-1:8081' } },
  ))

test('a copy stays in the partition of its original, unless it gets another key or topic', () =>
  ConsoleFixture.play(async fixture => {
    for (const topic of ['t', 'other']) await fixture.createTopic(topic, 7)
    // librdkafka sends this key to partition 6, and Java's producer to partition 4.
    const key = text('order-1')
    const original = await fixture.call('POST /records', { topic: 't', partition: 6, key })
    const copy = async (changes: object) =>
      (await fixture.call('POST /records', { topic: 't', original, ...changes })).partition
    expect(await copy({ value: text('edited') })).toBe(6)
    expect([await copy({ key }), await copy({ topic: 'other' }), await copy({ partition: 1 })]).toEqual([
      4, 4, 1,
    ])
  }))

test('an import fits a topic for small batches, and says that a refused one may have left records', () =>
  ConsoleFixture.play(async fixture => {
    await fixture.call('POST /topics', {
      name: 't',
      configs: [{ name: 'max.message.bytes', value: '20000' }],
    })
    const line = (length: number) => `{"value":"${'x'.repeat(length)}"}\n`
    const send = (lines: string) => fixture.call('POST /records/import', { topic: 't', lines, firstLine: 7 })
    expect(await send(line(1_000).repeat(30))).toEqual({ count: 30 })
    await expect(send(line(1) + line(30_000))).rejects.toMatchObject({
      status: 413,
      error: 'MESSAGE_TOO_LARGE',
      message: expect.stringContaining('from line 7 onwards may have been imported'),
    })
    expect((await search(fixture, { topic: 't', limit: 1 })).values).toEqual(['x'])
  }))

test('a dead letter without a copy is sent back only if it has the present id of its topic', () =>
  ConsoleFixture.play(async fixture => {
    for (const topic of ['orders', 'letters']) await fixture.createTopic(topic)
    await fixture.produce('orders', ['unrelated'])
    const place = { topic: 'orders', partition: '0', offset: '0' }
    const { topicId } = fixture.cluster.partitionOn(1, 'orders')
    const letters = [{ ...place, 'topic.id': 'A'.repeat(22) }, place, { 'topic.id': topicId, ...place }]
    await produce(
      fixture,
      'letters',
      letters.map(facts => ({
        value: null,
        headers: Object.entries(facts).map(([name, value]) => ({ key: `__dlq.errors.${name}`, value })),
      })),
    )
    const places = letters.map((_, offset) => ({ partition: 0, offset }))
    const unverified = { reason: expect.stringContaining('neither a copy nor the id of its topic') }
    expect(
      await fixture.call('POST /records/send-back', { topic: 'letters', letters: places }),
    ).toMatchObject({
      sent: 0,
      unsent: [{ reason: expect.stringContaining('was deleted and created again') }, unverified, unverified],
    })
  }))

test('a record of an aborted or open transaction is not sent back', () =>
  ConsoleFixture.play(async fixture => {
    await createTransactionTopics(fixture.cluster, { coordinator: [1], records: [1] })
    await fixture.createTopic('letters')
    const producer = await startProducer(fixture.cluster, 'new')
    for (const commits of [false, true, undefined]) {
      await producer.send(PLACE, [Buffer.from('job')])
      if (commits !== undefined) await producer.end(commits)
    }
    const place = { ...PLACE, 'topic.id': fixture.cluster.partitionOn(1, 't').topicId }
    const headersOf = (offset: number) =>
      Object.entries({ ...place, offset }).map(([name, fact]) => ({
        key: `__dlq.errors.${name}`,
        value: String(fact),
      }))
    await produce(
      fixture,
      'letters',
      [0, 2, 4].map(offset => ({ value: null, headers: headersOf(offset) })),
    )
    const letters = [0, 1, 2].map(offset => ({ partition: 0, offset }))
    expect(await fixture.call('POST /records/send-back', { topic: 'letters', letters })).toMatchObject({
      sent: 1,
      unsent: [
        { offset: 0, reason: 'its transaction was aborted' },
        { offset: 2, reason: expect.stringContaining('an open transaction') },
      ],
    })
  }))

test('a user reads, copies and sends back only what Kafka allows', () =>
  ConsoleFixture.play(
    async fixture => {
      for (const topic of ['orders', 'secret', 'letters']) await fixture.createTopic(topic, 2)
      const [ann, refused] = [fixture.as('ann'), { status: 403 }]
      const secret = await fixture.call('POST /records', { topic: 'secret', value: text('x') })
      await expect(search(ann, { topic: 'secret' })).rejects.toMatchObject(refused)
      await expect(ann.call('GET /record', secret)).rejects.toMatchObject(refused)
      await expect(ann.call('POST /records', { topic: 'orders', original: secret })).rejects.toMatchObject(
        refused,
      )
      await expect(ann.call('POST /records/import', { topic: 'letters', lines: '' })).rejects.toMatchObject(
        refused,
      )
      const headers = [{ key: text('own'), value: { as: 'hex', text: 'ff 00' } as const }]
      await ann.call('POST /records', {
        topic: 'orders',
        partition: 1,
        key: text('k'),
        value: text('kafka'),
        headers,
      })
      const letter = (value: string | null, headers: Record<string, string | Buffer>) => ({
        value: value === null ? null : Buffer.from(value),
        headers: Object.entries(headers).map(([key, value]) => ({ key, value })),
      })
      await produce(fixture, 'letters', [
        letter(null, {
          '__dlq.errors.topic': 'orders',
          '__dlq.errors.partition': '1',
          '__dlq.errors.offset': '0',
          '__dlq.errors.topic.id': fixture.cluster.partitionOn(1, 'orders').topicId,
        }),
        letter('hostile', { '__connect.errors.topic': 'secret' }),
        letter('connect', {
          '__connect.errors.topic': 'orders',
          '__connect.errors.partition': '1',
          own: 'c',
        }),
        letter('spring', {
          'kafka_dlt-original-topic': 'orders',
          'kafka_dlt-original-partition': Buffer.of(0, 0, 0, 1),
        }),
        letter('plain', {}),
      ])
      const letters = numbers(6).map(offset => ({ partition: 0, offset: Number(offset) }))
      expect(await ann.call('POST /records/send-back', { topic: 'letters', letters })).toMatchObject({
        sent: 3,
        unsent: [
          { offset: 1, reason: expect.stringContaining('secret') },
          { offset: 4, reason: 'no header specifies a topic' },
          { offset: 5, reason: 'the dead letter is no longer in its topic' },
        ],
      })
      expect(
        (await search(ann, { topic: 'orders', partition: 1, from: 'offset', at: 1 })).records,
      ).toMatchObject([
        { key: { text: 'k' }, value: { text: 'kafka' }, headers: [{ value: { text: 'ff00' } }] },
        { value: { text: 'connect' }, headers: [{ key: { text: 'own' } }] },
        { value: { text: 'spring' }, headers: [] },
      ])
      expect((await search(fixture, { topic: 'secret' })).values).toEqual(['x'])
      expect(
        await fixture.as('bob').call('POST /records/send-back', { topic: 'letters', letters: [letters[0]!] }),
      ).toMatchObject({ unsent: [{ reason: 'the user bob needs the permission WRITE on the topic orders' }] })
    },
    {
      users: {
        bob: ['READ TOPIC letters', 'READ TOPIC orders'],
        ann: [
          'READ TOPIC letters',
          'READ TOPIC orders',
          'WRITE TOPIC orders',
          'DESCRIBE TOPIC secret',
          'READ GROUP letters.redrive.lock',
        ],
      },
    },
  ))
