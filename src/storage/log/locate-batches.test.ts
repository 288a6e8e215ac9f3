import { expect, test } from 'vitest'
import {
  append,
  cleanerOf,
  type OneLog,
  openOneLog,
  rollWith,
} from '../../../test/support/fixtures/one-log.ts'
import { readWhole } from '../../base/disk.ts'
import { baseOffsetOf, batchPositions } from '../../protocol/record-batch.ts'
import { locateBatches } from './locate-batches.ts'

const RECORD = { key: 'k', value: 'v' }

/** Opens a log with the batches 0, 2 and 4 in one segment, and 6 in the next. */
async function openFilled(): Promise<OneLog> {
  const one = await openOneLog({ isCompacted: true }, { cacheBytes: 1 << 20 })
  for (let batch = 0; batch < 3; batch++) await append(one, [RECORD, RECORD])
  await rollWith(one, RECORD)
  return one
}

async function batchesAt({ log, disk }: OneLog, offset: number): Promise<number[] | undefined> {
  const extent = await locateBatches(log, offset)
  const bytes = extent && (await readWhole(disk, extent.path)).subarray(extent.start, extent.end)
  return bytes && Array.from(batchPositions(bytes), at => baseOffsetOf(bytes, at))
}

test('finds the rest of a segment in its file, also batches that were only in the journal', async () => {
  const one = await openFilled()
  expect(await batchesAt(one, 6)).toEqual([6])
  expect(await batchesAt(one, 3)).toEqual([2, 4])
  expect(await batchesAt(one, 7)).toBeUndefined()
  await one.close()
  expect(await batchesAt(one, 3)).toBeUndefined()
})

test('finds nothing in a compacted segment', async () => {
  const one = await openFilled()
  await cleanerOf(one).run()
  expect(await batchesAt(one, 5)).toBeUndefined()
  await one.close()
})

test('finds nothing behind a damaged offset', async () => {
  const one = await openFilled()
  await one.log.writeOut()
  one.disk.flip(one.log.segments[0]!.path, 7)
  expect(await batchesAt(one, 1)).toBeUndefined()
  await one.close()
})
