/**
 * Reads whole pieces, and puts a new piece in their place. Merging and compaction share these steps.
 *
 * A new piece gets new checksums, which would hide damage for good. So every byte is checked when it is read.
 */
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { joinSpans, type Piece } from './manifest.ts'
import type { ManifestBuilder } from './manifest-builder.ts'
import { pieceName } from './names.ts'
import { checkedBlocks, type PieceBuilder, type PieceIndex } from './piece.ts'
import type { RemotePartition } from './remote-partition.ts'

export interface WholePiece {
  /** The batches of each block. */
  readonly blocks: readonly Buffer[]
  readonly aborted: PieceIndex['aborted']
}

/** Rejects with `CorruptionError` if the piece is not as it was written. */
export async function readPiece(
  archive: RemotePartition,
  piece: Piece,
  turns: SchedulingGroup,
): Promise<WholePiece> {
  const index = await archive.index(piece)
  const blocks = []
  for (const block of checkedBlocks(await archive.piece(piece), index, archive.urlOf(pieceName(piece)))) {
    blocks.push(block)
    await turns.pause()
  }
  return { blocks, aborted: index.aborted }
}

/** Writes `built` in the place of adjacent pieces. It inherits their offsets and their age. */
export async function replacePieces(
  draft: ManifestBuilder,
  old: readonly Piece[],
  built: PieceBuilder,
  aborted: PieceIndex['aborted'],
): Promise<void> {
  const { endOffset, retainedFromMs } = joinSpans(old)
  const oldestPartMs = Math.min(...old.map(piece => piece.oldestPartMs))
  built.endOffset = endOffset
  await draft.replace([{ ...(await draft.put(built, aborted)), retainedFromMs, oldestPartMs }])
}
