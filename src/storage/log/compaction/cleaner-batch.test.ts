import { describe, expect, test, vi } from 'vitest'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { countWalkedItems } from '../../../../test/support/fixtures/dense-batches.ts'
import type { CompressionName } from '../../../protocol/compression.ts'
import { Decompressor } from '../../../protocol/decompressor.ts'
import { type BatchOptions, buildBatch, readRecords } from '../../../protocol/record.ts'
import {
  BASE_TIMESTAMP_AT,
  baseOffsetOf,
  baseSequenceOf,
  codecOf,
  hasDeleteHorizon,
  lastOffsetOf,
  leaderEpochOf,
  maxTimestampOf,
  producerEpochOf,
  producerIdOf,
  readInt64,
  recordCountOf,
  timestampTypeOf,
} from '../../../protocol/record-batch.ts'
import { findCorruption } from '../../../protocol/record-batch-check.ts'
import {
  buildControlBatch,
  buildEndTransactionMarker,
  ControlType,
} from '../../../protocol/record-control.ts'
import { RecordCursor } from '../../../protocol/record-cursor.ts'
import type { RecordInput } from '../../../protocol/record-writer.ts'
import { findEndMarker } from '../producers/end-marker.ts'
import { type CleaningRules, cleanBatch } from './cleaner-batch.ts'
import { CleanerTransactions } from './cleaner-transactions.ts'
import { OffsetMap } from './offset-map.ts'

const NOW = 1_700_000_000_000
const DAY = 86_400_000

/**
 * Returns the rules for compacting a batch. `offsets` has the last offset of each key. Compaction has read
 * only the keys of records up to the offset `latest`.
 */
function rulesOf(
  offsets: Record<string, number>,
  more: Partial<CleaningRules> = {},
  latest = 1_000,
): CleaningRules {
  const keys = new OffsetMap(1 << 16)
  for (const [key, offset] of Object.entries(offsets).sort((a, b) => a[1] - b[1]))
    keys.put(Buffer.from(key), offset)
  keys.latestOffset = latest
  const { nowMs = NOW } = more
  return {
    keys,
    decompressor: new Decompressor(new ManualClock()),
    nowMs,
    ageOf: timestampMs => nowMs - timestampMs,
    deleteRetentionMs: DAY,
    floor: 1_000,
    producers: new Map(),
    transactions: new CleanerTransactions([]),
    markersTo: 1_000,
    ...more,
  }
}

/** Returns the state of producer 5, whose last batch ends at `lastOffset`. */
function producer5(lastOffset: number, producerEpoch = 2) {
  return new Map([[5, { lastOffset, producerEpoch }]])
}

const abc: RecordInput[] = [
  { key: 'a', value: '1', timestamp: NOW - 3, headers: [{ key: 'h', value: 'x' }] },
  { key: 'b', value: '2', timestamp: NOW - 1 },
  { key: 'c', value: '3', timestamp: NOW - 2 },
]

async function clean(
  records: readonly RecordInput[],
  rules: CleaningRules,
  options: BatchOptions = {},
): Promise<Buffer | undefined> {
  const cleaned = await cleanBatch(
    buildBatch(records, { baseOffset: 10, leaderEpoch: 3, ...options }),
    0,
    rules,
  )
  if (cleaned) expect(findCorruption(cleaned, 0, cleaned.length)).toBeUndefined()
  return cleaned
}

function linesOf(batch: Buffer | undefined): string[] | undefined {
  return batch && readRecords(batch).map(({ offset, key, value }) => `${offset} ${key}=${value}`)
}

test('a batch stays the same, byte for byte, if no later record has one of its keys', async () => {
  const batch = buildBatch(abc, { baseOffset: 10 })
  const cleaned = await cleanBatch(batch, 0, rulesOf({ a: 10, b: 11, c: 12 }))
  expect(cleaned?.buffer).toBe(batch.buffer)
  expect(cleaned).toEqual(batch)
})

test('removes records with a later record of the same key, and changes nothing in the others', async () => {
  const cleaned = (await clean(abc, rulesOf({ a: 10, b: 50, c: 12 })))!
  expect(readRecords(cleaned)).toEqual(
    readRecords(buildBatch(abc, { baseOffset: 10 })).filter(({ offset }) => offset !== 11),
  )
  expect(maxTimestampOf(cleaned, 0)).toBe(NOW - 2)
})

test('does not decode headers, of which a small batch can have millions', async () => {
  using decoding = vi.spyOn(RecordCursor.prototype, 'headers', 'get')
  await clean(abc, rulesOf({ a: 10, b: 50, c: 12 }))
  expect(decoding).not.toHaveBeenCalled()
})

test('base offset, last offset, epoch and sequences never change', async () => {
  const options = { producerId: 5, producerEpoch: 2, baseSequence: 7 }
  const cleaned = (await clean(abc, rulesOf({ a: 50, b: 11, c: 51 }), options))!
  expect(linesOf(cleaned)).toEqual(['11 b=2'])
  const at = [baseOffsetOf, lastOffsetOf, leaderEpochOf, producerIdOf, producerEpochOf, baseSequenceOf]
  expect(at.map(read => read(cleaned, 0))).toEqual([10, 12, 3, 5, 2, 7])
})

test('removes a batch when none of its records is left', async () => {
  expect(await clean(abc, rulesOf({ a: 50, b: 51, c: 52 }))).toBeUndefined()
})

test('keeps the last batch of a producer, even if it is empty, so that its sequence is known', async () => {
  const options = { producerId: 5, producerEpoch: 2, baseSequence: 7 }
  const gone = { a: 50, b: 51, c: 52 }
  const cleaned = (await clean(abc, rulesOf(gone, { producers: producer5(12) }), options))!
  expect([recordCountOf(cleaned, 0), lastOffsetOf(cleaned, 0), baseSequenceOf(cleaned, 0)]).toEqual([
    0, 12, 7,
  ])
  expect(maxTimestampOf(cleaned, 0)).toBe(NOW - 1)
  expect(await clean(abc, rulesOf(gone, { producers: producer5(99) }), options)).toBeUndefined()
})

test('removes an emptied batch after a later one of the same producer', async () => {
  const rules = rulesOf({ a: 50, b: 51, c: 52 }, { producers: producer5(12) })
  const empty = (await clean(abc, rules, { producerId: 5, producerEpoch: 2, baseSequence: 7 }))!
  expect(await cleanBatch(empty, 0, rules)).toEqual(empty)
  expect(await cleanBatch(empty, 0, rulesOf({}, { producers: producer5(60) }))).toBeUndefined()
})

test('keeps all records after the part whose keys were read, even those without a key', async () => {
  const records = [{ key: 'a', value: '1' }, { value: '2' }, { key: 'c', value: '3' }]
  expect(linesOf(await clean(records, rulesOf({}, {}, 10)))).toEqual(['10 a=1', '11 null=2', '12 c=3'])
})

test('removes a record without a key', async () => {
  expect(linesOf(await clean([{ value: 'x' }, { key: 'a', value: '1' }], rulesOf({ a: 11 })))).toEqual([
    '11 a=1',
  ])
})

test('keeps a tombstone that it finds first, and notes in its batch when it may be removed', async () => {
  const cleaned = (await clean([{ key: 'a', value: null, timestamp: NOW - 5 }], rulesOf({ a: 10 })))!
  expect(hasDeleteHorizon(cleaned, 0)).toBe(true)
  expect(readInt64(cleaned, BASE_TIMESTAMP_AT)).toBe(NOW + DAY)
  expect(readRecords(cleaned)[0]).toMatchObject({ offset: 10, timestamp: NOW - 5, value: null })
})

test('removes a tombstone at its delete horizon, and not before', async () => {
  const cleaned = (await clean([{ key: 'a', value: null, timestamp: NOW - 5 }], rulesOf({ a: 10 })))!
  expect(await cleanBatch(cleaned, 0, rulesOf({ a: 10 }, { nowMs: NOW + DAY - 1 }))).toEqual(cleaned)
  expect(await cleanBatch(cleaned, 0, rulesOf({ a: 10 }, { nowMs: NOW + DAY }))).toBeUndefined()
})

test('keeps the delete horizon when other records of the batch are removed', async () => {
  const batch = (await clean(
    [
      { key: 'a', value: null },
      { key: 'b', value: '1' },
    ],
    rulesOf({ a: 10, b: 11 }),
  ))!
  const later = (await cleanBatch(batch, 0, rulesOf({ a: 10, b: 50 }, { nowMs: NOW + 1_000 })))!
  expect(linesOf(later)).toEqual(['10 a=null'])
  expect(readInt64(later, BASE_TIMESTAMP_AT)).toBe(NOW + DAY)
})

test('keeps an expired tombstone at or after the compaction floor', async () => {
  const batch = (await clean([{ key: 'a', value: null }], rulesOf({ a: 10 })))!
  const late = { nowMs: NOW + 2 * DAY }
  expect(await cleanBatch(batch, 0, rulesOf({ a: 10 }, { ...late, floor: 10 }))).toEqual(batch)
  expect(await cleanBatch(batch, 0, rulesOf({ a: 10 }, { ...late, floor: 11 }))).toBeUndefined()
})

test('sets no delete horizon for a tombstone after the part whose keys were read', async () => {
  const records: RecordInput[] = [
    { key: 'a', value: null },
    { key: 'b', value: null },
  ]
  expect(hasDeleteHorizon((await clean(records, rulesOf({ a: 10 }, {}, 10)))!, 0)).toBe(false)
})

test('sets no delete horizon if tombstones are kept forever', async () => {
  const cleaned = (await clean(
    [{ key: 'a', value: null }],
    rulesOf({ a: 10 }, { deleteRetentionMs: Infinity }),
  ))!
  expect(hasDeleteHorizon(cleaned, 0)).toBe(false)
})

test('an empty value is not a tombstone', async () => {
  expect(hasDeleteHorizon((await clean([{ key: 'a', value: '' }], rulesOf({ a: 10 })))!, 0)).toBe(false)
})

test.each(['gzip', 'snappy', 'lz4', 'zstd'] as CompressionName[])(
  'compresses a %s batch with the same codec again',
  async name => {
    const cleaned = (await clean(abc, rulesOf({ a: 10, b: 50, c: 12 }), { compression: name }))!
    expect(linesOf(cleaned)).toEqual(['10 a=1', '12 c=3'])
    expect(codecOf(cleaned, 0)).toBe(['none', 'gzip', 'snappy', 'lz4', 'zstd'].indexOf(name))
  },
)

test('keeps the log append time', async () => {
  const options: BatchOptions = { timestampType: 'LogAppendTime', maxTimestamp: NOW + 7 }
  const cleaned = (await clean(abc, rulesOf({ a: 10, b: 50, c: 12 }), options))!
  expect(timestampTypeOf(cleaned, 0)).toBe('LogAppendTime')
  expect(readRecords(cleaned).map(({ timestamp }) => timestamp)).toEqual([NOW + 7, NOW + 7])
})

test('keeps control batches that end no transaction', async () => {
  const leader = buildControlBatch({ type: ControlType.LEADER_CHANGE, value: Buffer.alloc(8) }, NOW)
  expect(await cleanBatch(leader, 0, rulesOf({}))).toEqual(leader)
})

describe('transactions', () => {
  const producer = { producerId: 5, producerEpoch: 2 }
  const data = { ...producer, baseSequence: 7, isTransactional: true }
  const marker = (baseOffset: number) =>
    buildEndTransactionMarker({ ...producer, isCommit: false, coordinatorEpoch: 1 }, NOW, {
      baseOffset,
      leaderEpoch: 3,
    })
  const aborted = (more: Partial<CleaningRules> = {}) => {
    const transactions = [{ producerId: 5, firstOffset: 10, lastOffset: 13, lastStableOffset: 14 }]
    return rulesOf({ a: 10, b: 11, c: 12 }, { transactions: new CleanerTransactions(transactions), ...more })
  }

  test('removes the records of an aborted transaction, and keeps its marker in the same round', async () => {
    const rules = aborted()
    expect(await clean(abc, rules, data)).toBeUndefined()
    expect(await cleanBatch(marker(13), 0, rules)).toEqual(marker(13))
    expect(rules.transactions.takeAborted()).toHaveLength(1)
    expect(await clean(abc, rules, { ...data, baseOffset: 20 })).toBeDefined()
  })

  test('keeps the last batch of a producer without its aborted records', async () => {
    const cleaned = (await clean(abc, aborted({ producers: producer5(12) }), data))!
    expect([recordCountOf(cleaned, 0), lastOffsetOf(cleaned, 0)]).toEqual([0, 12])
  })

  test('removes a marker at its delete horizon, if no batch of its transaction is left', async () => {
    const first = (await cleanBatch(marker(13), 0, aborted()))!
    expect(findCorruption(first, 0, first.length)).toBeUndefined()
    expect(hasDeleteHorizon(first, 0)).toBe(true)
    expect(findEndMarker(first, 0)).toEqual(findEndMarker(marker(13), 0))
    expect(await cleanBatch(first, 0, aborted({ nowMs: NOW + DAY - 1 }))).toEqual(first)
    const late = { nowMs: NOW + DAY }
    expect(await cleanBatch(first, 0, aborted(late))).toBeUndefined()
    for (const reason of [{ floor: 13 }, { markersTo: 13 }, { producers: producer5(-1) }])
      expect(await cleanBatch(first, 0, aborted({ ...late, ...reason })), JSON.stringify(reason)).toEqual(
        first,
      )
    expect(await cleanBatch(first, 0, aborted({ ...late, producers: producer5(-1, 3) }))).toBeUndefined()
  })
})

test('refuses a batch that decompresses to an extreme size', async () => {
  const bomb = [{ key: 'a', value: Buffer.alloc(40 << 20) }]
  await expect(() => clean(bomb, rulesOf({ a: 10 }), { compression: 'gzip' })).rejects.toThrow(/more than/)
})

test('reads a stored batch although the limits for new ones would refuse it', async () => {
  const records = [{ key: 'a', value: Buffer.alloc(1_300_000), timestamp: NOW }]
  const batch = buildBatch(records, { baseOffset: 10, leaderEpoch: 3, compression: 'zstd' })
  const decompressor = new Decompressor(new ManualClock(), { outputBytesMax: 1 << 20, ratioMax: 1_000 })
  expect(await cleanBatch(batch, 0, rulesOf({ a: 10 }, { decompressor }))).toEqual(batch)
})

test.each([5_000, 20_000])('rebuilds a batch of %i records in steps of the same size', async count => {
  const records = Array.from({ length: count }, (_, i) => ({
    key: i === 0 ? 'old' : 'k',
    value: '',
    timestamp: NOW + i,
  }))
  const rules = rulesOf({ old: 900 })
  const { result, itemsMax } = await countWalkedItems(() => clean(records, rules, { compression: 'zstd' }))
  expect(itemsMax).toBeLessThanOrEqual(4_096)
  const kept = records.slice(1).map((record, i) => ({ ...record, offset: 11 + i }))
  expect(readRecords(result!).map(({ offset, timestamp }) => [offset, timestamp])).toEqual(
    kept.map(({ offset, timestamp }) => [offset, timestamp]),
  )
})
