/**
 * Decides whether invalid bytes at the end of a log are damage or a torn write (a write that a crash has
 * interrupted). Also rewrites bytes whose sync may have failed.
 */
import type { File } from '../../../base/disk.ts'
import { findOtherMagic } from '../../../protocol/other-formats.ts'
import {
  BATCH_HEADER_BYTES,
  BATCH_MAGIC,
  baseOffsetOf,
  batchBytesOf,
  hasPlausibleOffset,
  MAGIC_AT,
} from '../../../protocol/record-batch.ts'
import { findCorruption } from '../../../protocol/record-batch-check.ts'
import type { LogSegment } from '../log-segment.ts'
import { findUnsupportedFormat, unsupportedFormatError } from './unsupported-format.ts'

const CHUNK_BYTES = 1 << 20

/**
 * Throws if one of `segments` begins with a message that is not a record batch of magic 2. In the first
 * segment, checks the message at `position` instead. Such messages are neither damage nor a torn write, and
 * must not be truncated.
 */
export async function requireSupportedFormat(
  segments: readonly LogSegment[],
  position: number,
  endOffset: number,
): Promise<void> {
  for (const [i, segment] of segments.entries()) {
    const at = i === 0 ? position : 0
    let bytes = await segment.read(at, BATCH_HEADER_BYTES)
    const isWhole = bytes.length > MAGIC_AT && at + batchBytesOf(bytes, 0) <= segment.sizeBytes
    if (isWhole) bytes = await segment.read(at, Math.max(bytes.length, batchBytesOf(bytes, 0)))
    const format = findUnsupportedFormat(bytes, 0, bytes.length, Math.max(endOffset, segment.baseOffset))
    if (format) throw unsupportedFormatError(segment.path, at, format)
  }
}

/**
 * Returns true if something valid follows the invalid bytes at `from`: a whole batch with a later offset, or
 * a whole message of an old format. The invalid bytes are then damage. Otherwise, they may be the end of a
 * torn write.
 */
export async function hasLaterBatch(segment: LogSegment, from: number, endOffset: number): Promise<boolean> {
  const bytes = await segment.read(from, segment.sizeBytes - from)
  return findLaterBatch(bytes, endOffset) !== undefined
}

/**
 * Returns the position of the first whole batch, or whole message of an old format, after invalid bytes. The
 * buffer begins with the invalid bytes. Returns undefined if only invalid bytes follow.
 */
export function findLaterBatch(bytes: Buffer, endOffset: number): number | undefined {
  for (let at = 1; at + MAGIC_AT < bytes.length; at++) {
    const magic = bytes[at + MAGIC_AT]!
    if (magic < BATCH_MAGIC && findOtherMagic(bytes, at, bytes.length, endOffset) !== undefined) return at
    if (magic !== BATCH_MAGIC || at + BATCH_HEADER_BYTES > bytes.length) continue
    if (!hasPlausibleOffset(bytes, at) || baseOffsetOf(bytes, at) < endOffset) continue
    if (!findCorruption(bytes, at, bytes.length)) return at
  }
  return undefined
}

/**
 * Reads a part of a file, and writes the same bytes again. After a failed sync, the operating system may
 * treat a page as clean although it is not on the disk. The next sync stores the page only if it was written
 * again.
 */
export async function rewriteFileRange(file: File, from: number, to: number): Promise<void> {
  if (from >= to) return
  const scratch = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, to - from))
  for (let position = from; position < to; position += CHUNK_BYTES) {
    const bytes = scratch.subarray(0, to - position)
    const length = await file.read(position, bytes)
    await file.write(position, [bytes.subarray(0, length)])
  }
}
