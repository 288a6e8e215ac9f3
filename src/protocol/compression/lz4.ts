/**
 * Compresses and decompresses LZ4 frames, and limits the size of the output.
 *
 *   frame: magic, flags, block size, [content size int64], header checksum, blocks, 0 int32, [content
 *   checksum] block: size int32 (top bit: stored uncompressed), bytes, [block checksum]; all little-endian
 *
 * We write the same frames as Kafka's Java client: independent blocks of 64 KiB, with a checksum only for the
 * header. We read all frames, including those whose blocks refer to previous blocks. The library checks all
 * checksums and the content size.
 *
 * The library cannot limit its output, and it clears a buffer of the declared block size for every frame. Go
 * clients declare 4 MiB for a batch of a few hundred bytes. So the blocks are measured first, which needs
 * only their tokens, and the library gets a header with the smallest block size that holds them.
 */

import { KafkaError } from '../errors.ts'
import { LZ_OUTPUT_AT, lzDecodersFor, NO_HASH } from './lz-blocks.ts'
import { nativeLibrary } from './native-library.ts'
import { OutputTooLarge } from './output-too-large.ts'
import { TRANSIENT_BLOCKS_MAX } from './transient-sizes.ts'

const MAGIC = 0x184d2204
const VERSION = 0x40
const VERSION_MASK = 0xc0
const INDEPENDENT_BLOCKS = 0x20
const BLOCK_CHECKSUMS = 0x10
const CONTENT_SIZE = 0x08
const CONTENT_CHECKSUM = 0x04
const RESERVED_OR_DICTIONARY = 0x03
const STORED = 0x8000_0000
const BLOCK_SIZE_AT = 5
const CONTENT_SIZE_AT = 6
/** The header's byte for blocks of 64 KiB, the smallest size. Each step of 0x10 quadruples the size. */
const SMALLEST_BLOCKS = 0x40
const LARGEST_BLOCKS = 0x70
const MATCH_BYTES_MIN = 4
const LAST_LITERALS_MIN = 5
const LAST_MATCH_MARGIN = 12
const STRIPE_BYTES = 16

const WRITTEN_HEADER = Buffer.from('04224d18604082', 'hex')
const WRITTEN_BLOCK_BYTES = 64 * 1024
const END_MARK = Buffer.alloc(4)

const library = nativeLibrary<{
  compressFrameSync(bytes: Buffer): Buffer
  compressFrame(bytes: Buffer): Promise<Buffer>
  decompressFrameSync(frame: Buffer): Buffer
  decompressFrame(frame: Buffer): Promise<Buffer>
}>('lz4-napi')

export function compressLz4(bytes: Buffer): Buffer {
  return joinFrames(blocksOf(bytes).map(block => library().compressFrameSync(block)))
}

export async function compressLz4Async(bytes: Buffer): Promise<Buffer> {
  const frames: Buffer[] = []
  for (const block of blocksOf(bytes)) frames.push(await library().compressFrame(block))
  return joinFrames(frames)
}

/**
 * Splits the input into blocks of 64 KiB. Each block is passed to the library separately, because the library
 * would choose larger blocks for a larger input.
 */
function blocksOf(bytes: Buffer): Buffer[] {
  const count = Math.ceil(bytes.length / WRITTEN_BLOCK_BYTES)
  return Array.from({ length: count }, (_, i) =>
    bytes.subarray(i * WRITTEN_BLOCK_BYTES, (i + 1) * WRITTEN_BLOCK_BYTES),
  )
}

/** Joins several frames, which have one block each, into a single frame. */
function joinFrames(frames: readonly Buffer[]): Buffer {
  const blocks = frames.map(frame => frame.subarray(WRITTEN_HEADER.length, -END_MARK.length))
  return Buffer.concat([WRITTEN_HEADER, ...blocks, END_MARK])
}

/** The outputs of frames whose blocks were seen to end well while they were measured. */
const knownPortable = new WeakSet<Buffer>()

export function decompressLz4(bytes: Buffer, outputBytesMax: number): Buffer {
  const { frame, isPortable } = checkedFrame(bytes, outputBytesMax)
  const output = library().decompressFrameSync(frame)
  if (isPortable) knownPortable.add(output)
  return output
}

export async function decompressLz4Async(bytes: Buffer, outputBytesMax: number): Promise<Buffer> {
  const { frame, isPortable } = checkedFrame(bytes, outputBytesMax)
  const output = await library().decompressFrame(frame)
  if (isPortable) knownPortable.add(output)
  return output
}

/** See `Codec.decompressTransient`. Block checksums and matches across blocks are declined. */
export function decompressLz4Transient(frame: Buffer, outputBytesMax: number): Buffer | undefined {
  library() // a batch must not be stored where nothing could read it again
  const blockBytesMax = blockBytesOf(declaredBlockSize(frame))
  const flags = frame[4]!
  const decoders = lzDecodersFor(frame)
  if (!decoders || flags & BLOCK_CHECKSUMS) return undefined
  decoders.beginHash(flags & CONTENT_CHECKSUM ? LZ_OUTPUT_AT : NO_HASH)
  let out = LZ_OUTPUT_AT
  const isWhole = forEachBlock(
    frame,
    (start, end, isStored) => {
      const outEnd = Math.min(out + blockBytesMax, LZ_OUTPUT_AT + outputBytesMax)
      if (end - start > (isStored ? outEnd - out : blockBytesMax)) return false
      if (isStored) out += frame.copy(decoders.memory, out, start, end)
      else out = decoders.lz4(start, end, out, outEnd)
      return out > 0
    },
    TRANSIENT_BLOCKS_MAX,
  )
  const content = decoders.memory.subarray(LZ_OUTPUT_AT, out)
  return isWhole && describes(frame, content, decoders.endHash(out)) ? content : undefined
}

/** Returns whether the frame at a position lets its blocks refer to previous ones. */
export function hasLinkedLz4Blocks(bytes: Buffer, at: number): boolean {
  return bytes.length > at + 4 && !(bytes[at + 4]! & INDEPENDENT_BLOCKS)
}

/**
 * Throws unless each block ends as the reference decoder requires, which Java and librdkafka use: with five
 * literals, and with no match that begins in the last twelve bytes of a full block. Go also requires that the
 * last token has no match length.
 */
export function requirePortableLz4(frame: Buffer, output: Buffer): void {
  if (knownPortable.has(output)) return
  const endsWell = (start: number, end: number, isStored: boolean) =>
    isStored || walkBlock(frame, start, end).endsWell
  if (!forEachBlock(frame, endsWell))
    fail('the last match of a block is truncated or too close to the end of the block')
}

/** Returns whether the checksums and the content size of a frame are right. */
function describes(frame: Buffer, content: Buffer, lanes: number): boolean {
  const flags = frame[4]!
  if (frame[headerChecksumAt(frame)] !== headerChecksum(frame)) return false
  if (
    flags & CONTENT_SIZE &&
    frame.readUInt32LE(CONTENT_SIZE_AT) + 2 ** 32 * frame.readUInt32LE(CONTENT_SIZE_AT + 4) !== content.length
  )
    return false
  return (
    !(flags & CONTENT_CHECKSUM) ||
    finishHash(content, 0, content.length, lanes) === frame.readInt32LE(frame.length - 4)
  )
}

/**
 * Checks that the bytes are one complete frame whose content stays within the limit. Returns the frame with
 * the smallest block size that fits. `isPortable` is missing if the tokens were not read.
 */
function checkedFrame(bytes: Buffer, outputBytesMax: number): { frame: Buffer; isPortable?: boolean } {
  const declared = declaredBlockSize(bytes)
  // Most frames declare the smallest size, and would fit even if every block were full.
  if (declared === SMALLEST_BLOCKS && largestBlock(bytes, fullBlockBytes, outputBytesMax) !== undefined)
    return { frame: bytes }
  let isPortable = true
  const measure = (frame: Buffer, start: number, end: number) => {
    const block = walkBlock(frame, start, end)
    isPortable &&= block.endsWell
    return block.bytes
  }
  const largest = largestBlock(bytes, measure, outputBytesMax)
  if (largest === undefined)
    throw new OutputTooLarge(`lz4 expands to more than the ${outputBytesMax} bytes allowed`)
  let fitting = SMALLEST_BLOCKS
  while (fitting < declared && blockBytesOf(fitting) < largest) fitting += 0x10
  return { frame: fitting === declared ? bytes : withBlockSize(bytes, fitting), isPortable }
}

/** Returns the header's byte for the block size. Throws unless the header is one that we support. */
function declaredBlockSize(bytes: Buffer): number {
  if (bytes.length < 7 || bytes.readUInt32LE(0) !== MAGIC) fail('no frame')
  const flags = bytes[4]!
  if ((flags & VERSION_MASK) !== VERSION || flags & RESERVED_OR_DICTIONARY) {
    fail(`flags ${flags} are not supported`)
  }
  const declared = bytes[BLOCK_SIZE_AT]!
  if (declared < SMALLEST_BLOCKS || declared & ~LARGEST_BLOCKS)
    fail(`block size ${declared} is not supported`)
  return declared
}

/** Returns the size of the largest block, or undefined if all blocks together exceed the limit. */
function largestBlock(
  frame: Buffer,
  measure: (frame: Buffer, start: number, end: number) => number,
  outputBytesMax: number,
): number | undefined {
  let largest = 0
  let total = 0
  const fits = forEachBlock(frame, (start, end, isStored) => {
    const blockBytes = isStored ? end - start : measure(frame, start, end)
    // A compressed block can be larger than its content, and the block size limits both.
    largest = Math.max(largest, blockBytes, end - start)
    total += blockBytes
    return total <= outputBytesMax
  })
  return fits ? largest : undefined
}

/** Returns false as soon as `visit` does, or if there are too many blocks. Throws if they are malformed. */
function forEachBlock(
  frame: Buffer,
  visit: (start: number, end: number, isStored: boolean) => boolean,
  blocksMax = Infinity,
): boolean {
  const flags = frame[4]!
  let at = headerChecksumAt(frame) + 1
  for (let count = 1; ; count++) {
    if (at + 4 > frame.length) fail('a block size is truncated')
    const size = frame.readUInt32LE(at)
    at += 4
    if (size === 0) break
    const isStored = size >= STORED
    const length = isStored ? size - STORED : size
    // An empty block is refused. The library would take it for the end of the frame, and ignore the rest.
    if (length < (isStored ? 1 : 2)) fail('a block is empty')
    if (at + length > frame.length) fail('a block is truncated')
    if (count > blocksMax || !visit(at, at + length, isStored)) return false
    at += length + (flags & BLOCK_CHECKSUMS ? 4 : 0)
  }
  if (frame.length !== at + (flags & CONTENT_CHECKSUM ? 4 : 0))
    fail('the frame does not end with its last block')
  return true
}

function fullBlockBytes(frame: Buffer): number {
  return blockBytesOf(frame[BLOCK_SIZE_AT]!)
}

function blockBytesOf(blockSize: number): number {
  return 1 << (8 + 2 * (blockSize >>> 4))
}

/**
 * Adds up the lengths in a compressed block. Each sequence is a token with two lengths, literals, and the
 * offset of a match. A length of 15 continues in further bytes. The last sequence has no match.
 */
function walkBlock(frame: Buffer, start: number, end: number) {
  let total = 0
  let lastMatchAt = -1
  for (let at = start; at < end;) {
    const token = frame[at++]!
    let literals = token >>> 4
    for (let goesOn = literals === 15; goesOn && at < end; goesOn = frame[at++] === 255)
      literals += frame[at]!
    at += literals
    if (at === end) {
      const hasMargin =
        literals >= LAST_LITERALS_MIN && lastMatchAt <= fullBlockBytes(frame) - LAST_MATCH_MARGIN
      return { bytes: total + literals, endsWell: (token & 15) === 0 && (lastMatchAt < 0 || hasMargin) }
    }
    lastMatchAt = total + literals
    at += 2
    let match = token & 15
    for (let goesOn = match === 15; goesOn && at < end; goesOn = frame[at++] === 255) match += frame[at]!
    total += literals + match + MATCH_BYTES_MIN
  }
  return fail('a block does not end with its literals')
}

/** Returns a copy, because the original is stored and sent to consumers. A wrong checksum stays wrong. */
function withBlockSize(frame: Buffer, blockSize: number): Buffer {
  const copy = Buffer.from(frame)
  copy[BLOCK_SIZE_AT] = blockSize
  copy[headerChecksumAt(frame)]! ^= headerChecksum(frame) ^ headerChecksum(copy)
  return copy
}

function headerChecksumAt(frame: Buffer): number {
  return frame[4]! & CONTENT_SIZE ? 14 : 6
}

/** Returns the second byte of the descriptor's xxHash32. */
function headerChecksum(frame: Buffer): number {
  return (finishHash(frame, 4, headerChecksumAt(frame), 0) >>> 8) & 0xff
}

/** Returns the xxHash32 of some bytes. `lanes` stands for their whole stripes, if they have any. */
function finishHash(bytes: Buffer, start: number, end: number, lanes: number): number {
  const { imul } = Math
  const length = end - start
  let at = end - (length % STRIPE_BYTES)
  let hash = (length < STRIPE_BYTES ? 0x165667b1 : lanes) + length
  for (; at + 4 <= end; at += 4)
    hash = imul(rotate(hash + imul(bytes.readInt32LE(at), 0xc2b2ae3d), 17), 0x27d4eb2f)
  for (; at < end; at++) hash = imul(rotate(hash + imul(bytes[at]!, 0x165667b1), 11), 0x9e3779b1)
  hash = imul(hash ^ (hash >>> 15), 0x85ebca77)
  hash = imul(hash ^ (hash >>> 13), 0xc2b2ae3d)
  return hash ^ (hash >>> 16)
}

function rotate(value: number, bits: number): number {
  return (value << bits) | (value >>> (32 - bits))
}

function fail(reason: string): never {
  throw new KafkaError('INVALID_RECORD', `lz4: ${reason}`)
}
