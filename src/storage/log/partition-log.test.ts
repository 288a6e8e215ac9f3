import { describe, expect, test, vi } from 'vitest'
import { append, linesOf, type OneLog, openOneLog, readAll } from '../../../test/support/fixtures/one-log.ts'
import { buildBatch } from '../../protocol/record.ts'
import { batchPositions, lastOffsetOf } from '../../protocol/record-batch.ts'
import { RecordCursor } from '../../protocol/record-cursor.ts'
import type { LogSlice } from './log-reader.ts'
import { findLargestTimestamp, findOffsetAtTimestamp } from './timestamp-search.ts'

const CACHE = { cacheBytes: 16 << 20 }
const MEMORY_AND_FILE: [string, { cacheBytes: number }][] = [
  ['memory', CACHE],
  ['files', { cacheBytes: 0 }],
]

/**
 * Appends one batch for each of `counts`, with that number of records. Does not wait between the batches, so
 * that the log writes them together.
 */
async function put({ log }: OneLog, ...counts: number[]): Promise<void> {
  const flights = counts.map(count => {
    const records = Array.from({ length: count }, (_, i) => ({
      key: `k${log.endOffset + i}`,
      value: 'v',
      timestamp: 1,
    }))
    return log.append(buildBatch(records), log.term).flight
  })
  await Promise.all(flights.map(({ committed }) => committed))
}

/** Returns a text such as `2-4` for each batch in a slice, with the batch's first and last offset. */
function spans({ parts }: LogSlice): string[] {
  return parts.flatMap(part =>
    [...batchPositions(part)].map(at => `${Number(part.readBigInt64BE(at))}-${lastOffsetOf(part, at)}`),
  )
}

async function read(
  { log }: OneLog,
  offset: number,
  bytesMax = 1 << 20,
  limit = log.committedEnd,
  needsOne = true,
): Promise<LogSlice> {
  return log.read(offset, bytesMax, limit, needsOne)
}

describe.each(MEMORY_AND_FILE)('a log that is read from %s', (_where, options) => {
  async function openLog(): Promise<OneLog> {
    const one = await openOneLog({ indexIntervalBytes: 50 }, options)
    await put(one, 2, 3, 1)
    await put(one, 4)
    await put(one, 1, 1)
    return cooled(one)
  }

  /**
   * If the test reads from files, opens the log again. After that, none of the log's batches are in memory.
   */
  async function cooled(one: OneLog): Promise<OneLog> {
    return options.cacheBytes > 0 ? one : openOneLog(one.log.settings, { disk: one.disk.kill() })
  }

  test('returns whole batches, beginning with the one that contains the offset', async () => {
    const one = await openLog()
    expect(spans(await read(one, 3))).toEqual(['2-4', '5-5', '6-9', '10-10', '11-11'])
    expect(spans(await read(one, 9))).toEqual(['6-9', '10-10', '11-11'])
  })

  test('returns no batch that reaches beyond the limit', async () => {
    const one = await openLog()
    expect(spans(await read(one, 0, 1 << 20, 8))).toEqual(['0-1', '2-4', '5-5'])
    expect(spans(await read(one, 6, 1 << 20, 8))).toEqual([])
    expect(spans(await read(one, 8, 1 << 20, 8))).toEqual([])
  })

  test('stops before the batch that would exceed the size', async () => {
    const one = await openLog()
    const [first, second] = (await read(one, 0)).parts.flatMap(part => {
      const ends = [...batchPositions(part), part.length]
      return ends.slice(1).map((end, i) => end - ends[i]!)
    })
    const slice = await read(one, 0, first! + second! + 10)
    expect([spans(slice), slice.nextOffset, slice.bytes]).toEqual([['0-1', '2-4'], 5, first! + second!])
  })

  test('returns the first batch at any size if one is needed', async () => {
    const one = await openLog()
    expect(spans(await read(one, 6, 1))).toEqual(['6-9'])
    expect(spans(await read(one, 6, 1, one.log.committedEnd, false))).toEqual([])
    expect(spans(await read(one, 6, 0, one.log.committedEnd, false))).toEqual([])
  })

  test('continues at the offset where a reader stopped', async () => {
    const one = await openLog()
    const seen: string[] = []
    for (let offset = 0; offset < one.log.committedEnd;) {
      const slice = await read(one, offset, 200)
      seen.push(...spans(slice))
      offset = slice.nextOffset
    }
    expect(seen).toEqual(['0-1', '2-4', '5-5', '6-9', '10-10', '11-11'])
  })

  test('finds records by their exact timestamp', async () => {
    const one = await openOneLog({ indexIntervalBytes: 1, segmentBytes: 400 }, options)
    const times = [5, 3, 9, 9, 7, 12, -1, 11, 12]
    for (const timestamp of times)
      await append(one, [
        { key: 'a', value: '1', timestamp },
        { key: 'b', value: '2', timestamp: timestamp - 1 },
      ])
    const find = async (time: number) =>
      (await findOffsetAtTimestamp(one.log, time, one.log.committedEnd))?.offset
    expect([
      await find(0),
      await find(5),
      await find(6),
      await find(9),
      await find(10),
      await find(12),
      await find(13),
    ]).toEqual([0, 0, 4, 4, 10, 10, undefined])
    expect((await findLargestTimestamp(one.log, one.log.committedEnd))?.offset).toBe(10)
    expect((await findLargestTimestamp(one.log, 10))?.offset).toBe(4)
  })
})

test('does not decode headers to find a timestamp, because a small batch can have millions', async () => {
  const one = await openOneLog()
  await append(one, [{ key: 'a', value: '1', timestamp: 5 }])
  using decoding = vi.spyOn(RecordCursor.prototype, 'headers', 'get')
  expect((await findOffsetAtTimestamp(one.log, 5, 1))?.offset).toBe(0)
  expect(decoding).not.toHaveBeenCalled()
})

test('finds no record by timestamp in a log without timestamps', async () => {
  const one = await openOneLog({ segmentBytes: 200, segmentMs: 10 })
  for (let i = 0; i < 6; i++) await append(one, [{ key: 'a', value: '1', timestamp: -1 }])
  expect(await findLargestTimestamp(one.log, 6)).toBeUndefined()
  expect(await findOffsetAtTimestamp(one.log, 0, 6)).toBeUndefined()
  await append(one, [{ key: 'a', value: '1', timestamp: 5 }])
  await append(one, [{ key: 'a', value: '1', timestamp: -1 }])
  expect((await findLargestTimestamp(one.log, 8))?.offset).toBe(6)
})

test('a cache of size 0 still serves what is not written yet', async () => {
  const one = await openOneLog()
  await put(one, 1)
  expect(one.log.unwrittenBytes).toBeGreaterThan(0)
  expect(spans(await read(one, 0))).toEqual(['0-0'])
  await one.clock.advance(600)
  expect(one.log.unwrittenBytes).toBe(0)
  await put(one, 1) // removes the previous batch from the cache
  expect(spans(await read(one, 0))).toEqual(['0-0'])
  expect(spans(await read(one, 1))).toEqual(['1-1'])
})

describe('a new segment', () => {
  test('begins at the size limit, and a larger batch gets a segment of its own', async () => {
    const one = await openOneLog({ segmentBytes: 200 })
    for (const bytes of [50, 50, 500, 50]) await append(one, [{ key: 'k', value: 'v'.repeat(bytes) }])
    expect(one.log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0, 1, 2, 3])
  })

  test('begins when a timestamp is too far from the first one, but not for a record without one', async () => {
    const one = await openOneLog({ segmentMs: 1_000 })
    for (const timestamp of [-1, 5_000, 5_500, 6_001, 6_002])
      await append(one, [{ key: 'k', value: 'v', timestamp }])
    expect(one.log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0, 3])
  })

  test('is not begun if the last one is empty', async () => {
    const one = await openOneLog()
    await put(one, 1)
    one.log.roll()
    one.log.roll()
    await put(one, 1)
    expect(one.log.segments.map(({ baseOffset }) => baseOffset)).toEqual([0, 1])
  })
})

describe('an acknowledged batch', () => {
  const LARGE = 'x'.repeat(2_000)

  test('that is synced by flush.messages makes all before it durable, wherever they were written', async () => {
    const one = await openOneLog({ syncEveryRecords: 3 }, { directBytes: 1_000 })
    await append(one, [{ key: 'a', value: '1' }]) // goes to the journal, without a sync
    await append(one, [{ key: 'b', value: LARGE }]) // goes directly to the segment, without a sync
    await append(one, [{ key: 'c', value: '3' }])
    const after = await openOneLog({}, { disk: one.disk.crash({ keep: 'none' }) })
    expect((await readAll(after.log)).map(({ key }) => String(key))).toEqual(['a', 'b', 'c'])
  })

  test('that is large makes unsynced small ones before it durable', async () => {
    const one = await openOneLog({ syncEveryRecords: 2 }, { directBytes: 1_000 })
    await append(one, [{ key: 'a', value: '1' }])
    await append(one, [{ key: 'b', value: LARGE }])
    const after = await openOneLog({}, { disk: one.disk.crash({ keep: 'none' }) })
    expect((await readAll(after.log)).map(({ key }) => String(key))).toEqual(['a', 'b'])
  })

  test('without a sync is lost in a power cut before flush.ms', async () => {
    const settings = { syncEveryRecords: Number.POSITIVE_INFINITY, syncEveryMs: 300 }
    const one = await openOneLog(settings, { directBytes: 1_000 })
    await append(one, [{ key: 'a', value: '1' }])
    await append(one, [{ key: 'b', value: LARGE }])
    const before = await openOneLog({}, { disk: one.disk.crash() })
    expect(before.log.endOffset).toBe(0)
  })

  test('without a sync is durable after flush.ms', async () => {
    const settings = { syncEveryRecords: Number.POSITIVE_INFINITY, syncEveryMs: 300 }
    const one = await openOneLog(settings, { directBytes: 1_000 })
    await append(one, [{ key: 'a', value: '1' }])
    await append(one, [{ key: 'b', value: LARGE }])
    await one.clock.advance(1_100)
    const after = await openOneLog({}, { disk: one.disk.crash() })
    expect(linesOf(await readAll(after.log)).map(line => line.slice(0, 3))).toEqual(['0 a', '1 b'])
  })
})

test('durableTo waits for the append that reaches the offset, and fails when it is rolled back', async () => {
  const one = await openOneLog({}, { directBytes: 1_000 })
  const large = buildBatch([{ key: 'a', value: 'x'.repeat(2_000) }])
  one.log.append(large, 0)
  await one.log.whenCommitted(1)
  expect(one.log.durableEnd).toBe(1)
  one.disk.quotaBytes = 2 ** 50 - (await one.disk.space('/')).availableBytes
  const refused = one.log.append(Buffer.from(large), 0)
  refused.flight.committed.catch(() => {})
  await expect(one.log.whenCommitted(2)).rejects.toMatchObject({ error: 'KAFKA_STORAGE_ERROR' })
  one.disk.quotaBytes = Number.POSITIVE_INFINITY
  one.log.append(buildBatch([{ key: 'b' }]), 0)
  await one.log.whenCommitted(2)
  expect(one.log.endOffset).toBe(2)
})

test('a closed log accepts no appends', async () => {
  const one = await openOneLog()
  await put(one, 1)
  await one.directory.removeLog(one.log.identity)
  expect(() => one.log.append(buildBatch([{ key: 'a' }]), 0)).toThrow(/closed/)
})

test('a follower copies a batch from Kafka that has no leader epoch', async () => {
  const one = await openOneLog({}, { cacheBytes: 0 })
  one.log.appendCopy(buildBatch([{ value: 'old', timestamp: 1 }], { leaderEpoch: -1 }), null)
  await put(one, 1)
  expect(spans(await read(one, 0))).toEqual(['0-0', '1-1'])
})
