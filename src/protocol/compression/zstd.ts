/**
 * Keeps the sizes that zstd frames declare from deciding how much memory the decoder allocates (RFC 8878).
 *
 *   frame: magic, descriptor, [window], [dictionary id], [content size], blocks, [checksum]
 *   block: 3 bytes (is last: 1 bit, type: 2 bits, size: 21 bits), bytes; all little-endian
 *
 * The decoder allocates a frame's whole window, up to 128 MiB, before it reads a block. No match can reach
 * further back than the frame's content, so a window that covers the content gives the same output. Malformed
 * frames are left to the decoder, which stops at the first one.
 *
 * A window that is smaller than the content is widened. The decoder does not check matches against it, and
 * one that reaches just beyond it would copy memory that other batches have left behind.
 */

import { TRANSIENT_BLOCKS_MAX } from './transient-sizes.ts'
import type { ZlibContext } from './zlib-context.ts'
import {
  refuseZstd,
  requirePortableZstdBlock,
  saveHuffmanTable,
  ZSTD_BLOCK_BYTES_MAX,
} from './zstd-entropy.ts'

const MAGIC = 0xfd2fb528
const SKIPPABLE_MAGIC = 0x184d2a5
const WINDOW_AT = 5
const SINGLE_SEGMENT = 0x20
const CHECKSUM = 0x04
const DICTIONARY_ID_BYTES = [0, 1, 2, 4]
const BlockType = { RUN: 1, COMPRESSED: 2 } as const
/** Windows up to 8 MiB are common, and the allocator reuses their memory at no measurable cost. */
const CHEAP_WINDOW = 0x68
/** Windows above 128 MiB stay as they are and are refused, because consumers could not decode them either. */
const WINDOW_MAX = 0x88
const CHUNK_BYTES_MAX = 2 << 20
/** Bytes of blocks that are checked in one step. With a literal in each bit, they take about 4 ms. */
const STEP_BYTES = 256 << 10
/** The header and the tables of a block take as long as this many of such bytes. */
const HEADER_BYTES = 4
const TABLES_BYTES = 256
/** Enough for 32 MiB in the smallest window. Clients write blocks of 64 or 128 KiB. */
const PRODUCED_BLOCKS_MAX = 32 << 10

type ZstdFrame = ReturnType<typeof measureFrame>

/**
 * Returns what to give the decoder. `input` is `bytes`, or a copy in which each frame's window covers its
 * content, and is not far larger.
 *
 * With `limitsBlocks`, throws unless the headers are few enough to be read in one turn. The decoder must then
 * also refuse a block that expands beyond 128 KiB. It skips that check if the declared content of a frame
 * fits into one chunk of output, which `chunkBytesMax` prevents.
 */
export function prepareZstdInput(
  bytes: Buffer,
  outputBytesMax: number,
  limitsBlocks = false,
): { input: Buffer; chunkBytesMax: number } {
  let input = bytes
  let chunkBytesMax = Infinity
  const prepare = (frame: ZstdFrame) => {
    const { declaredBytes = 0 } = frame
    if (limitsBlocks && declaredBytes > ZSTD_BLOCK_BYTES_MAX)
      chunkBytesMax = Math.min(chunkBytesMax, declaredBytes - 1)
    const window = fittingWindowOf(bytes, frame, outputBytesMax)
    if (window === undefined) return
    if (input === bytes) input = Buffer.from(bytes)
    input[frame.windowAt!] = window
  }
  forEachFrame(bytes, prepare, limitsBlocks ? PRODUCED_BLOCKS_MAX : Infinity)
  return { input, chunkBytesMax }
}

/** Returns the descriptor that must replace a frame's window, if any. */
function fittingWindowOf(bytes: Buffer, frame: ZstdFrame, outputBytesMax: number): number | undefined {
  if (frame.windowAt === undefined) return undefined
  const declared = bytes[frame.windowAt]!
  // The decoder may pass the limit by a chunk before it is stopped.
  const needed = windowFor(Math.min(frame.contentBytesMax, outputBytesMax + CHUNK_BYTES_MAX))
  const cheap = Math.max(needed, CHEAP_WINDOW)
  if (declared < needed) return needed
  return declared > cheap && declared <= WINDOW_MAX ? cheap : undefined
}

/**
 * Widens windows in place until they cover `contentBytes`, and returns whether it did. Consumers then read
 * what the broker has validated, even if a match reaches beyond the window that its producer declared.
 */
export function widenZstdWindows(bytes: Buffer, contentBytes: number): boolean {
  let hasChanged = false
  forEachFrame(bytes, ({ windowAt, contentBytesMax }) => {
    // A window also limits the compressed size of a block.
    const needed = windowFor(Math.min(contentBytesMax, Math.max(contentBytes, bytes.length)))
    if (windowAt === undefined || bytes[windowAt]! >= needed) return
    bytes[windowAt] = needed
    hasChanged = true
  })
  return hasChanged
}

/**
 * Throws for faults that Node ignores, but on which consumers fail. Returns the number of frames.
 *
 * The decoder checks a declared content size unless the last block is empty. The output shows the size of
 * such a frame only if there is no other one.
 */
export function requireWholeZstdFrames(bytes: Buffer, output: Buffer): number {
  let frames = 0
  let uncheckedBytes: number | undefined
  const end = forEachFrame(bytes, frame => {
    const { hasInvalidBlock, endsEmpty, declaredBytes, contentBytesMax, windowAt } = frame
    // The decoder ignores the window if the declared content fits into one chunk.
    if (windowAt !== undefined && bytes[windowAt]! > WINDOW_MAX) refuseZstd('the window exceeds 128 MiB')
    if (hasInvalidBlock) refuseZstd('a compressed block is empty')
    const isEmptyAsDeclared = declaredBytes === 0 && contentBytesMax === 0
    if (endsEmpty && !isEmptyAsDeclared) uncheckedBytes ??= declaredBytes
    frames++
  })
  if (end !== bytes.length) refuseZstd('the input does not end with a frame')
  if (uncheckedBytes === undefined) return frames
  if (frames > 1) refuseZstd('one of several frames declares its size, but ends with an empty block')
  if (uncheckedBytes !== output.length) refuseZstd('the content does not have the declared size')
  return frames
}

/**
 * Throws for faults within blocks that libzstd ignores, but on which consumers fail. The frames must be
 * whole, and must have been decompressed. Yields wherever the caller should pause.
 */
export function* checkZstdBlocks(bytes: Buffer): Generator<void> {
  const firstBlocks: number[] = []
  forEachFrame(bytes, frame => firstBlocks.push(frame.blocksAt))
  let stepBytes = 0
  for (let at of firstBlocks) {
    for (let isLast = false; !isLast;) {
      const block = readBlockHeader(bytes, at)
      isLast = block.isLast
      at = block.end
      if (stepBytes >= STEP_BYTES) {
        const restoreTable = saveHuffmanTable()
        yield
        restoreTable()
        stepBytes = 0
      }
      if (block.isCompressed) requirePortableZstdBlock(bytes, at - block.size, at)
      stepBytes += block.isCompressed ? TABLES_BYTES + block.size : HEADER_BYTES
    }
  }
}

/** Returns the position at which no further frame begins. */
function forEachFrame(bytes: Buffer, visit: (frame: ZstdFrame) => void, blocksMax = Infinity): number {
  let at = 0
  let blocks = 0
  while (at + 8 <= bytes.length) {
    const magic = bytes.readUInt32LE(at)
    if (magic === MAGIC) {
      const frame = measureFrame(bytes, at, blocksMax - blocks)
      blocks += frame.blocks
      visit(frame)
      at = frame.end
    } else if (magic >>> 4 === SKIPPABLE_MAGIC) {
      at += 8 + bytes.readUInt32LE(at + 4)
      blocks++
    } else break
    if (blocks > blocksMax) refuseZstd(`a batch may contain at most ${blocksMax} blocks`)
  }
  return at
}

/** See `Codec.decompressTransient`. Takes only one whole frame of few blocks. */
export function decompressZstdTransient(
  context: ZlibContext,
  bytes: Buffer,
  outputBytesMax: number,
): Buffer | undefined {
  if (bytes.length < 8 || bytes.readUInt32LE(0) !== MAGIC) return undefined
  const frame = measureFrame(bytes, 0, TRANSIENT_BLOCKS_MAX)
  const { end, blocks, hasInvalidBlock, declaredBytes } = frame
  // A stream may report no error for a frame that is cut off, and take the next input for its rest.
  if (end !== bytes.length || blocks > TRANSIENT_BLOCKS_MAX) return undefined
  // A stream skips a compressed block of no bytes, but a reader of the whole frame refuses it.
  if (hasInvalidBlock) return undefined
  // The window is replaced only for this call, which saves a copy of the frame.
  const declared = bytes[WINDOW_AT]!
  bytes[WINDOW_AT] = fittingWindowOf(bytes, frame, outputBytesMax) ?? declared
  const content = context.decompress(bytes, outputBytesMax)
  bytes[WINDOW_AT] = declared
  // A stream does not compare the sizes if the last block is empty.
  return declaredBytes === undefined || declaredBytes === content?.length ? content : undefined
}

/**
 * Reads the headers of a frame and of its blocks, until these exceed `blocksMax`. If that is before the last
 * one, or if the frame is cut off, its `end` is beyond the bytes.
 */
function measureFrame(bytes: Buffer, start: number, blocksMax: number) {
  const descriptor = bytes[start + 4]!
  const hasWindow = !(descriptor & SINGLE_SEGMENT)
  const sizeAt = start + WINDOW_AT + (hasWindow ? 1 : 0) + DICTIONARY_ID_BYTES[descriptor & 3]!
  const sizeBytes = hasWindow && descriptor < 0x40 ? 0 : 1 << (descriptor >>> 6)
  let at = sizeAt + sizeBytes
  const declaredBytes =
    sizeBytes > 0 && at <= bytes.length ? readContentSize(bytes, sizeAt, sizeBytes) : undefined
  let contentBytesMax = 0
  let blocks = 0
  let hasInvalidBlock = false
  let endsEmpty = false
  let isLast = false
  for (; !isLast && at + 3 <= bytes.length && blocks <= blocksMax; blocks++) {
    const block = readBlockHeader(bytes, at)
    isLast = block.isLast
    endsEmpty = block.size === 0
    hasInvalidBlock ||= block.isCompressed && endsEmpty
    contentBytesMax += block.isCompressed ? ZSTD_BLOCK_BYTES_MAX : block.size
    at = block.end
  }
  // A frame without a window uses its content size as one.
  if (sizeBytes >= 4 && blocks <= blocksMax && (declaredBytes ?? 0) > contentBytesMax)
    refuseZstd('a frame declares more content than its blocks can hold')
  const end = isLast ? at + (descriptor & CHECKSUM ? 4 : 0) : bytes.length + 1
  return {
    end,
    blocks,
    blocksAt: sizeAt + sizeBytes,
    hasInvalidBlock,
    endsEmpty,
    declaredBytes,
    contentBytesMax,
    windowAt: hasWindow ? start + WINDOW_AT : undefined,
  }
}

/** The `size` of a run is that of its content. It is stored as one byte. */
function readBlockHeader(bytes: Buffer, at: number) {
  const header = bytes.readUIntLE(at, 3)
  const type = (header >>> 1) & 3
  const size = header >>> 3
  const end = at + 3 + (type === BlockType.RUN ? 1 : size)
  return { isLast: (header & 1) === 1, isCompressed: type === BlockType.COMPRESSED, size, end }
}

function readContentSize(bytes: Buffer, at: number, width: number): number {
  if (width === 8) return Number(bytes.readBigUInt64LE(at))
  return bytes.readUIntLE(at, width) + (width === 2 ? 256 : 0)
}

/** Returns the descriptor of the smallest power of two, from 1 KiB on, that covers some content. */
function windowFor(contentBytes: number): number {
  return Math.min(Math.max(0, Math.ceil(Math.log2(contentBytes)) - 10) << 3, WINDOW_MAX)
}
