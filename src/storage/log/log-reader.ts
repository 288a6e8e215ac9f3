/**
 * Reads batches from a log: from the tail cache (the newest batches in memory) if the offset is there,
 * otherwise from the segments' files.
 *
 * The result of a read is a slice of the log. Invariants:
 * - A slice consists of whole batches. The first batch contains the requested offset. If compaction has
 *   removed that batch, the slice begins with the next one.
 * - All offsets in a slice are below `limit`.
 * - A slice has at most `bytesMax` bytes. There is one exception: if `needsOne` is set, the first batch is
 *   returned even if it is larger.
 * - Batches from a file are checked before they are returned (`checked-batches.ts`). A slice ends before a
 *   damaged batch. If the first batch is damaged, the read reports this to the log, and throws.
 *
 * Hot path: every fetch at the end of a log runs this code. Functions take separate arguments instead of an
 * object, so that no object is allocated for a call. A read from a file passes few async functions, because
 * each piece pushes their code out of the processor's cache.
 */
import type { BufferRef } from '../../base/buffer-pool.ts'
import { CorruptionError, isSystemError } from '../../base/disk.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { BATCH_HEADER_BYTES, baseOffsetOf, batchBytesOf, lastOffsetOf } from '../../protocol/record-batch.ts'
import { checkBatches, findBatch } from './checked-batches.ts'
import type { DamagedSegments } from './damaged-segments.ts'
import type { LeaderEpochs } from './leader-epochs.ts'
import { type LogSegment, SegmentGoneError } from './log-segment.ts'
import type { FilePiece, ReadAhead } from './read-ahead.ts'
import { segmentsFrom } from './segment-search.ts'
import type { TailEntry } from './tail-cache.ts'

/** The result of a read: consecutive batches from a log. */
export interface LogSlice {
  parts: Buffer[]
  /** References to the memory of `parts`. The caller releases them when it no longer needs the batches. */
  refs: BufferRef[]
  bytes: number
  /** Offset at which the next read continues. */
  nextOffset: number
}

/** The members of `PartitionLog` that a read uses. */
export interface ReadableLog {
  readonly folder: string
  readonly segments: readonly LogSegment[]
  readonly epochs: LeaderEpochs
  readonly readAhead: ReadAhead
  readonly startOffset: number
  readonly committedEnd: number
  readonly damage: Error | undefined
  readonly damagedSegments: DamagedSegments
  readonly isClosed: boolean
  readonly replacing: Promise<void> | undefined
  tailFrom(offset: number): readonly TailEntry[] | undefined
  readableEnd(segment: LogSegment): number
}

/**
 * Minimum number of bytes to read from a file. The size of a batch is not known before it is read, but most
 * batches are smaller than this minimum.
 */
const PROBE_BYTES = 16 << 10

/**
 * Returns batches from `offset` on. Returns them synchronously if they are in the tail cache (the newest
 * batches in memory), otherwise as a promise. Throws OFFSET_OUT_OF_RANGE if the record at `offset` is deleted
 * during the read, and CorruptionError if the first batch is damaged.
 */
export function readLog(
  log: ReadableLog,
  offset: number,
  bytesMax: number,
  limit: number,
  needsOne: boolean,
): LogSlice | Promise<LogSlice> {
  if (offset >= limit || (bytesMax <= 0 && !needsOne))
    return { parts: [], refs: [], bytes: 0, nextOffset: offset }
  const entries = log.tailFrom(offset)
  if (entries) return readTail(entries, offset, bytesMax, limit, needsOne)
  return readFiles(log, offset, bytesMax, limit, needsOne)
}

function readTail(
  entries: readonly TailEntry[],
  offset: number,
  bytesMax: number,
  limit: number,
  needsOne: boolean,
): LogSlice {
  const slice: LogSlice = { parts: [], refs: [], bytes: 0, nextOffset: offset }
  for (const entry of entries) {
    if (entry.baseOffset >= limit) break
    const isWhole =
      entry.baseOffset >= offset && entry.endOffset <= limit && slice.bytes + entry.bytes <= bytesMax
    for (const part of entry.parts) {
      if (isWhole) {
        slice.parts.push(part)
        slice.bytes += part.length
        slice.nextOffset = entry.endOffset
        continue
      }
      if (addBatches(slice, part, offset, bytesMax, limit, needsOne) < part.length) break
    }
    for (const ref of entry.refs) {
      ref.retain()
      slice.refs.push(ref)
    }
    if (!isWhole && slice.bytes >= bytesMax) break
    if (slice.nextOffset < entry.endOffset && slice.nextOffset > entry.baseOffset) break
    if (slice.nextOffset <= entry.baseOffset) break
  }
  return slice
}

/**
 * Adds the batches of a buffer to a slice, beginning with the batch that contains `offset`. Stops before the
 * first batch that would exceed `bytesMax` or `limit`, or that is incomplete. Returns the position in the
 * buffer where it stopped.
 *
 * It also stops before a batch that overlaps the previous one, which franz-go takes for corruption. A bucket
 * has such batches: records that were adopted after a restore fill a part of the batch that skipped them.
 */
export function addBatches(
  slice: LogSlice,
  buffer: Buffer,
  offset: number,
  bytesMax: number,
  limit: number,
  needsOne: boolean,
): number {
  let start = -1
  let at = 0
  while (at + BATCH_HEADER_BYTES <= buffer.length) {
    const bytes = batchBytesOf(buffer, at)
    if (at + bytes > buffer.length) break
    const lastOffset = lastOffsetOf(buffer, at)
    if (lastOffset >= offset) {
      const isFirst = slice.bytes === 0
      if (lastOffset >= limit || (slice.bytes + bytes > bytesMax && !(isFirst && needsOne))) break
      if (!isFirst && baseOffsetOf(buffer, at) < slice.nextOffset) break
      if (start < 0) start = at
      slice.bytes += bytes
      slice.nextOffset = lastOffset + 1
    }
    at += bytes
  }
  if (start >= 0) slice.parts.push(buffer.subarray(start, at))
  return at
}

async function readFiles(
  log: ReadableLog,
  offset: number,
  bytesMax: number,
  limit: number,
  needsOne: boolean,
): Promise<LogSlice> {
  for (;;) {
    try {
      return await readSegments(log, offset, bytesMax, limit, needsOne)
    } catch (error) {
      if (isSystemError(error))
        throw new KafkaError('KAFKA_STORAGE_ERROR', `${log.folder} cannot be read`, { cause: error })
      if (!(error instanceof SegmentGoneError)) throw error
    }
    await waitForReplacement(log, offset)
    // If the log has begun again, it may end before the old limit.
    if (offset >= log.committedEnd) return { parts: [], refs: [], bytes: 0, nextOffset: offset }
    limit = Math.min(limit, log.committedEnd)
  }
}

/**
 * Waits until the log's segments are replaced. The caller must then repeat its read. Throws if the log no
 * longer has the record at `offset`, or can no longer be read.
 */
export async function waitForReplacement(log: ReadableLog, offset: number): Promise<void> {
  await log.replacing
  if (log.damage) throw new KafkaError('KAFKA_STORAGE_ERROR', log.damage.message)
  if (log.isClosed) throw new KafkaError('NOT_LEADER_OR_FOLLOWER', `${log.folder} is closed`)
  if (offset < log.startOffset) throw new KafkaError('OFFSET_OUT_OF_RANGE')
}

async function readSegments(
  log: ReadableLog,
  offset: number,
  bytesMax: number,
  limit: number,
  needsOne: boolean,
): Promise<LogSlice> {
  for (const segment of segmentsFrom(log.segments, offset)) {
    // If the segment begins after `offset`, compaction has removed all records in between. The segment's
    // first records may exist only in memory, so the tail cache is searched first.
    const { baseOffset } = segment
    const entries = baseOffset > offset ? log.tailFrom(baseOffset) : undefined
    if (entries) return readTail(entries, baseOffset, bytesMax, limit, needsOne)
    try {
      const slice = await readSegment(log, segment, offset, bytesMax, limit, needsOne)
      if (slice.nextOffset > offset || slice.bytes > 0 || slice.isBlocked) return slice
    } catch (error) {
      // If the log has begun again, the file and the epochs of a retired segment no longer match.
      if (segment.isDeleted) throw new SegmentGoneError(segment.path)
      log.damagedSegments.report(error, segment)
      throw error
    }
    // Compaction has removed all records of this segment from `offset` on. The next record is in a later
    // segment.
  }
  return { parts: [], refs: [], bytes: 0, nextOffset: offset }
}

type FileSlice = LogSlice & { isBlocked: boolean }

async function readSegment(
  log: ReadableLog,
  segment: LogSegment,
  offset: number,
  bytesMax: number,
  limit: number,
  needsOne: boolean,
): Promise<FileSlice> {
  const fileEnd = log.readableEnd(segment)
  const slice: FileSlice = { parts: [], refs: [], bytes: 0, nextOffset: offset, isBlocked: false }
  if (fileEnd === 0 && segment.baseOffset > offset)
    return atEnd(log, segment, fileEnd, segment.baseOffset, slice)
  const expected = segment.findNext(offset)
  const known = offset === segment.baseOffset && fileEnd >= BATCH_HEADER_BYTES ? 0 : expected
  const position = known ?? (await findBatch(segment, fileEnd, offset))
  if (position === undefined || position + BATCH_HEADER_BYTES > fileEnd)
    return atEnd(log, segment, fileEnd, offset, slice)
  if (position + Math.max(bytesMax, PROBE_BYTES) < fileEnd) await segment.loadOffsetIndex()
  const length = lengthToRead(segment, position, fileEnd, bytesMax)
  const first = known === undefined ? -1 : offset
  const piece = await readPiece(log, segment, position, length, { fileEnd, first }, needsOne)
  slice.refs.push(piece.ref)
  const next = position + addPiece(slice, piece, offset, bytesMax, limit, needsOne)
  slice.isBlocked = slice.bytes === 0 && slice.nextOffset === offset
  if (slice.nextOffset === offset) return slice
  segment.cacheNextPosition(slice.nextOffset, next)
  // This reader has continued where an earlier read ended. It will probably also need the next piece of the
  // file, which is therefore read in advance. A response does this only for its first partition: a second set
  // of pieces would push the first out of the processor's cache before it is sent.
  if (needsOne && expected !== undefined && next + BATCH_HEADER_BYTES < fileEnd) {
    const more = lengthToRead(segment, next, fileEnd, bytesMax)
    log.readAhead.begin(segment, next, more, () =>
      readChecked(log, segment, next, more, { fileEnd, first: slice.nextOffset }),
    )
  }
  return slice
}

/** Works like `addBatches` for an empty slice. A piece that fits as a whole is not walked a second time. */
function addPiece(
  slice: LogSlice,
  { buffer, whole: { bytes, nextOffset } }: FilePiece,
  offset: number,
  bytesMax: number,
  limit: number,
  needsOne: boolean,
): number {
  const fits = bytes > 0 && bytes <= bytesMax && nextOffset <= limit && lastOffsetOf(buffer, 0) >= offset
  if (!fits) return addBatches(slice, buffer, offset, bytesMax, limit, needsOne)
  slice.parts.push(bytes === buffer.length ? buffer : buffer.subarray(0, bytes))
  slice.bytes = bytes
  slice.nextOffset = nextOffset
  return bytes
}

/**
 * Returns the empty slice of a read that has reached the end of a file. Throws if the segment should have the
 * offset.
 */
async function atEnd(
  log: ReadableLog,
  segment: LogSegment,
  fileEnd: number,
  offset: number,
  empty: FileSlice,
): Promise<FileSlice> {
  if (fileEnd !== segment.sizeBytes) return empty
  const lostEnd =
    (await segment.findLostEnd(offset)) ?? (await log.damagedSegments.findUnprovenGap(segment, offset))
  if (lostEnd) throw lostEnd
  return empty
}

interface PieceBounds {
  fileEnd: number
  /** Expected base offset of the first batch that is read, or −1 if it is unknown. */
  first: number
}

/**
 * Returns a piece of a file after its batches were checked. If `needsOne` is set, the piece has at least one
 * whole batch, even if it then exceeds `length`.
 *
 * If a batch is damaged, the piece ends before it. The reader thus gets all good batches before the damage.
 * Its next read begins at the damaged batch, and throws.
 */
async function readPiece(
  log: ReadableLog,
  segment: LogSegment,
  position: number,
  length: number,
  bounds: PieceBounds,
  needsOne: boolean,
): Promise<FilePiece> {
  const ahead = log.readAhead.take(segment, position, length)
  let piece = ahead && (await ahead.catch(() => undefined))
  try {
    piece ??= await readChecked(log, segment, position, length, bounds)
  } catch (error) {
    if (!(error instanceof CorruptionError) || error.position <= position) throw error
    piece = await readChecked(log, segment, position, error.position - position, bounds)
  }
  const { buffer, ref } = piece
  const firstBytes = buffer.length >= BATCH_HEADER_BYTES ? batchBytesOf(buffer, 0) : 0
  if (!needsOne || firstBytes <= buffer.length) return piece
  ref.release()
  return readChecked(log, segment, position, firstBytes, bounds)
}

async function readChecked(
  log: ReadableLog,
  segment: LogSegment,
  position: number,
  length: number,
  { fileEnd, first }: PieceBounds,
): Promise<FilePiece> {
  const { buffer, ref, mayHaveGaps } = await segment.readPooled(position, length)
  try {
    if (buffer.length < length) throw new CorruptionError(segment.path, position, 'the file is truncated')
    const whole = checkBatches(log.epochs, segment, buffer, position, mayHaveGaps, fileEnd, first)
    return { buffer, ref, whole }
  } catch (error) {
    ref.release()
    throw error
  }
}

/**
 * Returns the number of bytes to read. If the index has a batch that begins near the end of the read, the
 * read ends before this batch. Without this rule, most reads would end in the middle of a batch, and the next
 * read would have to read this batch again.
 */
function lengthToRead(segment: LogSegment, position: number, fileEnd: number, bytesMax: number): number {
  const wanted = Math.min(Math.max(bytesMax, PROBE_BYTES), fileEnd - position)
  if (position + wanted === fileEnd) return wanted
  const indexed = segment.indexedPositionIn(position, position + wanted)
  return indexed !== undefined && indexed - position > wanted / 2 ? indexed - position : wanted
}
