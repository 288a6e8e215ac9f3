import { expect, test } from 'vitest'
import { type BatchOptions, buildBatch } from '../../protocol/record.ts'
import { AcquiredReader } from './acquired-records.ts'

/** Returns a batch whose records have these offsets, and their offsets as values. */
function batchOf(offsets: number[], options: BatchOptions = {}): Buffer {
  return buildBatch(
    offsets.map(offset => ({ offset, value: Buffer.from(String(offset)) })),
    options,
  )
}

async function read(batches: Buffer[], ranges: [number, number][], reader = new AcquiredReader()) {
  const decoded = await reader.read(
    Buffer.concat(batches),
    ranges.map(([firstOffset, lastOffset]) => ({ firstOffset, lastOffset, deliveryCount: 1 })),
  )
  return decoded.map(found =>
    'record' in found
      ? String(found.record.value)
      : `${found.unreadable ? 'unreadable' : 'gap'} ${found.first}-${found.last}`,
  )
}

test.each(['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const)(
  'finds only the acquired records (%s)',
  async compression => {
    const batches = [batchOf([0, 1, 2, 3], { compression }), batchOf([4, 5, 6], { compression })]
    expect(
      await read(batches, [
        [1, 1],
        [3, 5],
      ]),
    ).toEqual(['1', '3', '4', '5'])
  },
)

test('compacted records and transaction markers are gaps', async () => {
  const batches = [batchOf([1, 3], { lastOffset: 4 }), batchOf([7], { isControl: true }), batchOf([8])]
  expect(await read(batches, [[0, 8]])).toEqual(['gap 0-0', '1', 'gap 2-2', '3', 'gap 4-4', 'gap 5-7', '8'])
})

test('a range that ends in a gap does not swallow the record after it', async () => {
  expect(
    await read(
      [batchOf([0, 5, 6])],
      [
        [0, 2],
        [5, 6],
      ],
    ),
  ).toEqual(['0', 'gap 1-2', '5', '6'])
})

test('records of a damaged or missing batch are unreadable, and never gaps', async () => {
  const damaged = batchOf([0, 1])
  damaged[damaged.length - 2]! ^= 1
  const batches = [damaged, batchOf([2]), batchOf([3, 4]).subarray(0, 65)]
  expect(await read(batches, [[0, 4]])).toEqual(['unreadable 0-1', '2', 'unreadable 3-4'])
})

test('continues in a batch without reading it again, and begins again for an earlier record', async () => {
  const [reader, batch] = [new AcquiredReader(), batchOf([0, 1, 2, 3])]
  expect(await read([batch], [[0, 1]], reader)).toEqual(['0', '1'])
  const withoutRecords = Buffer.from(batch).fill(0, 61)
  expect(await read([withoutRecords], [[2, 2]], reader)).toEqual(['2'])
  expect(await read([batch], [[1, 1]], reader)).toEqual(['1'])
})
