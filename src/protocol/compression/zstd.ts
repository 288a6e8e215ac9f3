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
    const descriptor = bytes[at + 4]!
    const hasWindow = !(descriptor & SINGLE_SEGMENT)
    const windowAt = at + 5
    const sizeAt = windowAt + (hasWindow ? 1 : 0) + DICTIONARY_ID_BYTES[descriptor & 3]!
    const sizeBytes = hasWindow && descriptor < 0x40 ? 0 : 1 << (descriptor >>> 6)
    at = sizeAt + sizeBytes
    if (at > bytes.length) break
    let contentBytesMax = 0
    for (let isLast = false; !isLast && at + 3 <= bytes.length; ) {
      const header = bytes.readUIntLE(at, 3)
      const type = (header >>> 1) & 3
      isLast = (header & 1) === 1
      contentBytesMax += type === BlockType.COMPRESSED ? BLOCK_BYTES_MAX : header >>> 3
      at += 3 + (type === BlockType.RUN ? 1 : header >>> 3)
    }
    if (descriptor & CHECKSUM) at += 4
    // A frame without a window uses its content size as one.
    if (sizeBytes >= 4 && bytes.readUInt32LE(sizeAt) > contentBytesMax)
      throw new KafkaError('INVALID_RECORD', 'zstd: a frame declares more content than its blocks can hold')
    // The decoder may pass the limit by a chunk before it is stopped.
    const neededLog = Math.ceil(Math.log2(Math.min(contentBytesMax, 2 * outputBytesMax)))
    const needed = windowDescriptor(Math.max(CHEAP_WINDOW_LOG, neededLog))
    const declared = bytes[windowAt]!
    if (hasWindow && declared > needed && declared <= windowDescriptor(WINDOW_LOG_MAX)) {
      if (fitted === bytes) fitted = Buffer.from(bytes)
      fitted[windowAt] = needed
    }
  }
  return fitted
}

function windowDescriptor(windowLog: number): number {
  return (windowLog - 10) << 3
}
