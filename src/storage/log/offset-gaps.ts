/**
 * Recognizes offsets that have no batch: after compaction, a salvage, a restore, or the garbage collection of
 * 1.0.0-rc.1. Whoever waits for the end of such a gap must pass it, because no later batch may ever follow.
 */
import { baseOffsetOf } from '../../protocol/record-batch.ts'
import { UnprovenGapError } from './damaged-segments.ts'
import { type ReadableLog, readLog } from './log-reader.ts'
import { findSegmentAt, segmentsFrom } from './segment-search.ts'

type CleanedLog = ReadableLog & { readonly cleanedTo: number }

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
    if (await segment.hasDamagedGuard()) throw new UnprovenGapError(segment, from)
  }
  return true
}

/**
 * Works like `isEndGap`, but `to` may be anywhere in a segment, as a last stable offset or a high watermark
 * is. If a later batch must decide, this costs a second read.
 */
export async function isGap(log: CleanedLog, from: number, to: number): Promise<boolean> {
  // In this order, because a compacted segment may also have lost batches.
  if ((await isEndGap(log, from, to)) || to <= Math.min(log.cleanedTo, log.committedEnd)) return true
  if (to >= log.committedEnd) return false
  const next = await findNextBatch(log, from, log.committedEnd)
  return next !== undefined && next >= to
}

/** Returns the base offset of the first batch from `offset` on, or undefined if none ends below `limit`. */
async function findNextBatch(log: ReadableLog, offset: number, limit: number): Promise<number | undefined> {
  const { parts, refs } = await readLog(log, offset, 1, limit, true)
  const baseOffset = parts[0] && baseOffsetOf(parts[0], 0)
  for (const ref of refs) ref.release()
  return baseOffset
}

/**
 * What a log knows of a range of offsets. `batches`: it has some. `compacted`: it had the range, and has no
 * batch of it left. `nothing`: it has no batch, but this proves nothing.
 */
export type GapEvidence = 'batches' | 'compacted' | 'nothing'

/** Tells a replica with an unproven gap what this log has there. Throws if the range cannot be read. */
export async function findGapEvidence(
  log: ReadableLog & { readonly durableEnd: number },
  from: number,
  to: number,
): Promise<GapEvidence> {
  const start = Math.max(from, log.startOffset)
  if (start >= to) return 'nothing'
  try {
    const next = await findNextBatch(log, start, log.durableEnd)
    if (next !== undefined && next < to) return 'batches'
    return start === from && to <= log.committedEnd ? 'compacted' : 'nothing'
  } catch (error) {
    if (!(error instanceof UnprovenGapError)) throw error
    return (await findGapEvidence(log, error.endOffset, to)) === 'batches' ? 'batches' : 'nothing'
  }
}
