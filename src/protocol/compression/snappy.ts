/**
 * Compresses and decompresses Snappy, either as a single block or in the frame format of Java's library
 * (xerial). The native library handles only single blocks, and this file adds the frame format.
 *
 *   framed: 82 "SNAPPY" 00, version int32, compatible version int32, then blocks: length int32, block
 *   block:  decompressed size (unsigned varint), then compressed data
 *
 * librdkafka, Sarama and others write a single block without a frame. Java clients and Loggerhead write
 * frames with blocks of 32 KiB.
 *
 * Each block announces its decompressed size. The native library allocates exactly that size, and refuses a
 * block with a different size. So the announced sizes are added up and compared with the limit before
 * anything is decompressed, and a size that its block is too short to hold is refused.
 */

import { KafkaError } from '../errors.ts'
import { LZ_OUTPUT_AT, lzDecodersFor } from './lz-blocks.ts'
import { nativeLibrary } from './native-library.ts'
import { OutputTooLarge } from './output-too-large.ts'
import { TRANSIENT_BLOCKS_MAX } from './transient-sizes.ts'

const FRAME_MAGIC = Buffer.from('\x82SNAPPY\0', 'latin1')
const FRAME_HEADER = Buffer.concat([FRAME_MAGIC, Buffer.from('0000000100000001', 'hex')])
const FRAME_BLOCK_BYTES = 32 * 1024
/** The densest element of the format copies 64 bytes, and takes 3. */
const RATIO_MAX = 64 / 3

/**
 * Blocks with fewer bytes than this are decompressed synchronously, because passing them to another thread
 * takes longer.
 */
const ASYNC_BYTES_MIN = 4096
/**
 * After this number of small blocks, one block is decompressed in another thread, so that the event loop can
 * do other work.
 */
const SMALL_BLOCKS_MAX = 64

const library = nativeLibrary<{
  compressSync(bytes: Buffer): Buffer
  compress(bytes: Buffer): Promise<Buffer>
  uncompressSync(block: Buffer): Buffer
  uncompress(block: Buffer): Promise<Buffer>
}>('snappy')

export function compressSnappy(bytes: Buffer): Buffer {
  return frameOf(partsOf(bytes).map(part => library().compressSync(part)))
}

export async function compressSnappyAsync(bytes: Buffer): Promise<Buffer> {
  const blocks: Buffer[] = []
  for (const part of partsOf(bytes)) blocks.push(await library().compress(part))
  return frameOf(blocks)
}

function partsOf(bytes: Buffer): Buffer[] {
  const count = Math.ceil(bytes.length / FRAME_BLOCK_BYTES)
  return Array.from({ length: count }, (_, i) =>
    bytes.subarray(i * FRAME_BLOCK_BYTES, (i + 1) * FRAME_BLOCK_BYTES),
  )
}

function frameOf(blocks: readonly Buffer[]): Buffer {
  const framed = blocks.flatMap(block => {
    const length = Buffer.allocUnsafe(4)
    length.writeInt32BE(block.length)
    return [length, block]
  })
  return Buffer.concat([FRAME_HEADER, ...framed])
}

/** Each block is a call into the library, which costs far more than a tiny block's bytes suggest. */
export function hasManySnappyBlocks(bytes: Buffer): boolean {
  const blocks = new Blocks(bytes)
  while (blocks.next()) if (blocks.count > SMALL_BLOCKS_MAX) return true
  return false
}

export function decompressSnappy(bytes: Buffer, outputBytesMax: number): Buffer {
  const { onlyBlock, outputBytes } = measure(bytes, outputBytesMax)
  if (onlyBlock) return library().uncompressSync(onlyBlock)
  const output = Buffer.allocUnsafeSlow(outputBytes)
  let at = 0
  for (const blocks = new Blocks(bytes); blocks.next();)
    at += library().uncompressSync(blocks.current).copy(output, at)
  return output
}

export async function decompressSnappyAsync(bytes: Buffer, outputBytesMax: number): Promise<Buffer> {
  const { onlyBlock, outputBytes } = measure(bytes, outputBytesMax)
  if (onlyBlock) return library().uncompress(onlyBlock)
  const output = Buffer.allocUnsafeSlow(outputBytes)
  let at = 0
  for (const blocks = new Blocks(bytes); blocks.next();) {
    const block = blocks.current
    const isAsync = block.length >= ASYNC_BYTES_MIN || blocks.count % SMALL_BLOCKS_MAX === 1
    const part = isAsync ? await library().uncompress(block) : library().uncompressSync(block)
    at += part.copy(output, at)
  }
  return output
}

/** See `Codec.decompressTransient`. */
export function decompressSnappyTransient(bytes: Buffer, outputBytesMax: number): Buffer | undefined {
  library() // a batch must not be stored where nothing could read it again
  const decoders = lzDecodersFor(bytes)
  if (!decoders) return undefined
  let out = LZ_OUTPUT_AT
  const blocks = new Blocks(bytes)
  while (blocks.next()) {
    const outEnd = out + announcedBytes(bytes, blocks.start, blocks.end)
    if (outEnd > LZ_OUTPUT_AT + outputBytesMax || blocks.count > TRANSIENT_BLOCKS_MAX) return undefined
    let start = blocks.start + 1
    while (bytes[start - 1]! >= 0x80) start++
    if (decoders.snappy(start, blocks.end, out, outEnd) !== outEnd) return undefined
    out = outEnd
  }
  return blocks.frames > 1 ? undefined : decoders.memory.subarray(LZ_OUTPUT_AT, out)
}

/** Throws if the input has several frames, which librdkafka cannot read. */
export function requireOneSnappyFrame(bytes: Buffer): void {
  const blocks = new Blocks(bytes)
  while (blocks.next());
  if (blocks.frames > 1) fail('a batch must contain only one frame')
}

function measure(
  bytes: Buffer,
  outputBytesMax: number,
): { onlyBlock: Buffer | undefined; outputBytes: number } {
  const blocks = new Blocks(bytes)
  let outputBytes = 0
  while (blocks.next()) outputBytes += announcedBytes(bytes, blocks.start, blocks.end)
  if (outputBytes > outputBytesMax)
    throw new OutputTooLarge(
      `snappy declares ${outputBytes} bytes, more than the ${outputBytesMax} bytes allowed`,
    )
  if (outputBytes > bytes.length * RATIO_MAX)
    fail(`input of ${bytes.length} bytes declares ${outputBytes} bytes`)
  return { onlyBlock: blocks.count === 1 ? blocks.current : undefined, outputBytes }
}

/** A cursor over the blocks of an input, which allocates nothing for a block. */
class Blocks {
  count = 0
  frames = 0
  start = 0
  end = 0
  readonly #bytes: Buffer

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get current(): Buffer {
    return this.#bytes.subarray(this.start, this.end)
  }

  /** Moves to the next block, and returns whether there is one. */
  next(): boolean {
    const bytes = this.#bytes
    let at = this.end
    for (; isFrameHeader(bytes, at); this.frames++) at += FRAME_HEADER.length
    if (at === 0 && this.count === 0) {
      this.end = bytes.length
    } else {
      if (at === bytes.length) return false
      if (at + 4 > bytes.length) fail('a block length is truncated')
      const length = bytes.readInt32BE(at)
      this.start = at + 4
      this.end = this.start + length
      if (length < 0 || this.end > bytes.length) fail(`a block of ${length} bytes is truncated`)
    }
    this.count++
    return true
  }
}

/**
 * Returns whether a frame header begins at position `at`. The input may consist of several frames, each with
 * its own header.
 */
function isFrameHeader(bytes: Buffer, at: number): boolean {
  if (bytes.length < at + FRAME_HEADER.length || bytes[at] !== FRAME_MAGIC[0]) return false
  return (
    bytes.readInt32BE(at) === FRAME_MAGIC.readInt32BE(0) &&
    bytes.readInt32BE(at + 4) === FRAME_MAGIC.readInt32BE(4)
  )
}

function announcedBytes(bytes: Buffer, start: number, end: number): number {
  let size = 0
  for (let index = 0; index < 5 && start + index < end; index++) {
    const byte = bytes[start + index]!
    size += (byte & 0x7f) * 0x80 ** index
    if (byte < 0x80) return size
  }
  return fail('a block has no size')
}

function fail(reason: string): never {
  throw new KafkaError('INVALID_RECORD', `snappy: ${reason}`)
}
