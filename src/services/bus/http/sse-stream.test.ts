/**
 * @module-tag system
 */
import { UnsecuredJWT } from 'jose'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { hitsOf } from '../../../../test/support/checkers/limit-hits.ts'
import { openStream } from '../../../../test/support/clients/event-stream.ts'
import { BusClient, BusFixture } from '../../../../test/support/fixtures/bus-fixture.ts'
import { aclOf } from '../../../../test/support/fixtures/console-users.ts'
import {
  createTransactionTopics,
  PLACE,
  startProducer,
} from '../../../../test/support/fixtures/transaction-steps.ts'
import { deleteAcls } from '../../../client/admin/acls.ts'
import { alterQuotas } from '../../../client/admin/quotas.ts'
import { deleteUser } from '../../../client/admin/users.ts'
import { Producer } from '../../../client/producer.ts'
import { loadCel } from '../../../client/records/record-scan.ts'
import { deleteTopics, growTopics, trimPartitions } from '../../../client/topics.ts'
import { ScramMechanism } from '../../../security/credentials.ts'
import { formatEventId, parseEventId } from '../events/stream-position.ts'

await loadCel()

const filtered = (filter: unknown) => `t/stream?filter=${encodeURIComponent(JSON.stringify(filter))}`

/** Opens a stream, and waits for its first frames. */
async function follow(fixture: BusFixture, path = 't/stream', lastId?: string, client: BusClient = fixture) {
  const stream = await openStream(client, path, lastId ? { 'last-event-id': lastId } : {})
  await fixture.cluster.until(() => stream.frames.length > 1 || stream.hasEnded)
  return stream
}

async function metric({ cluster }: BusFixture, name: string): Promise<number> {
  const text = await cluster.brokers.get(1)!.metrics()
  return Number(new RegExp(`^loggerhead_events_${name} (.*)`, 'm').exec(text)![1])
}

describe('a stream', () => {
  test('resumes after any of its ids on another broker, without a gap or a repeat', () =>
    BusFixture.play(
      async fixture => {
        const { cluster, console } = fixture
        await console.createTopic('t', 4)
        await console.produce('t', ['"before"'])
        const first = await follow(fixture)
        const producer = new Producer(cluster.client)
        for (const value of [0, 1, 2, 3, 4, 5]) {
          const record = { key: null, value: Buffer.from(`${value}`), headers: [], timestamp: 0 }
          await producer.send('t', { ...record, partition: value % 4 })
        }
        await producer.flush()
        await cluster.until(() => first.data().length === 6)
        const ids = first.frames.flatMap(({ id }) => id ?? [])
        expect(ids).toHaveLength(7)
        const witness = await follow(fixture, 't/stream', undefined, fixture.on(3))
        cluster.hosts.get(1)!.cutPower()
        await cluster.until(() => cluster.leadersOf('t', 2).every(leader => leader > 1))
        for (const [count, id] of ids.entries()) {
          const second = await follow(fixture, 't/stream?from=earliest', id, fixture.on(2))
          await cluster.pause(100)
          expect(second.data().sort()).toEqual(first.data().slice(count).sort())
        }
        await console.produce('t', ['"after"'])
        await cluster.until(() => witness.data().length > 0)
        expect(witness.data()).toEqual(['after'])
      },
      { brokers: 3 },
    ))

  test('begins at a time or an id, and has only committed records', () =>
    BusFixture.play(async fixture => {
      const { cluster, console } = fixture
      await createTransactionTopics(cluster, { coordinator: [1], records: [1] })
      const producer = await startProducer(cluster, 'new')
      await console.produce('t', ['0'])
      await cluster.pause(10)
      const time = new Date(cluster.client.clock.wall()).toISOString()
      const live = await follow(fixture)
      await console.produce('t', ['1'])
      for (const value of ['2', '3', '4']) {
        await producer.send(PLACE, [Buffer.from(value)])
        if (value !== '4') await producer.end(value === '3')
      }
      const starts = ['earliest', time, live.frames[1]!.id]
      const late = await Promise.all(starts.map(from => follow(fixture, `t/stream?from=${from}`)))
      await cluster.pause(100)
      expect([live, ...late].map(one => one.data().join())).toEqual(['1,3', '0,1,3', '1,3', '1,3'])
      expect(live.headers()).toMatchObject({ 'content-type': 'text/event-stream', 'x-accel-buffering': 'no' })
    }))

  test('has one id for each write if the topic has more than 32 partitions', () =>
    BusFixture.play(async fixture => {
      await fixture.console.createTopic('t', 33)
      const stream = await follow(fixture)
      await fixture.console.produce('t', ['1', '2', '3'], 32)
      await fixture.cluster.until(() => stream.data().length === 3)
      expect(stream.frames.slice(2).map(({ id }) => id && parseEventId(id)!.offsets[32])).toEqual([
        undefined,
        undefined,
        3,
      ])
    }))

  test('follows new partitions, and reports deleted records, lost ones and a recreated topic', () =>
    BusFixture.play(async fixture => {
      const { cluster, console } = fixture
      await console.createTopic('t')
      const stream = await follow(fixture)
      const firstId = stream.lastId()
      await growTopics(cluster.client, new Map([['t', 2]]))
      await console.produce('t', ['1', '2'], 1)
      await cluster.until(() => stream.data().length === 2)

      await trimPartitions(cluster.client, [{ topic: 't', partition: 1, offset: 1 }])
      const late = await follow(
        fixture,
        't/stream',
        formatEventId({ ...parseEventId(firstId)!, offsets: [7] }),
      )
      await cluster.until(() => late.data().length === 1)
      expect(late.notices('gap')).toEqual([
        { reason: 'beyond-end', partition: 0, from: 7, to: 0 },
        { reason: 'deleted', partition: 1, from: 0, to: 1 },
      ])

      await deleteTopics(cluster.client, ['t'])
      await console.createTopic('t', 2)
      await console.produce('t', ['3', '4', '5'], 1)
      const next = await follow(fixture, 't/stream', stream.lastId())
      await cluster.until(() => next.data().length === 3)
      expect([stream.data().slice(0, 2), next.notices('gap')]).toEqual([[1, 2], [{ reason: 'recreated' }]])
    }))

  test('reads an event for itself if it is too large for the window that streams share', () =>
    BusFixture.play(async fixture => {
      const { cluster, console } = fixture
      await console.createTopic('t')
      const stream = await follow(fixture)
      const stringify = vi.spyOn(JSON, 'stringify')
      onTestFinished(() => stringify.mockRestore())
      // JSON needs six characters for each of these.
      const texts = ['before', '\x01'.repeat(800_000), 'after']
      const headers = [{ key: Buffer.from('content-type'), value: Buffer.from('text/plain') }]
      await cluster.client.refresh(['t'])
      const producer = new Producer(cluster.client)
      for (const text of texts)
        await producer.send('t', { key: null, value: Buffer.from(text), headers, timestamp: 0, partition: 0 })
      await producer.flush()
      await cluster.until(() => parseEventId(stream.lastId())!.offsets[0] === texts.length)
      const lengths = stringify.mock.results.map(({ value }) => value?.length ?? 0)
      expect(Math.max(...lengths), 'rendered in one step').toBeLessThan(1 << 20)
      expect(stream.data()).toEqual(texts)
      expect(await metric(fixture, 'stream_catch_ups_total')).toBe(1)
    }))

  test('shares one read with the others, and falls back to its own position if its client is slow', () =>
    BusFixture.play(async fixture => {
      const { cluster, console } = fixture
      await console.createTopic('t')
      const [quick, slow, lost] = [await follow(fixture), await follow(fixture), await follow(fixture)]
      const [resumeSlow, resumeLost] = [slow.hold(), lost.hold()]
      const values = Array.from({ length: 14 }, (_, n) => ({ n, text: 'x'.repeat(450_000) }))
      for (const value of values) await console.produce('t', [JSON.stringify(value)])
      const hasAll = (stream: typeof slow) => () =>
        parseEventId(stream.lastId())!.offsets[0] === values.length
      await cluster.until(hasAll(quick))
      expect([
        await metric(fixture, 'stream_feeds'),
        await metric(fixture, 'stream_catch_ups_total'),
      ]).toEqual([1, 0])
      resumeSlow()
      await cluster.until(hasAll(slow))
      expect(slow.data().map(({ n }) => n)).toEqual([...values.keys()])
      expect(await metric(fixture, 'stream_catch_ups_total')).toBe(1)

      await trimPartitions(cluster.client, [{ topic: 't', partition: 0, offset: 13 }])
      resumeLost()
      await cluster.until(hasAll(lost))
      expect(lost.notices('gap')).toEqual([
        { reason: 'deleted', partition: 0, from: lost.data().length - 1, to: 13 },
      ])
      for (const stream of [quick, slow, lost]) stream.close()
      await cluster.pause(100)
      expect([await metric(fixture, 'streams'), await metric(fixture, 'stream_feeds')]).toEqual([0, 0])
    }))

  test('applies its filter, and sends a comment and its position when it is quiet', () =>
    BusFixture.play(async fixture => {
      await fixture.console.createTopic('t')
      const streams = await Promise.all(
        ['data.n > 1', 'data.n < 2'].map(cel => follow(fixture, filtered([{ cel }]))),
      )
      for (const value of ['{"n":1}', '{"n":2}', '{"n":3}', '{}']) await fixture.console.produce('t', [value])
      await fixture.cluster.pause(15_000)
      expect(streams.map(one => one.data().map(({ n }) => n))).toEqual([[2, 3], [1]])
      expect(streams[0]!.frames.at(-2)).toEqual({ '': '' })
      expect(parseEventId(streams[0]!.lastId())!.offsets).toEqual([4])
      expect(await metric(fixture, 'stream_filter_errors_total')).toBe(2)
    }))

  test('is refused for good only if another attempt cannot help', () =>
    BusFixture.play(
      async fixture => {
        await fixture.console.createTopic('t')
        const refusalOf = async (path: string) => {
          const { status, json } = await fixture.fetch(`GET /events/v1/topics/${path}`)
          return `${status} ${json.message}`
        }
        expect(await refusalOf('t/stream?from=yesterday')).toMatch('400 from:')
        expect(await refusalOf('t/stream?filter=x')).toMatch('400 filter:')
        expect(await refusalOf(filtered([{ cel: '>' }]))).toMatch('400 filter:')
        expect(await refusalOf('missing/stream')).toMatch('404 there is no topic missing')
        const stream = await follow(fixture)
        expect(await refusalOf('t/stream')).toMatch(/^503 .*loggerhead.events.streams.max is 1: /)
        const browser = await follow(fixture)
        expect(browser.headers()[':status']).toBe('200')
        expect(browser.notices('failure')).toMatchObject([{ error: 'TOO_MANY_STREAMS' }])
        const broker = fixture.cluster.brokers.get(1)!
        expect(await hitsOf(broker, 'loggerhead.events.streams.max')).toBe(2)
        stream.close()
        await fixture.cluster.pause(10)
        const early = await follow(fixture, 'missing/stream', stream.lastId())
        expect([early.headers()[':status'], early.notices('failure')[0].status]).toEqual(['200', 404])
      },
      { settings: { 'loggerhead.events.streams.max': 1 } },
    ))

  test("counts towards its user's quota, although it shares the read", () =>
    BusFixture.play(async fixture => {
      const { cluster, console } = fixture
      await console.createTopic('t')
      await alterQuotas(
        cluster.client,
        [{ type: 'user', name: null }],
        new Map([['consumer_byte_rate', 3_000]]),
      )
      const streams = await Promise.all(Array.from({ length: 10 }, () => follow(fixture)))
      for (const value of ['a', 'b']) await console.produce('t', [value.repeat(1_000)])
      await cluster.pause(2_000)
      expect(streams[0]!.data()).toHaveLength(1)
      await cluster.until(() => streams.every(one => one.data().length === 2), 10_000)
    }))
})

describe('with logins', () => {
  const users = {
    ada: ['READ TOPIC t', 'READ TOPIC u'],
    bob: ['READ TOPIC t'],
    eve: ['DESCRIBE TOPIC t'],
  } as const

  test('one user cannot take all streams', () =>
    BusFixture.play(
      async fixture => {
        await fixture.console.createTopic('t')
        const failures = []
        for (const user of [...Array(5).fill('ada'), 'bob'])
          failures.push(
            (await follow(fixture, 't/stream', undefined, fixture.as(user))).notices('failure').length,
          )
        expect(failures).toEqual([0, 0, 0, 0, 1, 0])
      },
      { users, settings: { 'loggerhead.events.streams.max': 5 } },
    ))

  test('a stream ends when its user loses the right or is deleted, and the others go on', () =>
    BusFixture.play(
      async fixture => {
        const { cluster, console } = fixture
        await console.createTopic('t')
        expect((await fixture.as('eve').fetch('GET /events/v1/topics/t/stream')).status).toBe(403)
        const streams = await Promise.all(
          ['ada', 'bob', 'admin'].map(user => follow(fixture, 't/stream', undefined, fixture.as(user))),
        )
        await deleteAcls(cluster.client, [aclOf('ada', 'READ TOPIC t')])
        await deleteUser(cluster.client, { name: 'bob', mechanisms: Object.values(ScramMechanism) })
        await cluster.until(() => streams[0]!.hasEnded && streams[1]!.hasEnded, 3_000)
        await console.produce('t', ['1'])
        await cluster.pause(100)
        expect(streams.map(one => one.data())).toEqual([[], [], [1]])
        expect(streams[0]!.notices('failure')).toMatchObject([{ error: 'TOPIC_AUTHORIZATION_FAILED' }])
      },
      { users },
    ))

  test('a ticket opens only streams of its topic, on any broker, until it expires', () =>
    BusFixture.play(
      async fixture => {
        await fixture.console.createTopic('t')
        const issue = (user: string) =>
          fixture.as(user).fetch('POST /events/v1/tickets', { topic: 't', seconds: 5 })
        expect((await issue('eve')).status).toBe(403)
        const { ticket } = (await issue('ada')).json
        const browser = new BusClient(fixture.cluster, 2)
        const statusOf = async (path: string) => {
          const { status, headers } = await browser.fetch(`GET /events/v1/topics/${path}`)
          return [status, headers['www-authenticate']]
        }
        const stream = await follow(fixture, `t/stream?ticket=${ticket}`, undefined, browser)
        expect(await statusOf(`u/stream?ticket=${ticket}`)).toEqual([401, undefined])
        expect(await statusOf(`t/stream?ticket=9${ticket}`)).toEqual([401, undefined])
        await fixture.console.produce('t', ['1'])
        await fixture.cluster.until(() => stream.hasEnded, 16_000)
        expect([stream.data(), stream.notices('failure')[0].status]).toEqual([[1], 401])
        expect(await statusOf(`t/stream?ticket=${ticket}`)).toEqual([401, undefined])
      },
      { users, brokers: 3 },
    ))

  test('a ticket ends with the OAuth token that has requested it', () =>
    BusFixture.play(
      async fixture => {
        await fixture.console.createTopic('t')
        const now = Math.floor(fixture.cluster.client.clock.wall() / 1_000)
        const token = new UnsecuredJWT({ sub: 'ada', iat: now, exp: now + 60 }).encode()
        const ada = new BusClient(fixture.cluster, 1, { authorization: `Bearer ${token}` })
        const { json } = await ada.fetch('POST /events/v1/tickets', { topic: 't', seconds: 86_400 })
        expect(Date.parse(json.expires) / 1_000).toBeCloseTo(now + 60, 0)
        const browser = new BusClient(fixture.cluster, 1)
        const stream = await follow(fixture, `t/stream?ticket=${json.ticket}`, undefined, browser)
        await fixture.cluster.until(() => stream.hasEnded, 80_000)
        expect(stream.notices('failure')[0].status).toBe(401)
      },
      {
        users,
        settings: {
          'sasl.enabled.mechanisms': 'PLAIN,OAUTHBEARER',
          'loggerhead.oauthbearer.unsigned.enable': true,
        },
      },
    ))
})
