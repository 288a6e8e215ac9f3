/**
 * Finds the exact record for a timestamp.
 *
 * The search begins at the offset that the time index returns. It skips batches whose largest timestamp is
 * too small, and decodes only a batch that can contain the record.
 */
import { CorruptionError } from '../../base/disk.ts'
import { currentTimestamp, type OpenBatch } from '../../protocol/record.ts'
import { batchBytesOf, lastOffsetOf, leaderEpochOf, maxTimestampOf } from '../../protocol/record-batch.ts'
import { waitForReplacement } from './log-reader.ts'
import { type LogSegment, SegmentGoneError } from './log-segment.ts'
import type { PartitionLog } from './partition-log.ts'
import { segmentsFrom } from './segment-search.ts'

/** A record that was found by its timestamp. */
export interface TimestampedOffset {
  offset: number
  timestamp: number
  leaderEpoch: number
}

/** The batches that a search reads: those of a log, or those of both tiers of a partition. */
export type RecordSource = Pick<PartitionLog, 'startOffset' | 'decompressor' | 'read'>

const CHUNK_BYTES = 1 << 20

/**
 * Returns the first record that has this timestamp or a later one. Ignores records at or after the offset
 * `limit`. Returns undefined if there is no such record.
 */
export function findOffsetAtTimestamp(
  log: PartitionLog,
  timestamp: number,
  limit: number,
  records: RecordSource = log,
): Promise<TimestampedOffset | undefined> {
  return onWholeLog(log, () => findAt(log, timestamp, limit, records))
}

/**
 * Returns the record with the largest timestamp. If several records have this timestamp, returns the first.
 * Ignores records at or after the offset `limit`.
 */
export function findLargestTimestamp(
  log: PartitionLog,
  limit: number,
  records: RecordSource = log,
): Promise<TimestampedOffset | undefined> {
  return onWholeLog(log, () => findLargest(log, limit, records))
}

/** Works like `LogSegment.largestTimestamp`, but also throws if the segment may have lost its end. */
export async function largestTimestampOf(log: PartitionLog, segment: LogSegment) {
  // Without a guard, only a walk finds where the batches end. The repair does that, and writes a new guard.
  const gap = await log.damagedSegments.findUnprovenGap(segment, segment.baseOffset)
  if (gap) throw new CorruptionError(segment.path, 0, 'its guard is damaged')
  return segment.largestTimestamp()
}

/** Runs a search, and repeats it if compaction or retention removes a segment in the meantime. */
async function onWholeLog<T>(log: PartitionLog, search: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await search()
    } catch (error) {
      log.damagedSegments.report(error)
      if (!(error instanceof SegmentGoneError)) throw error
    }
    await waitForReplacement(log, log.endOffset)
  }
}

async function findAt(
  log: PartitionLog,
  timestamp: number,
  limit: number,
  records: RecordSource,
): Promise<TimestampedOffset | undefined> {
  for (const segment of segmentsFrom(log.segments, log.startOffset)) {
    if (segment.baseOffset >= limit) continue
    const largest = await largestTimestampOf(log, segment)
    if (largest.timestamp < timestamp) continue
    const from = Math.max(await segment.offsetBeforeTimestamp(timestamp), log.startOffset)
    const found = await searchFrom(records, from, limit, time => time >= timestamp)
    if (found) return found
  }
  return undefined
}

/**
 * Searches the segment with the largest timestamp first. The record with that timestamp may be below the log
 * start, removed by compaction, or not readable yet. In these cases, the largest timestamp of the other
 * records is not known, so the whole segment is read.
 */
async function findLargest(
  log: PartitionLog,
  limit: number,
  records: RecordSource,
): Promise<TimestampedOffset | undefined> {
  const candidates: { segment: LogSegment; timestamp: number }[] = []
  for (const segment of segmentsFrom(log.segments, log.startOffset)) {
    const { timestamp } = await largestTimestampOf(log, segment)
    if (segment.baseOffset < limit && timestamp >= 0) candidates.push({ segment, timestamp })
  }
  candidates.sort((a, b) => b.timestamp - a.timestamp || a.segment.baseOffset - b.segment.baseOffset)
  let best: TimestampedOffset | undefined
  for (const { segment, timestamp } of candidates) {
    if (best && timestamp < best.timestamp) break
    const end = Math.min(segment.endOffset ?? limit, limit)
    const from = await segment.offsetBeforeTimestamp(timestamp)
    const found =
      (await searchFrom(records, from, end, time => time >= timestamp)) ??
      (await scanLargest(records, segment.baseOffset, end))
    if (found && (!best || isAhead(found, best))) best = found
  }
  return best
}

/** Whether `a` has a later timestamp than `b`, or the same timestamp and a lower offset. */
export function isAhead(a: TimestampedOffset, b: TimestampedOffset): boolean {
  return a.timestamp > b.timestamp || (a.timestamp === b.timestamp && a.offset < b.offset)
}

/**
 * Returns the first matching record. Searches the whole batch that contains `from`, including the records
 * before `from`. This is necessary because an entry of the time index has only the last offset of its batch.
 */
export async function searchFrom(
  log: RecordSource,
  from: number,
  limit: number,
  matches: (timestamp: number) => boolean,
): Promise<TimestampedOffset | undefined> {
  let first: TimestampedOffset | undefined
  await visitMatches(log, from, limit, matches, found => {
    first = found
    return false
  })
  return first
}

/** Reads all records in a range, and returns the first one with the largest timestamp. */
export async function scanLargest(
  log: RecordSource,
  from: number,
  limit: number,
): Promise<TimestampedOffset | undefined> {
  let best: TimestampedOffset | undefined
  const isLater = (timestamp: number) => timestamp > (best?.timestamp ?? -1)
  await visitMatches(log, from, limit, isLater, found => {
    best = found
    return true
  })
  return best
}

/**
 * Yields the log's bytes piece by piece. The caller must not use a piece after it has requested the next one,
 * because the memory is then released.
 */
async function* partsOf(log: RecordSource, from: number, limit: number): AsyncGenerator<readonly Buffer[]> {
  for (let offset = from; offset < limit;) {
    const slice = await log.read(offset, CHUNK_BYTES, limit, true)
    try {
      yield slice.parts
    } finally {
      for (const ref of slice.refs) ref.release()
    }
    if (slice.bytes === 0 && slice.nextOffset === offset) return
    offset = slice.nextOffset
  }
}

/** Calls `visit` for each record with a matching timestamp, until it returns false. */
async function visitMatches(
  log: RecordSource,
  from: number,
  limit: number,
  matches: (timestamp: number) => boolean,
  visit: (found: TimestampedOffset) => boolean,
): Promise<void> {
  const { decompressor } = log
  const search = (batch: OpenBatch, leaderEpoch: number) =>
    decompressor.walk(batch, () => {
      const offset = batch.baseOffset + batch.cursor.offsetDelta
      const timestamp = currentTimestamp(batch)
      const isMatch = matches(timestamp) && offset >= log.startOffset && offset < limit
      return !isMatch || visit({ offset, timestamp, leaderEpoch })
    })
  for await (const parts of partsOf(log, Math.max(from, log.startOffset), limit)) {
    for (const part of parts) {
      for (let at = 0; at < part.length; at += batchBytesOf(part, at)) {
        if (lastOffsetOf(part, at) < log.startOffset || !matches(maxTimestampOf(part, at))) continue
        if (!(await decompressor.open(part, at, batch => search(batch, leaderEpochOf(part, at))))) return
      }
    }
  }
}
