/**
 * Checks the batches that are read from a segment's file, before a reader gets them:
 *
 * - The checksum of a batch must match its records. If the length of the batch is wrong, the checksum does
 *   not match either.
 * - The leader epoch must match the log's list of epochs.
 * - The base offset must follow the last offset of the previous batch. Without compaction, there are no gaps
 *   between batches or segments.
 *
 * After compaction, offsets may be missing between the batches of a segment. Such a segment has a guard: a
 * file with checksums of all bytes, which are compared during the read. Its epochs are not compared with the
 * list, because epochs may decrease in a log that Kafka wrote. docs/decisions/durability.md
 * has the reasons.
 *
 * Hot path: every batch that a fetch reads from a file is checked here. Functions take separate arguments
 * instead of an object, so that no object is allocated for a batch.
 */

import { CorruptionError } from '../../base/disk.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  batchBytesOf,
  computeCrc,
  crcOf,
  hasPlausibleOffset,
  lastOffsetOf,
  leaderEpochOf,
  magicOf,
} from '../../protocol/record-batch.ts'
import { findIntactBatches, type WholeBatches } from './intact-batches.ts'
import type { LeaderEpochs } from './leader-epochs.ts'
import type { LogSegment } from './log-segment.ts'

/** Number of bytes per read during the search for a batch. */
const PROBE_BYTES = 16 << 10

/**
 * Returns the position of the batch that contains the offset. If compaction has removed this batch, returns
 * the position of the next batch in the segment, or undefined if the segment has no later batch.
 */
export async function findBatch(
  segment: LogSegment,
  fileEnd: number,
  offset: number,
): Promise<number | undefined> {
  const entry = await segment.entryBefore(offset)
  try {
    return await searchFrom(segment, entry, fileEnd, offset)
  } catch (error) {
    if (!(error instanceof CorruptionError) || segment.isDeleted || entry.offset === undefined) throw error
    // The entry may be wrong. If a search from the entry before it fails at a later batch, the log itself is
    // damaged. This is much faster to find out than by reading the whole segment.
    const earlier = await segment.entryBefore(entry.offset - 1)
    await searchFrom(segment, earlier, fileEnd, offset).catch(second => {
      if (!(second instanceof CorruptionError) || second.position > earlier.position) throw second
    })
    if (segment.endOffset !== undefined) await segment.rebuildIndexes()
    return searchFrom(segment, { offset: undefined, position: 0 }, fileEnd, offset)
  }
}

interface IndexedPlace {
  /**
   * Last offset of the batch at `position`. Undefined for the segment's first batch, which has no index
   * entry.
   */
  offset: number | undefined
  position: number
}

async function searchFrom(
  segment: LogSegment,
  from: IndexedPlace,
  fileEnd: number,
  offset: number,
): Promise<number | undefined> {
  const mayHaveGaps = await segment.mayHaveGaps()
  let { position } = from
  let next = from.offset === undefined ? segment.baseOffset : undefined
  while (position < fileEnd) {
    const buffer = await segment.read(position, Math.min(PROBE_BYTES, fileEnd - position))
    let at = 0
    while (at + BATCH_HEADER_BYTES <= buffer.length) {
      const place = position + at
      requireBatch(segment, buffer, at, place, fileEnd)
      const lastOffset = lastOffsetOf(buffer, at)
      if (next === undefined && lastOffset !== from.offset) {
        throw new CorruptionError(
          segment.path,
          place,
          `the index has offset ${from.offset} for the batch here`,
        )
      }
      if (next !== undefined) requireNext(segment, buffer, at, place, next, mayHaveGaps)
      if (lastOffset >= offset) return place
      next = lastOffset + 1
      at += batchBytesOf(buffer, at)
    }
    if (at === 0) throw new CorruptionError(segment.path, position, 'the file is truncated')
    position += at
  }
  if (mayHaveGaps) return undefined
  throw new CorruptionError(segment.path, fileEnd, `offset ${offset} is missing`)
}

/**
 * Checks every whole batch of a buffer, and throws a CorruptionError if one is damaged. `first` is the offset
 * with which the buffer must begin, or −1 if that is unknown. Returns where the whole batches end.
 */
export function checkBatches(
  epochs: LeaderEpochs,
  segment: LogSegment,
  buffer: Buffer,
  position: number,
  mayHaveGaps: boolean,
  fileEnd: number,
  first: number,
): WholeBatches {
  const intact = findIntactBatches(epochs, buffer, mayHaveGaps, first)
  let next = intact?.nextOffset ?? first
  let at = intact?.bytes ?? 0
  let epoch = -1
  let epochEnd = -1
  for (; at + BATCH_HEADER_BYTES <= buffer.length; at += batchBytesOf(buffer, at)) {
    const place = position + at
    requireBatch(segment, buffer, at, place, fileEnd)
    if (at + batchBytesOf(buffer, at) > buffer.length) break
    if (next >= 0) requireNext(segment, buffer, at, place, next, mayHaveGaps)
    if (computeCrc(buffer, at) !== crcOf(buffer, at)) {
      throw new CorruptionError(segment.path, place, 'record batch checksum mismatch')
    }
    const lastOffset = lastOffsetOf(buffer, at)
    if (lastOffset >= epochEnd) ({ epoch, endOffset: epochEnd } = epochs.spanAt(lastOffset))
    if (!mayHaveGaps && leaderEpochOf(buffer, at) !== epoch) {
      throw new CorruptionError(segment.path, place, `epoch ${leaderEpochOf(buffer, at)} instead of ${epoch}`)
    }
    next = lastOffset + 1
  }
  return { bytes: at, nextOffset: next }
}

function requireBatch(segment: LogSegment, buffer: Buffer, at: number, place: number, fileEnd: number): void {
  const bytes = batchBytesOf(buffer, at)
  if (bytes < BATCH_HEADER_BYTES || magicOf(buffer, at) !== 2 || !hasPlausibleOffset(buffer, at)) {
    throw new CorruptionError(segment.path, place, 'no record batch starts here')
  }
  if (place + bytes > fileEnd)
    throw new CorruptionError(segment.path, place, `a batch of ${bytes} bytes is truncated`)
}

function requireNext(
  segment: LogSegment,
  buffer: Buffer,
  at: number,
  place: number,
  next: number,
  mayHaveGaps: boolean,
): void {
  const base = baseOffsetOf(buffer, at)
  if (base === next || (mayHaveGaps && base > next)) return
  throw new CorruptionError(segment.path, place, `offset ${base} instead of ${next}`)
}
