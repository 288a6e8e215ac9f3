/**
 * The guard of a segment: a file with a CRC-32C for every 64 KiB of the segment's `.log`. Its name ends with
 * `.guard`, and its format is our own.
 *
 * Kafka's checksum of a batch does not cover the base offset, the length and the leader epoch. It also cannot
 * reveal that a whole block of the file was lost or swapped. In most segments, readers find such damage in
 * other ways, for example because an offset does not follow the previous one. In a compacted segment, offsets
 * may be missing anyway. Such a segment therefore has a guard, which covers every byte. Readers of the
 * segment read whole blocks of 64 KiB, and check them. It also says where the segment ends, so that a missing
 * successor does not look like a gap. `docs/formats/guard.md` describes the bytes.
 */

import { invariant } from '../../base/assert.ts'
import { crc32c } from '../../base/crc32c.ts'
import { CorruptionError } from '../../base/disk.ts'
import { type DumpLine, dumpLine } from '../../base/dump-line.ts'
import { readStoredInt64, writeStoredInt64 } from '../int64.ts'
import { openSealedFile, sealFile } from '../sealed-file.ts'

export const GUARD_BLOCK_BYTES = 64 * 1024
const MAGIC = 'LHGD'
/** Version 2 adds the end offset after the checksums. */
const VERSION = 2
const HEADER_BYTES = 20
const END_BYTES = 8

/** Computes the guard (the checksums) of a segment. The caller must add all bytes of the segment in order. */
export class GuardBuilder {
  readonly #baseOffset: number
  #sums: number[] = []
  #openSum = 0
  #segmentBytes = 0

  constructor(baseOffset: number) {
    this.#baseOffset = baseOffset
  }

  get segmentBytes(): number {
    return this.#segmentBytes
  }

  add(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      const left = GUARD_BLOCK_BYTES - (this.#segmentBytes % GUARD_BLOCK_BYTES)
      const end = Math.min(bytes.length, at + left)
      this.#openSum = crc32c(bytes, at, end, this.#openSum)
      this.#segmentBytes += end - at
      at = end
      if (this.#segmentBytes % GUARD_BLOCK_BYTES === 0) this.#closeBlock()
    }
  }

  /**
   * Returns the content of the `.guard` file for the bytes that were added so far. The caller may add more
   * bytes after this call. With `endOffset`, the base offset of the next segment, the file has version 2.
   */
  format(endOffset?: number): Buffer {
    const isOpen = this.#segmentBytes % GUARD_BLOCK_BYTES !== 0
    const sums = isOpen ? [...this.#sums, this.#openSum] : this.#sums
    const body = Buffer.alloc(HEADER_BYTES + sums.length * 4 + (endOffset === undefined ? 0 : END_BYTES))
    writeStoredInt64(body, 0, this.#baseOffset)
    writeStoredInt64(body, 8, this.#segmentBytes)
    body.writeUInt32BE(GUARD_BLOCK_BYTES, 16)
    for (const [i, sum] of sums.entries()) body.writeUInt32BE(sum, HEADER_BYTES + i * 4)
    if (endOffset === undefined) return sealFile(MAGIC, 1, body)
    writeStoredInt64(body, body.length - END_BYTES, endOffset)
    return sealFile(MAGIC, VERSION, body)
  }

  #closeBlock(): void {
    this.#sums.push(this.#openSum)
    this.#openSum = 0
  }
}

/** The checksums of one segment, read from the segment's `.guard` file. */
export class SegmentGuard {
  readonly baseOffset: number
  readonly segmentBytes: number
  /** Base offset of the next segment. Undefined in version 1. */
  readonly endOffset: number | undefined
  readonly #sums: Buffer
  readonly #blockBytes: number

  private constructor(
    baseOffset: number,
    segmentBytes: number,
    blockBytes: number,
    sums: Buffer,
    endOffset?: number,
  ) {
    this.endOffset = endOffset
    this.baseOffset = baseOffset
    this.segmentBytes = segmentBytes
    this.#blockBytes = blockBytes
    this.#sums = sums
  }

  /**
   * Returns a guard without checksums, which accepts all bytes of the segment. Readers use it if the `.guard`
   * file is damaged.
   */
  static none(baseOffset: number, segmentBytes: number): SegmentGuard {
    return new SegmentGuard(baseOffset, segmentBytes, 1, Buffer.alloc(0))
  }

  static parse(bytes: Buffer, file: string): SegmentGuard {
    const { version, body } = openSealedFile(MAGIC, VERSION, bytes, file)
    const sumsEnd = body.length - (version === 1 ? 0 : END_BYTES)
    if (sumsEnd < HEADER_BYTES) throw new CorruptionError(file, bytes.length, 'it is truncated')
    const segmentBytes = readStoredInt64(body, 8, file)
    const blockBytes = body.readUInt32BE(16)
    const sums = body.subarray(HEADER_BYTES, sumsEnd)
    if (blockBytes === 0 || segmentBytes < 0 || sums.length !== Math.ceil(segmentBytes / blockBytes) * 4) {
      throw new CorruptionError(file, HEADER_BYTES, 'its table does not match the size of its segment')
    }
    const endOffset = version === 1 ? undefined : readStoredInt64(body, sumsEnd, file)
    return new SegmentGuard(readStoredInt64(body, 0, file), segmentBytes, blockBytes, sums, endOffset)
  }

  /** False for the result of `none`. */
  get isReadable(): boolean {
    return this.#blockBytes > 1
  }

  get blockCount(): number {
    return this.#sums.length / 4
  }

  sumOf(block: number): number {
    return this.#sums.readUInt32BE(block * 4)
  }

  /**
   * Returns the part of the segment that a reader must read in order to check `length` bytes at `position`.
   * This part consists of whole blocks, because each checksum covers a block.
   */
  rangeAround(position: number, length: number): { start: number; end: number } {
    const start = Math.floor(position / this.#blockBytes) * this.#blockBytes
    const end = Math.ceil((position + length) / this.#blockBytes) * this.#blockBytes
    return { start, end: Math.min(end, this.segmentBytes) }
  }

  /**
   * Checks bytes that were read from the segment, beginning at `position`. Returns the position of the first
   * damaged block, or undefined if there is no damage. Skips a block if `bytes` has only a part of it. If
   * `bytes` extends beyond the end of the segment, this counts as damage too.
   */
  findDamage(position: number, bytes: Buffer): number | undefined {
    invariant(position >= 0, `not a position: ${position}`)
    const end = position + bytes.length
    for (let block = Math.ceil(position / this.#blockBytes); block < this.blockCount; block++) {
      const start = block * this.#blockBytes
      const stop = Math.min(start + this.#blockBytes, this.segmentBytes)
      if (stop > end) return undefined
      if (crc32c(bytes, start - position, stop - position) !== this.sumOf(block)) return start
    }
    return end > this.segmentBytes ? this.segmentBytes : undefined
  }
}

/** Parses a `.guard` file. Returns undefined if there is none, or if it is damaged. */
export function parseGuardIfIntact(bytes: Buffer | undefined): SegmentGuard | undefined {
  try {
    return bytes && SegmentGuard.parse(bytes, 'guard')
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error
    return undefined
  }
}

export function* describeGuard(bytes: Buffer, file: string): Iterable<DumpLine> {
  const guard = SegmentGuard.parse(bytes, file)
  const { baseOffset, endOffset, segmentBytes, blockCount: blocks } = guard
  const start =
    endOffset === undefined ? { version: 1, baseOffset } : { version: VERSION, baseOffset, endOffset }
  yield dumpLine('header', { ...start, segmentBytes, blocks })
  for (let block = 0; block < blocks; block++) {
    const { start, end } = guard.rangeAround(block * GUARD_BLOCK_BYTES, 1)
    yield dumpLine('block', { position: start, size: end - start, crc: guard.sumOf(block) })
  }
}
