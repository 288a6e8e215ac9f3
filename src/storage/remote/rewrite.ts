/**
 * Reads whole pieces, and puts a new piece in their place. Merging and compaction share these steps.
 *
 * A new piece gets new checksums, which would hide damage for good. So every byte is checked when it is read.
 */
import type { TurnBudget } from '../../base/clock.ts'
import { crc32c } from '../../base/crc32c.ts'
import { CorruptionError } from '../../base/disk.ts'
import type { Archive } from './archive.ts'
import type { Draft } from './draft.ts'
import { joinSpans, type Piece } from './manifest.ts'
import { pieceName } from './names.ts'
import type { PieceBuilder, PieceIndex } from './piece.ts'

export interface WholePiece {
  /** The batches of each block. */
  readonly blocks: readonly Buffer[]
  readonly aborted: PieceIndex['aborted']
}

/** Rejects with `CorruptionError` if the piece is not as it was written. */
export async function readPiece(archive: Archive, piece: Piece, turns: TurnBudget): Promise<WholePiece> {
  const name = pieceName(piece)
  const index = await archive.index(piece)
  const bytes = await archive.store.get(archive.prefix + name)
  if (bytes.length !== piece.bytes)
    throw new CorruptionError(
      archive.urlOf(name),
      0,
      `it has ${bytes.length} bytes instead of ${piece.bytes}`,
    )
  const blocks = []
  for (const [i, { position, crc }] of index.blocks.entries()) {
    const block = bytes.subarray(position, index.blocks[i + 1]?.position)
    if (crc32c(block, 0, block.length) !== crc)
      throw new CorruptionError(archive.urlOf(name), position, 'the checksum of a block is wrong')
    blocks.push(block)
    await turns.pause()
  }
  return { blocks, aborted: index.aborted }
}

/** Writes `built` in the place of adjacent pieces. It inherits their offsets and their age. */
export async function replacePieces(
  draft: Draft,
  old: readonly Piece[],
  built: PieceBuilder,
  aborted: PieceIndex['aborted'],
): Promise<void> {
  const { endOffset, retainedFromMs } = joinSpans(old)
  const oldestPartMs = Math.min(...old.map(piece => piece.oldestPartMs))
  built.endOffset = endOffset
  await draft.replace([{ ...(await draft.put(built, aborted)), retainedFromMs, oldestPartMs }])
}
