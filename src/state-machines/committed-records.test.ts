import { expect, test } from 'vitest'
import { append, openOneLog, rollWith } from '../../test/support/fixtures/one-log.ts'
import { serve } from '../../test/support/fixtures/one-partition.ts'
import { replaceFile } from '../base/disk.ts'
import { isTransactionMarker } from '../protocol/logged-entry.ts'
import { SegmentRewriter } from '../storage/log/compaction/segment-rewriter.ts'
import { readCommittedPart, readCommittedRecords } from './committed-records.ts'

test('a reader goes on where the log begins now if it begins again meanwhile', async () => {
  const one = await openOneLog()
  await append(one, [{ key: 'old', value: '' }])
  await rollWith(one, { key: 'later', value: '' })
  await one.log.sync()
  const partition = await serve(one)
  const wait = async () => {
    await one.log.restartAt({ offset: 10, epochBefore: 0, producers: [] })
    await append(one, [{ key: 'new', value: '' }])
  }
  one.disk.fail({ on: 'read', wait })
  const parts = await Array.fromAsync(readCommittedRecords(partition, 0), ({ start, end, entries }) => {
    return {
      start,
      end,
      keys: entries.map(entry => (isTransactionMarker(entry) ? 'end' : String(entry.key))),
    }
  })
  expect(parts).toEqual([{ start: 10, end: 11, keys: ['new'] }])
  await one.close()
})

test('a reader reaches the committed end of a log that lacks its last batches', async () => {
  const one = await openOneLog()
  for (const key of ['kept', 'removed']) await append(one, [{ key, value: '' }])
  await one.log.rollEarly()
  const options = { pause: () => undefined, isStopped: () => false }
  const rewriter = new SegmentRewriter(one.log, one.directory.environment, options)
  // As in the salvage of a damaged segment, the rewriter never sees the last batch.
  const batches = rewriter.batchesAt([0])
  await rewriter.rewrite([one.log.segments[0]!], { batches, keep: buffer => buffer })
  const parts = await Array.fromAsync(readCommittedRecords(await serve(one), 0), ({ end, entries }) => {
    return { end, count: entries.length }
  })
  expect(parts).toEqual([
    { end: 1, count: 1 },
    { end: 2, count: 0 },
  ])
  await one.close()
})

test('a reader does not mistake a truncated segment for a gap, even if its guard is unreadable', async () => {
  const one = await openOneLog()
  await append(one, [{ key: 'lost', value: '' }])
  await one.log.rollEarly()
  const segment = one.log.segments[0]!
  await one.close()
  for (const suffix of ['.log', '.guard'] as const)
    await replaceFile(one.disk, segment.file(suffix), Buffer.alloc(0))
  const again = await openOneLog({}, { disk: one.disk, clock: one.clock })
  await expect(readCommittedPart(await serve(again), 0)).rejects.toThrow('offset 0 is missing')
  await again.close()
})
