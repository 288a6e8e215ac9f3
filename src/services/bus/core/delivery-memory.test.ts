/** @module-tag system */

import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, onTestFinished, test, vi } from 'vitest'
import { hitsOf } from '../../../../test/support/checkers/limit-hits.ts'
import { PushFixture, SUBSCRIPTIONS } from '../../../../test/support/fixtures/push-fixture.ts'
import { AcquiredReader } from '../../../client/share/acquired-records.ts'
import { DeleteRecords } from '../../../protocol/messages/delete-records.ts'
import { Produce } from '../../../protocol/messages/produce.ts'
import { buildBatch } from '../../../protocol/record.ts'

const VALUE = 'v'.repeat(300_000)
/** It doubles in JSON, and so stalls a client that does not read. */
const LARGE_VALUE = '\\'.repeat(800_000)
const READERS = Array.from({ length: 8 }, (_, index) => `r${index}`)
const PROXY = { 'content-type': 'application/vnd.kafka.v2+json' }
const settings = { 'loggerhead.events.delivery.memory.bytes': 1 << 20 }
/** The limit has room for three values, and one more may be on its way. */
const VALUES_MAX = 4
/** More than a client takes in without reading. */
const STALLING_VALUES = 5

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc')

/**
 * Writes batches that decompress to `values`. Returns a function that counts the decompressed copies in
 * memory.
 */
async function produce(
  { cluster }: PushFixture,
  batches: number,
  values = [VALUE],
): Promise<() => Promise<number>> {
  const zlib = process.getBuiltinModule('node:zlib')
  const outputs: WeakRef<ArrayBufferLike>[] = []
  // Virtual time does not wait for Node's thread pool.
  const spy = vi.spyOn(zlib, 'zstdDecompress').mockImplementation((bytes, options, done) => {
    const output = zlib.zstdDecompressSync(bytes, options)
    outputs.push(new WeakRef(output.buffer))
    done(null, output)
  })
  onTestFinished(() => spy.mockRestore())
  await cluster.client.requireTopic('orders')
  const leader = await cluster.client.toLeader(cluster.client.view.findPartition('orders', 0)!.leader)
  for (let count = 0; count < batches; count++) {
    const records = buildBatch(
      values.map(value => ({ value, timestamp: cluster.client.clock.wall() })),
      {
        compression: 'zstd',
      },
    )
    const topic = {
      name: 'orders',
      topicId: cluster.client.view.topicIdOf('orders'),
      partitionData: [{ index: 0, records }],
    }
    await leader.request(Produce, { acks: -1, timeoutMs: 5_000, topicData: [topic] })
  }
  return async () => {
    expect(outputs.length).toBeGreaterThan(READERS.length)
    spy.mockClear()
    await cluster.pause(1)
    collectGarbage()
    return outputs.filter(output => output.deref()).length
  }
}

async function leasedBytes({ cluster }: PushFixture): Promise<number> {
  return Number(/^loggerhead_events_delivery_bytes (\d+)/m.exec(await cluster.brokers.get(1)!.metrics())![1])
}

test('subscriptions that cannot deliver share a bound, give way to another, and lose nothing', () =>
  PushFixture.play(
    async fixture => {
      const { bus, cluster } = fixture
      for (const name of READERS) {
        await fixture.put({}, name)
        await bus.fetch(`POST ${SUBSCRIPTIONS}/${name}/pause`)
      }
      const countCopies = await produce(fixture, 2)
      await cluster.pause(500)
      expect(await countCopies()).toBeLessThanOrEqual(VALUES_MAX)
      const broker = cluster.brokers.get(1)!
      expect(await hitsOf(broker, 'loggerhead.events.delivery.memory.bytes')).toBeGreaterThan(0)
      await fixture.put({ from: 'earliest' })
      await cluster.until(() => fixture.accepted.length === 2)
      for (const name of READERS) await bus.fetch(`POST ${SUBSCRIPTIONS}/${name}/resume`)
      await cluster.until(() => fixture.accepted.length >= 2 + 2 * READERS.length)
      await cluster.pause(3_000)
      expect(fixture.accepted.filter(body => body === VALUE).length).toBe(2 + 2 * READERS.length)
      expect([await countCopies(), await leasedBytes(fixture)]).toEqual([0, 0])
    },
    { settings },
  ))

test('retries of large events wait for memory', () =>
  PushFixture.play(
    async fixture => {
      const { cluster, sink } = fixture
      for (const name of READERS) await fixture.put({ retry: ['1h', '1s'], timeout: '2s' }, name)
      fixture.respond = () => 500
      await produce(fixture, 1)
      await cluster.until(() => sink.requests.length === READERS.length)
      fixture.respond = () => 'hang'
      for (const name of READERS) await fixture.bus.fetch(`POST ${SUBSCRIPTIONS}/${name}/retry`)
      await cluster.pause(1_000)
      expect(sink.requests.length - READERS.length).toBeLessThanOrEqual(VALUES_MAX)
      fixture.respond = () => 200
      await cluster.until(() => fixture.accepted.length === READERS.length)
    },
    { settings },
  ))

test('idle consumer instances share a bound, and each gets every record once', () =>
  PushFixture.play(
    async fixture => {
      const { bus } = fixture
      const countCopies = await produce(fixture, 2)
      const next = async (name: string): Promise<number> => {
        const { json } = await bus.fetch(`GET /consumers/${name}/instances/i/records?max_bytes=1`)
        if (json.length === 0) return next(name)
        expect(atob(json[0].value) === VALUE).toBe(true)
        return json[0].offset
      }
      for (const name of READERS) {
        await bus.fetch(`POST /consumers/${name}`, { name: 'i', 'auto.offset.reset': 'earliest' }, PROXY)
        await bus.fetch(
          `POST /consumers/${name}/instances/i/assignments`,
          { partitions: [{ topic: 'orders', partition: 0 }] },
          PROXY,
        )
        expect(await next(name)).toBe(0)
      }
      expect(await countCopies()).toBeLessThanOrEqual(VALUES_MAX)
      for (const name of READERS) expect(await next(name)).toBe(1)
    },
    { settings },
  ))

test('a queue keeps large records compressed until it sends them, and the wait costs no delivery', () =>
  PushFixture.play(
    async fixture => {
      const { bus, cluster } = fixture
      const countCopies = await produce(fixture, STALLING_VALUES)
      const demand = { topics: ['orders'], from: 'earliest', max: STALLING_VALUES }
      const unread = await Promise.all(
        READERS.map(name => bus.open(`POST /events/v1/queues/${name}/receive`, demand)),
      )
      await cluster.pause(8_000)
      expect(await leasedBytes(fixture)).toBeGreaterThan(0)
      expect(await countCopies()).toBeLessThanOrEqual(VALUES_MAX)
      expect(await leasedBytes(fixture)).toBeLessThanOrEqual(VALUES_MAX * VALUE.length)
      for (const { body } of await Promise.all(unread.map(exchange => exchange.whole()))) {
        const [first, second] = JSON.parse(String(body)).deliveries
        expect([first.deliveryCount, second.offset, second.event.data === VALUE]).toEqual([1, 1, true])
      }
      expect(await leasedBytes(fixture)).toBe(0)
    },
    { settings: { ...settings, 'group.share.record.lock.duration.ms': 2_000 } },
  ))

test('the batches that members of queues remember share a bound, and are freed when the members leave', () =>
  PushFixture.play(
    async fixture => {
      const countCopies = await produce(fixture, 1, ['small', VALUE])
      for (const name of READERS) {
        const demand = { topics: ['orders'], from: 'earliest' }
        const { json } = await fixture.bus.fetch(`POST /events/v1/queues/${name}/receive`, demand)
        await fixture.bus.fetch(`POST /events/v1/queues/${name}/ack`, {
          receipts: [json.deliveries[0].receipt],
        })
      }
      expect(await countCopies()).toBeLessThanOrEqual(VALUES_MAX)
      expect(await leasedBytes(fixture)).toBeGreaterThan(VALUE.length)
      await fixture.cluster.pause(36_000)
      expect(await leasedBytes(fixture)).toBe(0)
    },
    { settings },
  ))

test('streams that catch up and are not read share a bound', () =>
  PushFixture.play(
    async fixture => {
      const countCopies = await produce(fixture, STALLING_VALUES)
      for (const _ of READERS) await fixture.bus.open('GET /events/v1/topics/orders/stream?from=earliest')
      await fixture.cluster.pause(2_000)
      expect(await countCopies()).toBeLessThanOrEqual(VALUES_MAX)
    },
    { settings },
  ))

/** Lets each of `READERS` lock an uncompressed batch. Only one has memory, and its client does not read. */
async function stallQueues({ bus, cluster }: PushFixture) {
  await bus.console.produce('orders', [LARGE_VALUE], 0)
  const demand = { topics: ['orders'], from: 'earliest' }
  const unread = await Promise.all(
    READERS.map(name => bus.open(`POST /events/v1/queues/${name}/receive`, demand)),
  )
  await cluster.pause(8_000)
  return async () => {
    const responses = await Promise.all(unread.map(exchange => exchange.whole()))
    return responses.flatMap(({ body }) => JSON.parse(String(body)).deliveries)
  }
}

test('a queue that waits for memory drops its batch, and fetches it again without a further delivery', () =>
  PushFixture.play(
    async fixture => {
      const spy = vi.spyOn(AcquiredReader.prototype, 'read')
      onTestFinished(() => spy.mockRestore())
      const readAll = await stallQueues(fixture)
      const responses = spy.mock.calls.map(([bytes]) => new WeakRef(bytes.buffer))
      expect(responses).toHaveLength(READERS.length)
      spy.mockClear()
      await fixture.cluster.pause(1)
      collectGarbage()
      expect(responses.filter(response => response.deref()).length).toBeLessThanOrEqual(1)
      const delivered = (await readAll()).map(one => [one.deliveryCount, one.event.data === LARGE_VALUE])
      expect(delivered).toEqual(READERS.map(() => [1, true]))
      expect(await leasedBytes(fixture)).toBe(0)
    },
    { settings },
  ))

test('a queue that waits for memory drops the records that it has decoded', () =>
  PushFixture.play(
    async fixture => {
      const readAll = await stallQueues(fixture)
      await fixture.bus.console.createTopic('mails')
      await fixture.bus.console.produce('mails', [VALUE])
      const spy = vi.spyOn(AcquiredReader.prototype, 'read')
      onTestFinished(() => spy.mockRestore())
      const waiting = fixture.bus.fetch('POST /events/v1/queues/mailer/receive', {
        topics: ['mails'],
        from: 'earliest',
      })
      await fixture.cluster.until(() => spy.mock.calls.length > 0)
      await fixture.cluster.pause(100)
      const [{ record }] = await spy.mock.results[0]!.value
      expect(record.value?.length).toBeUndefined()
      await readAll()
      const [{ deliveryCount, event }] = (await waiting).json.deliveries
      expect([deliveryCount, event.data === VALUE]).toEqual([1, true])
    },
    { settings },
  ))

test('a queue leaves out a record that was deleted while it waited for memory', () =>
  PushFixture.play(
    async fixture => {
      const readAll = await stallQueues(fixture)
      const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1 }] }]
      await fixture.cluster.ask(1, DeleteRecords, { topics, timeoutMs: 5_000 })
      expect((await readAll()).length).toBe(1)
      expect(await leasedBytes(fixture)).toBe(0)
    },
    { settings },
  ))
