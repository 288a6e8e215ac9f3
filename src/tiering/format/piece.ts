/**
 * Builds a piece from batches, and defines its index. Pure.
 *
 *     piece   │ batch batch batch │ batch │ batch batch │      the bytes of a segment
 *     index     block               block   block              a new block begins after 64 KiB
 *
 * The index also lists every aborted transaction that overlaps the piece, even if its marker comes later. So
 * a read never searches other pieces. An entry says nothing about the batches of other pieces.
 *
 * The first batch may begin before the piece's start, and the last one may end before the piece's end.
 */
import { crc32c } from '../../base/crc32c.ts'
import { CorruptionError } from '../../base/disk.ts'
import { decode, encode } from '../../protocol/codec.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  batchPositions,
  isControl,
  lastOffsetOf,
  maxTimestampOf,
  producerIdOf,
} from '../../protocol/record-batch.ts'
import { arrayOf, type DecodedOf, int64, message, uint32 } from '../../protocol/schema.ts'
import { openSealedFile, sealFile } from '../../storage/sealed-file.ts'

const MAGIC = 'LHRI'
const VERSION = 1
const BLOCK_BYTES = 64 << 10

const IndexBody = message('RemoteIndex', {
  versions: [0, 0],
  flexibleSince: 0,
  fields: {
    /** A block ends where the next one begins. Its checksum is the CRC-32C of all its bytes. */
    blocks: arrayOf({ position: int64, endOffset: int64, largestTimestamp: int64, crc: uint32 }),
    /** In the order of their markers, whose offset is `lastOffset`. */
    aborted: arrayOf({ producerId: int64, firstOffset: int64, lastOffset: int64, lastStableOffset: int64 }),
  },
})

export type PieceIndex = Readonly<DecodedOf<typeof IndexBody>>
export type PieceBlock = PieceIndex['blocks'][number]

export function formatPieceIndex(index: PieceIndex): Buffer {
  return sealFile(MAGIC, VERSION, encode(IndexBody, 0, index))
}

export function parsePieceIndex(bytes: Buffer, file: string): PieceIndex {
  return decode(IndexBody, 0, openSealedFile(MAGIC, VERSION, bytes, file).body)
}

/** Yields the blocks of a whole piece. Throws `CorruptionError` at one that is not as it was written. */
export function* checkedBlocks(piece: Buffer, { blocks }: PieceIndex, file: string): Generator<Buffer> {
  for (const [i, { position, crc }] of blocks.entries()) {
    const block = piece.subarray(position, blocks[i + 1]?.position)
    if (crc32c(block, 0, block.length) !== crc)
      throw new CorruptionError(file, position, 'block checksum mismatch')
    yield block
  }
}

/**
 * Prepares aborted transactions for a list that also covers the offsets below `from`, whose pieces do not
 * list them. Each then begins among `batches`, which follow these offsets, or is left out if it has no
 * records there. The result is in the order of the markers, on which readers rely.
 *
 * A restore aborts a transaction that was open in its backup. The adopted pieces lie between its first offset
 * and that marker, and may have any number of transactions that the same producer has committed.
 */
export function confineAborted(
  aborted: PieceIndex['aborted'],
  from: number,
  batches: readonly Buffer[],
): PieceIndex['aborted'] {
  const confined = aborted.filter(one => one.firstOffset >= from)
  const earlier = new Map(aborted.filter(one => one.firstOffset < from).map(one => [one.producerId, one]))
  for (const part of batches) {
    for (const at of batchPositions(part)) {
      if (earlier.size === 0) break
      const one = earlier.get(producerIdOf(part, at))
      if (!one) continue
      earlier.delete(one.producerId)
      if (!isControl(part, at)) confined.push({ ...one, firstOffset: baseOffsetOf(part, at) })
    }
  }
  return confined.sort((a, b) => a.lastOffset - b.lastOffset)
}

/** Collects the batches of a piece. It does not copy them. */
export class PieceBuilder {
  readonly startOffset: number
  readonly parts: Buffer[] = []
  readonly blocks: PieceBlock[] = []
  /** The end of the last batch. The caller raises it if the piece covers further offsets. */
  endOffset: number
  bytes = 0
  largestTimestamp = -1

  constructor(startOffset: number) {
    this.startOffset = this.endOffset = startOffset
  }

  /** Adds whole batches, which follow the earlier ones. */
  add(batches: Buffer): void {
    for (let at = 0; at < batches.length;) {
      const block = this.#blockAt(this.bytes + at)
      const from = at
      for (; at < batches.length && this.bytes + at - block.position < BLOCK_BYTES;) {
        block.endOffset = lastOffsetOf(batches, at) + 1
        block.largestTimestamp = Math.max(block.largestTimestamp, maxTimestampOf(batches, at))
        at += batchBytesOf(batches, at)
      }
      block.crc = crc32c(batches, from, at, block.crc)
      this.endOffset = block.endOffset
      this.largestTimestamp = Math.max(this.largestTimestamp, block.largestTimestamp)
    }
    this.parts.push(batches)
    this.bytes += batches.length
  }

  #blockAt(position: number): PieceBlock {
    const last = this.blocks.at(-1)
    if (last && position - last.position < BLOCK_BYTES) return last
    const block = { position, endOffset: this.endOffset, largestTimestamp: -1, crc: 0 }
    this.blocks.push(block)
    return block
  }
}
