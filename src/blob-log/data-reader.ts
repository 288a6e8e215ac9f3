/**
 * Reads the values of data records from the log. The index knows where a record was in its batch, and the
 * segment's offset index knows where that batch is now. So no rewrite of a segment changes an index entry.
 *
 *     the batch has its old size          read only the record
 *     garbage collection has thinned it   read the batch, and search it
 *     anything else, or any failure       `PartitionLog.read`, which has the tail cache, and reports damage
 *
 * Invariants:
 * - A position is only a hint. Bytes are served if they match the record's checksum in the index, or if
 *   `PartitionLog.read` has checked their batch.
 * - The checksum covers the key, because all blocks that end with their own CRC-32C have the same checksum.
 */

import type { BufferPool } from '../base/buffer-pool.ts'
import { crc32c, crc32cResetWord } from '../base/crc32c.ts'
import { CorruptionError } from '../base/disk.ts'
import type { SchedulingGroup } from '../base/scheduling/scheduling-group.ts'
import type { Semaphore } from '../base/semaphore.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { Compression } from '../protocol/compression.ts'
import { KafkaError } from '../protocol/errors.ts'
import type { LoggedRecord } from '../protocol/logged-entry.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  batchBytesOf,
  codecOf,
  lastOffsetOf,
} from '../protocol/record-batch.ts'
import { RecordCursor } from '../protocol/record-cursor.ts'
import { varintBytes } from '../protocol/record-writer.ts'
import { readCommittedRecords } from '../state-machines/committed-records.ts'
import type { LogSegment } from '../storage/log/log-segment.ts'
import type { PartitionLog } from '../storage/log/partition-log.ts'
import { findSegmentAt } from '../storage/log/segment-search.ts'

/** A hint: checksum (4) │ position of the key (3) │ size of the batch (3) │ later offsets (2) */
const [KEY_POSITION_AT, BATCH_BYTES_AT, LATER_OFFSETS_AT] = [4, 7, 10]
export const HINT_BYTES = 12

/** Reading this many bytes in vain costs less than another call in the thread pool. */
const GAP_BYTES_MAX = 16 << 10
/** A megabyte of values, with their keys and headers. */
const READ_BYTES_MAX = (1 << 20) + (16 << 10)
/** So many bytes of values are checked in one step, and handed over while they are in the cache. */
const STEP_BYTES = 256 << 10
/** Records whose offsets differ by no more than this share a call of `PartitionLog.read`. */
const GAP_OFFSETS_MAX = 4
/** That call takes this much more than the values, so that it usually gets their whole batches at once. */
const BATCH_SPARE_BYTES = 1_024
const RECORD_SPARE_BYTES = 128

export interface DataReaderOptions {
  readonly partition: Partition
  /** Bounds the reads of all blob logs, and so their memory. */
  readonly readSlots: Semaphore
  readonly pool: BufferPool
  readonly backgroundWork: SchedulingGroup
}

/** A data record that is to be read. Hot path: a read allocates nothing else for a record. */
export class DataPointer {
  readonly offset: number
  readonly valueBytes: number
  /** Where the caller wants the value: an index in a list, or a position in a buffer. */
  readonly place: number
  /** The size of the part that no rewrite changes: from the key to the end of the value. */
  readonly checkedBytes: number
  /** The checksum of that part as an int32. Without a hint, that of the key. */
  checksum = 0
  /** The rest of the hint. `batchBytes` is 0 if there is none. */
  keyAt = 0
  batchBytes = 0
  laterOffsets = 0
  /** The position of the key in the segment, if `isExact`. Otherwise that of a batch before the key. */
  position = 0
  isExact = false

  constructor(offset: number, keyBytes: number, valueBytes: number, place: number) {
    this.offset = offset
    this.valueBytes = valueBytes
    this.place = place
    this.checkedBytes = checkedBytesOf(keyBytes, valueBytes)
  }

  readHint(entry: Buffer, at: number): void {
    this.checksum = (uint24(entry, at) << 8) | entry[at + 3]!
    this.keyAt = uint24(entry, at + KEY_POSITION_AT)
    this.batchBytes = uint24(entry, at + BATCH_BYTES_AT)
    this.laterOffsets = (entry[at + LATER_OFFSETS_AT]! << 8) | entry[at + LATER_OFFSETS_AT + 1]!
  }

  /** Returns whether a record from a checked batch is the one that the index has seen. */
  matches({ offset, key, value }: LoggedRecord): boolean {
    if (offset !== this.offset || value?.length !== this.valueBytes) return false
    const length = this.batchBytes > 0 ? checkedBytesOf(key.length, value.length) : key.length
    return (crc32c(new Uint8Array(key.buffer, key.byteOffset, length), 0, length) | 0) === this.checksum
  }
}

/** Gets a value as a range of a buffer, which is valid only during the call. */
export type TakeValue = (bytes: Buffer, start: number, end: number, place: number) => void

interface Extent extends Record<'start' | 'end', number> {
  readonly segment: LogSegment
}

/** Records that one read of a file gets. */
interface Run extends Extent {
  readonly pointers: DataPointer[]
}

/** Returns whether the records of a batch can have hints. Those of a command always can. */
export function allowsHints(batch: Buffer, firstOffset: number): boolean {
  const fits = batch.length < 2 ** 24 && lastOffsetOf(batch, 0) - firstOffset < 2 ** 16
  return fits && codecOf(batch, 0) === Compression.none
}

/** Writes the hint for a record whose key and value are slices of a checked batch. */
export function writeHint(entry: Buffer, at: number, { key, value, offset }: LoggedRecord, batch: Buffer) {
  const keyAt = key.byteOffset - batch.byteOffset
  entry.writeUInt32BE(crc32c(batch, keyAt, keyAt + checkedBytesOf(key.length, value!.length)), at)
  entry.writeUIntBE(keyAt, at + KEY_POSITION_AT, 3)
  entry.writeUIntBE(batch.length, at + BATCH_BYTES_AT, 3)
  entry.writeUInt16BE(lastOffsetOf(batch, 0) - offset, at + LATER_OFFSETS_AT)
}

/**
 * Calls `take` with the value of each record, or rejects with CORRUPT_MESSAGE. The file is read straight into
 * `memory` if `take` can then move each value to its `place` there without overwriting a later one.
 */
export function readValues(
  options: DataReaderOptions,
  pointers: DataPointer[],
  take: TakeValue,
  memory?: Buffer,
): Promise<void> {
  const { log } = options.partition
  const { located, others } = planReads(log, pointers)
  const isInPlace = memory && located.length === 1 && others.length === 0 && fitsInPlace(located[0]!, memory)
  const reads = located.map(run => readRun(options, log, run, take, isInPlace ? memory : undefined))
  for (const run of others) reads.push(options.readSlots.run(() => readBatches(options.partition, run, take)))
  if (reads.length === 1) return reads[0]!
  // After a failure too, no read may call `take` when the caller has its memory back.
  return Promise.allSettled(reads).then(outcomes => {
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  })
}

function fitsInPlace({ start, end, pointers }: Run, memory: Buffer): boolean {
  return end - start <= memory.length && pointers.every(({ place, position }) => place <= position - start)
}

/** Groups records that are near each other, in a file or else in the log. */
function planReads(log: PartitionLog, pointers: DataPointer[]) {
  const located: Run[] = []
  const others: DataPointer[][] = []
  const isSorted = pointers.every(({ offset }, at) => at === 0 || pointers[at - 1]!.offset <= offset)
  let batch: ReturnType<typeof locateBatch>
  let lastOffset = -1
  for (const pointer of isSorted ? pointers : pointers.toSorted((a, b) => a.offset - b.offset)) {
    const { batchBytes, offset } = pointer
    if (batchBytes > 0 && offset > lastOffset) {
      lastOffset = offset + pointer.laterOffsets
      batch = locateBatch(log, lastOffset, batchBytes)
    }
    if (batchBytes > 0 && batch) addToRuns(located, pointer, batch)
    else if (others.length > 0 && offset - others.at(-1)!.at(-1)!.offset <= GAP_OFFSETS_MAX)
      others.at(-1)!.push(pointer)
    else others.push([pointer])
  }
  return { located, others }
}

function addToRuns(runs: Run[], pointer: DataPointer, batch: Extent & { isExact: boolean }): void {
  const { segment, isExact } = batch
  const start = isExact ? batch.start + pointer.keyAt : batch.start
  const end = isExact ? start + pointer.checkedBytes : batch.end
  pointer.position = start
  pointer.isExact = isExact
  const run = runs.at(-1)
  if (run?.segment === segment && start - run.end <= GAP_BYTES_MAX && end - run.start <= READ_BYTES_MAX) {
    run.pointers.push(pointer)
    run.end = Math.max(run.end, end)
  } else runs.push({ segment, start, end, pointers: [pointer] })
}

/** Finds a batch in the files without reading them. It had `batchBytes` once, and can only have shrunk. */
function locateBatch(log: PartitionLog, lastOffset: number, batchBytes: number) {
  const segment = findSegmentAt(log.segments, lastOffset)
  // A salvage needs whole batches. So all records that prevent it must fail, or nobody would replace them.
  if (!segment || log.damagedSegments.has(segment) || log.tailFrom(lastOffset)) return undefined
  const interval = segment.findInterval(lastOffset)
  if (!interval) return undefined
  const { start, offset = lastOffset } = interval
  const end = Math.min(interval.end ?? Infinity, log.readableEnd(segment))
  if (end <= start) return undefined
  const isExact = offset === lastOffset && end - start === batchBytes
  const slackBytes = Math.min(log.settings.indexIntervalBytes, GAP_BYTES_MAX)
  return { segment, start, end: Math.min(end, start + slackBytes + batchBytes), isExact }
}

async function readRun(
  { partition, readSlots, pool, backgroundWork }: DataReaderOptions,
  log: PartitionLog,
  run: Run,
  take: TakeValue,
  memory: Buffer | undefined,
): Promise<void> {
  const { segment, start, pointers } = run
  const length = run.end - start
  const waiting = readSlots.acquire()
  if (waiting) await waiting
  const ref = memory ? undefined : pool.acquire(length)
  try {
    const room = (ref?.buffer ?? memory!).subarray(0, length)
    let filled = 0
    try {
      if (log.isUsable) filled = await segment.readUnchecked(room, start)
    } catch {
      // `readBatches` finds the segment's successor, or meets the error again and reports it.
    }
    let done = 0
    for (const step of filled === length && findKeys(room, run) ? stepsOf(pointers) : []) {
      const pause = backgroundWork.pause()
      if (pause) await pause
      if (!areIntact(room, start, step)) break
      takeAll(memory ?? room, start, step, take)
      done += step.length
    }
    if (done < pointers.length) await readBatches(partition, pointers.slice(done), take)
  } finally {
    ref?.release()
    readSlots.release()
  }
}

function stepsOf(pointers: DataPointer[]): DataPointer[][] {
  const steps: DataPointer[][] = []
  for (let [first, end, bytes] = [0, 1, 0]; end <= pointers.length; end++) {
    bytes += pointers[end - 1]!.valueBytes
    if (bytes < STEP_BYTES && end < pointers.length) continue
    steps.push(pointers.slice(first, end))
    first = end
    bytes = 0
  }
  return steps
}

function takeAll(bytes: Buffer, start: number, pointers: readonly DataPointer[], take: TakeValue): void {
  for (const { position, checkedBytes, valueBytes, place } of pointers) {
    const end = position - start + checkedBytes
    take(bytes, end - valueBytes, end, place)
  }
}

/** Makes the positions of all records exact. Returns false if one is not within the bytes. */
function findKeys(bytes: Buffer, { start, pointers }: Run): boolean {
  let findKey: ReturnType<typeof keyFinder> | undefined
  for (const pointer of pointers) {
    if (!pointer.isExact) {
      findKey ??= keyFinder(bytes)
      pointer.position = start + findKey(pointer.position - start, pointer.offset)
    }
    if (pointer.position < start || pointer.position - start + pointer.checkedBytes > bytes.length)
      return false
  }
  return true
}

/**
 * Returns whether all records match their checksums.
 *
 * Hot path: a call of the native checksum takes longer than 4 KiB do, so one call covers all records, as in
 * `intact-batches`. The four bytes before each key are replaced with a word that resets the running checksum
 * if all earlier records are intact.
 */
function areIntact(bytes: Buffer, start: number, pointers: readonly DataPointer[]): boolean {
  let last = pointers[0]!
  for (const pointer of pointers) {
    if (pointer.offset === last.offset) continue
    const gapAt = last.position - start + last.checkedBytes
    const linkAt = pointer.position - start - 4
    if (linkAt < gapAt) return false
    bytes.writeInt32LE(crc32cResetWord(crc32c(bytes, gapAt, linkAt, last.checksum >>> 0)), linkAt)
    last = pointer
  }
  const end = last.position - start + last.checkedBytes
  return (crc32c(bytes, pointers[0]!.position - start, end) | 0) === last.checksum
}

/**
 * Returns a function that takes ascending offsets, and returns the position of each record's key in the
 * unchecked batches from `from` on, or −1. It continues where its last search has ended.
 */
function keyFinder(bytes: Buffer): (from: number, offset: number) => number {
  const cursor = new RecordCursor()
  let [baseOffset, lastOffset] = [0, -1]
  return (from, offset) => {
    try {
      for (let at = Math.max(from, cursor.end); lastOffset < offset; at = cursor.end) {
        if (at + BATCH_HEADER_BYTES > bytes.length) return -1
        baseOffset = baseOffsetOf(bytes, at)
        lastOffset = lastOffsetOf(bytes, at)
        const end = at + Math.max(batchBytesOf(bytes, at), BATCH_HEADER_BYTES)
        cursor.open(bytes, at + BATCH_HEADER_BYTES, Math.min(bytes.length, end))
      }
      while (cursor.recordsRead === 0 || baseOffset + cursor.offsetDelta < offset) cursor.next()
      return baseOffset + cursor.offsetDelta === offset ? cursor.keyAt : -1
    } catch {
      return -1 // a malformed or missing record is damage, which `readBatches` reports
    }
  }
}

/** Reads records that are near each other with their whole batches, as a consumer would. */
async function readBatches(
  partition: Partition,
  run: readonly DataPointer[],
  take: TakeValue,
): Promise<void> {
  const bytes = run.reduce((sum, { valueBytes }) => sum + valueBytes + RECORD_SPARE_BYTES, BATCH_SPARE_BYTES)
  let done = 0
  try {
    for await (const { entries, end } of readCommittedRecords(partition, run[0]!.offset, bytes)) {
      for (const record of entries as LoggedRecord[])
        while (run[done]?.matches(record)) take(record.value!, 0, record.value!.length, run[done++]!.place)
      if (done === run.length) return
      if (run[done]!.offset < end) break
    }
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
  }
  throw new KafkaError(
    'CORRUPT_MESSAGE',
    `${partition.log.folder} cannot read its record at offset ${run[done]!.offset}`,
  )
}

function checkedBytesOf(keyBytes: number, valueBytes: number): number {
  return keyBytes + varintBytes(valueBytes) + valueBytes
}

function uint24(bytes: Buffer, at: number): number {
  return (bytes[at]! << 16) | (bytes[at + 1]! << 8) | bytes[at + 2]!
}
