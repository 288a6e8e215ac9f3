/**
 * Keeps the sizes that zstd frames declare from deciding how much memory the decoder allocates (RFC 8878).
 *
 *   frame: magic, descriptor, [window], [dictionary id], [content size], blocks, [checksum]
 *   block: 3 bytes (is last: 1 bit, type: 2 bits, size: 21 bits), bytes; all little-endian
 *
 * The decoder allocates a frame's whole window, up to 128 MiB, before it reads a block. No match can reach
 * further back than the frame's content, so a window that covers the content gives the same output. Malformed
 * frames are left to the decoder, which stops at the first one.
 */

import { KafkaError } from '../errors.ts'
import { TRANSIENT_BLOCKS_MAX } from './transient-sizes.ts'

const MAGIC = 0xfd2fb528
const SKIPPABLE_MAGIC = 0x184d2a5
const SINGLE_SEGMENT = 0x20
const CHECKSUM = 0x04
const DICTIONARY_ID_BYTES = [0, 1, 2, 4]
const BlockType = { RUN: 1, COMPRESSED: 2 } as const
const BLOCK_BYTES_MAX = 128 << 10
/** Windows up to 8 MiB are common, and the allocator reuses their memory at no measurable cost. */
const CHEAP_WINDOW_LOG = 23
/** Larger windows stay as they are and are refused, because consumers could not decode them either. */
const WINDOW_LOG_MAX = 27

/** Returns `bytes`, or a copy in which no frame declares a window far larger than its content. */
export function withFittingWindows(bytes: Buffer, outputBytesMax: number): Buffer {
  let fitted = bytes
  for (let at = 0; at + 8 <= bytes.length; ) {
    const magic = bytes.readUInt32LE(at)
    if (magic >>> 4 === SKIPPABLE_MAGIC) {
      at += 8 + bytes.readUInt32LE(at + 4)
      continue
    }
    if (magic !== MAGIC) break
    const { end, windowAt, contentBytesMax } = measureFrame(bytes, at)
    at = end
    if (windowAt === undefined) continue
    // The decoder may pass the limit by a chunk before it is stopped.
    const neededLog = Math.ceil(Math.log2(Math.min(contentBytesMax, 2 * outputBytesMax)))
    const needed = windowDescriptor(Math.max(CHEAP_WINDOW_LOG, neededLog))
    const declared = bytes[windowAt]!
    if (declared > needed && declared <= windowDescriptor(WINDOW_LOG_MAX)) {
      if (fitted === bytes) fitted = Buffer.from(bytes)
      fitted[windowAt] = needed
    }
  }
  return fitted
}

/**
 * Returns whether the bytes are one whole frame of few blocks. Node 22 reports no error for a frame that is
 * cut off, and a context that is kept would take the next input for its rest.
 */
export function isOneShortFrame(bytes: Buffer): boolean {
  if (bytes.length < 8 || bytes.readUInt32LE(0) !== MAGIC) return false
  const { end, blocks } = measureFrame(bytes, 0)
  return end === bytes.length && blocks <= TRANSIENT_BLOCKS_MAX
}

/** Throws unless the bytes end with a frame. Node ignores what follows it, but consumers fail on it. */
export function requireWholeZstdFrames(bytes: Buffer): void {
  let at = 0
  while (at + 8 <= bytes.length) {
    const magic = bytes.readUInt32LE(at)
    if (magic === MAGIC) at = measureFrame(bytes, at).end
    else if (magic >>> 4 === SKIPPABLE_MAGIC) at += 8 + bytes.readUInt32LE(at + 4)
    else break
  }
  if (at !== bytes.length) throw new KafkaError('INVALID_RECORD', 'zstd: the input does not end with a frame')
}

/** Reads the headers of a frame and of its blocks. If it is cut off, its `end` is beyond the bytes. */
function measureFrame(bytes: Buffer, start: number) {
  const descriptor = bytes[start + 4]!
  const hasWindow = !(descriptor & SINGLE_SEGMENT)
  const sizeAt = start + 5 + (hasWindow ? 1 : 0) + DICTIONARY_ID_BYTES[descriptor & 3]!
  const sizeBytes = hasWindow && descriptor < 0x40 ? 0 : 1 << (descriptor >>> 6)
  let at = sizeAt + sizeBytes
  const declaredBytes = sizeBytes >= 4 && at <= bytes.length ? bytes.readUInt32LE(sizeAt) : 0
  let contentBytesMax = 0
  let blocks = 0
  let isLast = false
  for (; !isLast && at + 3 <= bytes.length; blocks++) {
    const header = bytes.readUIntLE(at, 3)
    const type = (header >>> 1) & 3
    isLast = (header & 1) === 1
    contentBytesMax += type === BlockType.COMPRESSED ? BLOCK_BYTES_MAX : header >>> 3
    at += 3 + (type === BlockType.RUN ? 1 : header >>> 3)
  }
  // A frame without a window uses its content size as one.
  if (declaredBytes > contentBytesMax)
    throw new KafkaError('INVALID_RECORD', 'zstd: a frame declares more content than its blocks can hold')
  const end = isLast ? at + (descriptor & CHECKSUM ? 4 : 0) : bytes.length + 1
  return { end, blocks, contentBytesMax, windowAt: hasWindow ? start + 5 : undefined }
}

function windowDescriptor(windowLog: number): number {
  return (windowLog - 10) << 3
}
