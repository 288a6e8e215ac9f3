/** Finds committed batches in the files of a log, for a thread that reads them itself. */
import { CorruptionError, type FileExtent, isSystemError } from '../../base/disk.ts'
import { findBatch } from './checked-batches.ts'
import { SegmentGoneError } from './log-segment.ts'
import type { PartitionLog } from './partition-log.ts'
import { findSegmentAt } from './segment-search.ts'

/**
 * Returns the committed rest of a segment, from the batch that contains `offset` on. The reader must check
 * the checksums, and that the offsets have no gap.
 *
 * Returns undefined for a compacted segment, whose offsets only its guard can check, and after any fault of
 * the files, which an ordinary read reports.
 */
export async function locateBatches(log: PartitionLog, offset: number): Promise<FileExtent | undefined> {
  const segment = findSegmentAt(log.segments, offset)
  if (!segment || !log.isUsable || offset < log.startOffset || offset >= log.committedEnd) return undefined
  const committed = log.committedPlace
  const end = segment.baseOffset < committed.segment ? segment.sizeBytes : committed.position
  try {
    if (await segment.mayHaveGaps()) return undefined
    await log.writeOut()
    const start = await findBatch(segment, end, offset)
    return start === undefined ? undefined : { path: segment.path, start, end }
  } catch (error) {
    const isFault = isSystemError(error) || error instanceof CorruptionError
    if (isFault || error instanceof SegmentGoneError || !log.isUsable) return undefined
    throw error
  }
}
