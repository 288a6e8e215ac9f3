/**
 * Reads the batches of one segment in order, and stops at the first position where no whole batch continues
 * the log. The tools that check, repair and restore logs use this code, because they do not open the log.
 * The scrubber and patches use it too.
 */
import type { File } from '../../base/disk.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  batchBytesOf,
  hasPlausibleOffset,
  lastOffsetOf,
  leaderEpochOf,
} from '../../protocol/record-batch.ts'
import { findCorruption } from '../../protocol/record-batch-check.ts'
import { findUnsupportedFormat, type UnsupportedFormat } from './recovery/unsupported-format.ts'

export interface WalkedBatch {
  buffer: Buffer
  at: number
  position: number
}

export interface WalkEnd {
  /** Position in the file after the last valid batch. */
  position: number
  /** First offset after the last valid batch. */
  offset: number
  /** Reason why the file was not read to its end. Undefined if the whole file was read. */
  reason?: string
  /**
   * The message at `position`, if it is not a record batch of magic 2. Recovery never truncates such a
   * message.
   */
  otherFormat?: UnsupportedFormat | undefined
}

export interface WalkOptions {
  baseOffset: number
  sizeBytes: number
  /** Position of the first batch to read. The default is the beginning of the segment. */
  position?: number
  /** Expected base offset of the first batch. */
  offset: number
  mayHaveGaps: boolean
  /** Number of bytes that are read and checked at a time, unless a batch is larger. The default is 1 MiB. */
  chunkBytes?: number
  /**
   * Called with each valid batch. To stop before this batch, the function returns a reason. Otherwise, it
   * returns undefined.
   */
  visit(batch: WalkedBatch): string | undefined
}

/**
 * Bytes of a segment that may exist only in the journal. At its next start, the broker writes them to the
 * segment's file, beginning at `position`.
 */
export interface JournaledBytes {
  position: number
  bytes: Buffer
}

const CHUNK_BYTES = 1 << 20

/**
 * The bytes that a segment's file will have after the next start of the broker: the file's own bytes, and
 * those that the broker will copy from the journal.
 */
export class SegmentBytes {
  readonly #file: File | undefined
  readonly #patches: readonly JournaledBytes[]

  constructor(file: File | undefined, patches: readonly JournaledBytes[] = []) {
    this.#file = file
    this.#patches = patches
  }

  async size(): Promise<number> {
    const ends = this.#patches.map(({ position, bytes }) => position + bytes.length)
    return Math.max((await this.#file?.size()) ?? 0, ...ends)
  }

  async read(position: number, length: number): Promise<Buffer> {
    const into = Buffer.alloc(length)
    await this.#file?.read(position, into)
    for (const patch of this.#patches) {
      const from = Math.max(position, patch.position)
      const to = Math.min(position + length, patch.position + patch.bytes.length)
      if (from < to) patch.bytes.copy(into, from - position, from - patch.position, to - patch.position)
    }
    return into
  }
}

/** Calls `visit` for each batch. Returns where the valid batches end, and why. */
export async function walkSegment(bytes: Pick<SegmentBytes, 'read'>, options: WalkOptions): Promise<WalkEnd> {
  const { sizeBytes, chunkBytes = CHUNK_BYTES } = options
  let { offset, position = 0 } = options
  while (position < sizeBytes) {
    let chunk = await bytes.read(position, Math.min(chunkBytes, sizeBytes - position))
    const first = chunk.length >= BATCH_HEADER_BYTES ? batchBytesOf(chunk, 0) : 0
    if (first > chunk.length && position + first <= sizeBytes) chunk = await bytes.read(position, first)
    let at = 0
    while (at < chunk.length) {
      const isCut = at + BATCH_HEADER_BYTES > chunk.length || at + batchBytesOf(chunk, at) > chunk.length
      if (isCut && at > 0 && position + chunk.length < sizeBytes) break // the next chunk has the whole batch
      const place = position + at
      const reason =
        findCorruption(chunk, at, chunk.length) ??
        findBreak(chunk, at, offset, options) ??
        options.visit({ buffer: chunk, at, position: place })
      if (reason) {
        const otherFormat = findUnsupportedFormat(chunk, at, chunk.length, offset)
        return { position: place, offset, reason: otherFormat?.reason ?? reason, otherFormat }
      }
      offset = lastOffsetOf(chunk, at) + 1
      at += batchBytesOf(chunk, at)
    }
    position += at
  }
  return { position, offset }
}

function findBreak(buffer: Buffer, at: number, due: number, options: WalkOptions): string | undefined {
  if (!hasPlausibleOffset(buffer, at)) return 'its offset is invalid'
  const base = baseOffsetOf(buffer, at)
  if (base < options.baseOffset) return `offset ${base} in segment ${options.baseOffset}`
  if (base === due || (base > due && options.mayHaveGaps)) return undefined
  return `offset ${base} instead of ${due}`
}

/**
 * Returns an explanation if the epoch in a batch's header is wrong, otherwise undefined. `epochAt` returns
 * the correct epoch of an offset.
 */
export function validateBatchEpoch(
  { buffer, at }: WalkedBatch,
  epochAt: (offset: number) => number,
): string | undefined {
  const epoch = leaderEpochOf(buffer, at)
  const due = epochAt(lastOffsetOf(buffer, at))
  return epoch === due ? undefined : `epoch ${epoch} instead of ${due}`
}
