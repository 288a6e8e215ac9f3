/**
 * Recognizes a log that lacks its last batches: after a salvage, a restore, or the garbage collection of
 * 1.0.0-rc.1. Whoever waits for the end of such a log must pass the gap, because nothing else may close it.
 */
import { CorruptionError } from '../../base/disk.ts'
import type { ReadableLog } from './log-reader.ts'
import { findSegmentAt, segmentsFrom } from './segment-search.ts'

/**
 * Returns whether a range, in which a read has found no batch, is a gap. Throws CorruptionError if a damaged
 * guard leaves open whether batches were lost, so that the caller neither skips them nor reads again at once.
 */
export async function isEndGap(log: ReadableLog, from: number, to: number): Promise<boolean> {
  // If the range ends where a segment does, no batch in it can reach beyond its end.
  if (from < log.startOffset || from >= to || findSegmentAt(log.segments, to)?.baseOffset !== to) return false
  for (const segment of segmentsFrom(log.segments, from)) {
    if (segment.baseOffset >= to) break
    if (!(await segment.mayHaveGaps())) return false
    if (await segment.hasDamagedGuard())
      throw new CorruptionError(
        segment.path,
        segment.sizeBytes,
        `no guard explains why offset ${from} is missing`,
      )
  }
  return true
}
