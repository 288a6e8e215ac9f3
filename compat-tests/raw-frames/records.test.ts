/**
 * Sends batches that no client would write, sequence numbers that are out of order, and fetches at and beyond
 * both ends of a log.
 */
import { expect } from 'vitest'
import { Compression } from '../../src/protocol/compression.ts'
import { withRecords } from '../../src/protocol/record.ts'
import { LAST_OFFSET_DELTA_AT, RECORD_COUNT_AT, stampCrc } from '../../src/protocol/record-batch.ts'
import {
  apiKey,
  createTopic,
  fetch,
  initProducerId,
  listOffset,
  produce,
} from '../../test/support/clients/requests.ts'
import {
  type BatchOptions,
  Connection,
  readBatches,
  recordBatch,
  Writer,
} from '../../test/support/clients/wire.ts'
import { recompressed } from '../../test/support/fixtures/producer-batches.ts'
import type { Endpoint } from '../../test/support/harness/broker.ts'
import { until } from '../../test/support/harness/process.ts'
import { suite } from '../support/scenario.ts'

async function withTopic<T>(
  fixture: Endpoint & { name(): string },
  use: (connection: Connection, target: { topic: string; partition: number }) => Promise<T>,
  settings: Record<string, string> = {},
): Promise<T> {
  const connection = await Connection.open(fixture.host, fixture.port)
  const target = { topic: fixture.name(), partition: 0 }
  try {
    await createTopic(connection, target.topic, 1, settings)
    // Apache Kafka may not know a new topic for a moment.
    while ((await listOffset(connection, target, -1)).errorCode !== 0);
    return await use(connection, target)
  } finally {
    connection.close()
  }
}

const values = (...texts: string[]) => texts.map(text => ({ value: Buffer.from(text) }))
const batchOf = (count: number, options?: BatchOptions) =>
  recordBatch(values(...Array.from({ length: count }, (_, index) => `${index}`)), options)

/**
 * Returns a new producer id. Retries, because Apache Kafka cannot assign producer ids just after its start.
 */
async function newProducerId(connection: Connection): Promise<number> {
  const identify = async () => {
    const { errorCode, producerId } = await initProducerId(connection)
    return errorCode === 0 ? { producerId } : undefined
  }
  return (await until('a producer id', identify)).producerId
}

/** Returns a copy of a batch, with `bytes` written at the position `at`. */
function altered(batch: Buffer, at: number, ...bytes: number[]): Buffer {
  const copy = Buffer.from(batch)
  copy.set(bytes, at)
  return copy
}

/** Returns a copy of a batch whose header says that there are `count` records. The checksum is correct. */
function withCount(batch: Buffer, count: number): Buffer {
  const copy = Buffer.from(batch)
  copy.writeInt32BE(count, RECORD_COUNT_AT)
  copy.writeInt32BE(count - 1, LAST_OFFSET_DELTA_AT)
  stampCrc(copy, 0)
  return copy
}

const at = { length: 8, magic: 16, crc: 17 }

suite('raw records', scenario => {
  scenario('refuses inconsistent batches', fixture =>
    withTopic(fixture, async (connection, target) => {
      const send = async (batch: Buffer) => (await produce(connection, target, batch)).errorCode
      const good = batchOf(3)
      const codes = {
        good: await send(good),
        crc: await send(altered(good, at.crc, 0, 0, 0, 0)),
        magicOne: await send(altered(good, at.magic, 1)),
        magicThree: await send(altered(good, at.magic, 3)),
        cutShort: await send(good.subarray(0, good.length - 5)),
        headerOnly: await send(good.subarray(0, 61)),
        control: await send(batchOf(1, { attributes: 0x20 })),
        transactional: await send(batchOf(1, { attributes: 0x10 })),
        unknownCodec: await send(batchOf(1, { attributes: 5 })),
        notReallyGzip: await send(batchOf(1, { attributes: 1 })),
        two: await send(Buffer.concat([good, good])),
        empty: await send(Buffer.alloc(0)),
        noRecords: await send(recordBatch([])),
      }
      return { codes, end: await listOffset(connection, target, -1) }
    }),
  )

  scenario('checks the records of compressed batches', fixture =>
    withTopic(fixture, async (connection, target) => {
      const { topic, partition } = target
      const good = Object.values(Compression).map(codec => recompressed(batchOf(3), codec))
      const codes: Record<string, number> = {}
      for (const [codec, batch] of good.entries()) {
        const send = async (bytes: Buffer) =>
          (await produce(connection, { topic, partition }, bytes)).errorCode
        codes[`${codec} good`] = await send(batch)
        if (codec === Compression.none) continue
        codes[`${codec} truncated`] = await send(withRecords(batch, codec, batch.subarray(61, -4)))
        codes[`${codec} of zeros`] = await send(withRecords(batch, codec, Buffer.alloc(50)))
        codes[`${codec} with a count too high`] = await send(recompressed(withCount(batchOf(3), 4), codec))
        codes[`${codec} with a count too low`] = await send(recompressed(withCount(batchOf(3), 2), codec))
      }
      return { codes, end: await listOffset(connection, target, -1) }
    }),
  )

  scenario('checks acks', fixture =>
    withTopic(fixture, async (connection, target) => ({
      two: (await produce(connection, target, batchOf(1), { acks: 2 })).errorCode,
      minusTwo: (await produce(connection, target, batchOf(1), { acks: -2 })).errorCode,
      unknownTopic: (await produce(connection, { topic: 'none', partition: 0 }, batchOf(1))).errorCode,
      unknownPartition: (await produce(connection, { ...target, partition: 5 }, batchOf(1))).errorCode,
    })),
  )

  scenario('checks the sequence numbers of idempotent producers', fixture =>
    withTopic(fixture, async (connection, target) => {
      const producerId = await newProducerId(connection)
      const send = async (baseSequence: number, count = 2, producerEpoch = 0, id = producerId) => {
        const batch = batchOf(count, { producerId: id, producerEpoch, baseSequence })
        const { errorCode, baseOffset } = await produce(connection, target, batch)
        return `${errorCode} at ${baseOffset}`
      }
      const inOrder = []
      for (let sequence = 0; sequence < 14; sequence += 2) inOrder.push(await send(sequence))
      return {
        inOrder,
        again: await send(12),
        oldestKept: await send(4),
        olderStill: await send(0),
        partly: await send(12, 4),
        gap: await send(20),
        next: await send(14),
        newEpoch: await send(0, 2, 1),
        oldEpoch: await send(16, 2, 0),
        newEpochNotFromZero: await send(7, 2, 2),
        strangerFromZero: await send(0, 2, 0, producerId + 500_000),
        strangerFromSeven: await send(7, 2, 0, producerId + 500_001),
        negativeSequence: await send(-1),
        end: await listOffset(connection, target, -1),
      }
    }),
  )

  scenario('wraps sequence numbers', fixture =>
    withTopic(fixture, async (connection, target) => {
      const producerId = await newProducerId(connection)
      const send = async (baseSequence: number, count: number) => {
        const options = { producerId, producerEpoch: 0, baseSequence }
        return (await produce(connection, target, batchOf(count, options))).errorCode
      }
      return [await send(2_147_483_646, 4), await send(2, 1), await send(3, 1)]
    }),
  )

  scenario('returns whole batches for an offset within one', fixture =>
    withTopic(fixture, async (connection, target) => {
      for (let batch = 0; batch < 3; batch++) await produce(connection, target, batchOf(10))
      const offsets = async (offset: number, maxBytes?: number) => {
        const { errorCode, highWatermark, bytes } = await fetch(connection, target, offset, {
          ...(maxBytes && { maxBytes }),
        })
        const records = readBatches(bytes)
        return {
          errorCode,
          highWatermark,
          from: records[0]?.offset,
          has: records.some(record => record.offset === offset),
        }
      }
      return {
        middle: await offsets(15),
        start: await offsets(0),
        smallLimit: await offsets(15, 1),
        end: await offsets(30),
        beyond: await offsets(31),
        negative: await offsets(-1),
      }
    }),
  )

  scenario('waits for records as long as requested', fixture =>
    withTopic(fixture, async (connection, target) => {
      const timed = async (options: { maxWaitMs: number; minBytes: number }) => {
        const began = performance.now()
        const { errorCode, bytes } = await fetch(connection, target, 0, options)
        return { errorCode, bytes: bytes.length > 0, ms: performance.now() - began }
      }
      const atOnce = await timed({ maxWaitMs: 5_000, minBytes: 0 })
      const inVain = await timed({ maxWaitMs: 500, minBytes: 1 })
      const producer = await Connection.open(fixture.host, fixture.port)
      const waiting = timed({ maxWaitMs: 10_000, minBytes: 1 })
      await produce(producer, target, batchOf(1))
      const woken = await waiting
      producer.close()
      expect(atOnce.ms).toBeLessThan(400)
      expect(inVain.ms).toBeGreaterThanOrEqual(450)
      expect(woken.ms).toBeLessThan(5_000)
      return [atOnce, inVain, woken].map(({ ms, ...answer }) => answer)
    }),
  )

  scenario('returns errors for unknown topics and partitions', fixture =>
    withTopic(fixture, async (connection, target) => ({
      fetchTopic: (await fetch(connection, { topic: 'none', partition: 0 }, 0)).errorCode,
      fetchPartition: (await fetch(connection, { ...target, partition: 3 }, 0)).errorCode,
      listTopic: (await listOffset(connection, { topic: 'none', partition: 0 }, -1)).errorCode,
      listPartition: (await listOffset(connection, { ...target, partition: 3 }, -1)).errorCode,
    })),
  )

  scenario('returns the end offset of a leader epoch', fixture =>
    withTopic(fixture, async (connection, target) => {
      await produce(connection, target, batchOf(5))
      const ask = async (epoch: number, currentEpoch = -1) => {
        const body = new Writer()
          .int32(1)
          .string(target.topic)
          .int32(1)
          .int32(0)
          .int32(currentEpoch)
          .int32(epoch)
        const answer = await connection.request(23, 2, body.done())
        answer.int32()
        answer.int32()
        answer.string()
        answer.int32()
        return {
          errorCode: answer.int16(),
          partition: answer.int32(),
          epoch: answer.int32(),
          end: answer.int64(),
        }
      }
      return { first: await ask(0), later: await ask(99), fenced: await ask(0, 99) }
    }),
  )

  scenario('fetches from an offset above 2^53', fixture =>
    withTopic(fixture, async connection => {
      const body = new Writer().int32(-1).int32(0).int32(0).int32(1_000).int8(0).int32(0).int32(-1)
      body
        .int32(1)
        .string(fixture.name())
        .int32(1)
        .int32(0)
        .int32(-1)
        .int64(2n ** 60n)
        .int64(-1)
        .int32(1_000)
      const asked = connection.request(apiKey.fetch, 11, body.int32(0).string('').done())
      const answer = await asked.catch(() => undefined)
      if (!answer) return 'closed'
      answer.int32()
      const refusal = answer.int16()
      answer.int32()
      if (refusal !== 0 || answer.int32() === 0) return refusal
      answer.string()
      answer.int32()
      answer.int32()
      return answer.int16()
    }),
  )
})
