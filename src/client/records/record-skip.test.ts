import { expect, test } from 'vitest'
import { replaceFile } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { Compression, type CompressionName } from '../../protocol/compression.ts'
import { buildBatch } from '../../protocol/record.ts'
import type { SkipJob } from './record-skip.ts'
import { skipTask } from './tasks.ts'

const PATH = '/data/0.log'

/** Returns batches of two records, whose keys are `<offset>`. Three of the largest fit into one read. */
function batchesOf(count: number, { valueBytes = 200_000, compression = 'none' as CompressionName } = {}) {
  return Array.from({ length: count }, (_, index) => {
    const records = [2 * index, 2 * index + 1].map(offset => ({
      timestamp: 1_000 + offset,
      key: `<${offset}>`,
      value: 'x'.repeat(valueBytes),
    }))
    return buildBatch(records, { compression, baseOffset: 2 * index })
  })
}

async function skip(batches: Buffer[], job: Partial<SkipJob> = {}) {
  const [disk, bytes] = [new MemoryDisk({ folders: ['/data'] }), Buffer.concat(batches)]
  await replaceFile(disk, PATH, bytes)
  const extent = { path: PATH, start: 0, end: bytes.length }
  const whole = { extent, partition: 0, from: 0, to: Infinity, bytesMax: Infinity, text: 'nowhere' }
  const outcome = await skipTask.run({ ...whole, ...job, topic: 't', schemas: [] }, disk)
  if ('fault' in outcome) throw new Error(outcome.fault)
  return outcome.output
}

test('passes all records that do not match, and tells their size and their times', async () => {
  const batches = batchesOf(8)
  const bytes = Buffer.concat(batches).length
  expect(await skip(batches)).toEqual({ nextOffset: 16, bytes, firstTimestamp: 1_000, lastTimestamp: 1_015 })
})

test.each(Object.keys(Compression) as CompressionName[])(
  'stops at the first record that matches (%s)',
  async compression => {
    const batches = batchesOf(8, { compression })
    for (const offset of [0, 5, 6, 15])
      expect(await skip(batches, { text: `<${offset}>` })).toMatchObject({ nextOffset: offset })
    expect(await skip(batches, { text: '', filter: 'offset > 8' })).toMatchObject({ nextOffset: 9 })
  },
)

test('keeps to its offsets and its bytes', async () => {
  expect(await skip(batchesOf(8), { from: 1, to: 9, text: '<0>' })).toMatchObject({ nextOffset: 9 })
  expect(await skip(batchesOf(8), { bytesMax: 1 })).toMatchObject({ nextOffset: 6 })
})

test.each([
  ['offset', 7],
  ['offset, beyond all that are possible', 0],
  ['length', 9],
  ['last offset', 26],
  ['records', 100],
])('never passes a batch with damage in its %s', async (_, at) => {
  for (const damaged of [0, 2, 3, 6]) {
    const batches = batchesOf(7)
    batches[damaged]![at]! ^= 2
    expect((await skip(batches))?.nextOffset ?? 0).toBeLessThanOrEqual(2 * damaged)
  }
})

test('leaves a missing file, a huge batch and a failing filter to a fetch', async () => {
  expect(await skip([], { extent: { path: '/data/gone.log', start: 0, end: 100 } })).toBeUndefined()
  expect(await skip([], { extent: { path: PATH, start: 0, end: 100 } })).toBeUndefined()
  expect(await skip(batchesOf(1, { valueBytes: 1e6 }))).toBeUndefined()
  expect(await skip(batchesOf(1), { text: '', filter: 'int(key) == 1' })).toBeUndefined()
})
