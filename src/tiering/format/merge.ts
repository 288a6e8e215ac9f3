/**
 * Merges small pieces. A slow topic uploads one every few minutes, and a reader needs requests for each.
 *
 *     │ 32 │ 8 │ 8 │ 8 │1│1│1│1│1│1│1│1│   ─►   │ 32 │ 32 │
 *
 * Invariants:
 * - A merged piece is at least four times as large as each of its parts. So a byte is written again at most
 *   log₄(largest piece / its first piece) times.
 * - A piece expires as a whole. So it takes at most a tenth of `retention.ms` and of `retention.bytes`.
 */
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { LogSettings } from '../../storage/log/log-settings.ts'
import type { Piece } from './manifest.ts'
import type { ManifestBuilder } from './manifest-builder.ts'
import { confineAborted, PieceBuilder, type PieceIndex } from './piece.ts'
import { readPiece, replacePieces } from './rewrite.ts'

const GROWTH = 4
const PARTS_MIN = 8
/** Uploads wait for a merge, and each part takes two requests. */
const PARTS_MAX = 64
const SHARES = 10
/** Retention may be shortened later. It is then no later than with Kafka's default for `segment.ms`. */
const SPAN_MS_MAX = 7 * 86_400_000

export interface MergeLimits {
  readonly bytes: number
  /** The longest time between the oldest and the newest part of a piece. */
  readonly spanMs: number
}

/** `isDirty` means that the pieces wait for compaction, which also takes a piece only as a whole. */
export function mergeLimitsOf(settings: LogSettings, pieceBytes: number, isDirty: boolean): MergeLimits {
  const shareOf = (limit: number) => (settings.isDeleted && limit >= 0 ? limit / SHARES : Infinity)
  const waitMs = isDirty ? settings.segmentMs / SHARES : Infinity
  return {
    bytes: Math.min(pieceBytes, shareOf(settings.retentionBytes)),
    spanMs: Math.min(SPAN_MS_MAX, shareOf(settings.retentionMs), waitMs),
  }
}

/** Returns the runs of adjacent pieces that are worth merging. Pure. */
export function planMerges(pieces: readonly Piece[], limits: MergeLimits): Piece[][] {
  const runs = []
  for (let from = 0; from < pieces.length;) {
    const run = longestRun(pieces.slice(from, from + PARTS_MAX), limits)
    if (run.length > 0) runs.push(run)
    from += Math.max(1, run.length)
  }
  return runs
}

/** Returns the longest beginning of the pieces that is worth merging. It may be empty. */
function longestRun(pieces: readonly Piece[], limits: MergeLimits): Piece[] {
  let [count, bytes, largest, oldestMs, newestMs] = [0, 0, 0, Infinity, -Infinity]
  for (const [i, piece] of pieces.entries()) {
    bytes += piece.bytes
    largest = Math.max(largest, piece.bytes)
    oldestMs = Math.min(oldestMs, piece.oldestPartMs)
    newestMs = Math.max(newestMs, piece.retainedFromMs)
    if (bytes > limits.bytes || newestMs - oldestMs > limits.spanMs) break
    if (i + 1 >= PARTS_MIN && bytes >= largest * GROWTH) count = i + 1
  }
  return pieces.slice(0, count)
}

/** Replaces a run with one piece. Does nothing if the draft has lost a part since the run was planned. */
export async function mergePieces(
  draft: ManifestBuilder,
  run: readonly Piece[],
  turns: SchedulingGroup,
): Promise<void> {
  const { startOffset } = run[0]!
  const present = draft.piecesFrom(startOffset)
  for (const planned of run) {
    const { value: piece } = await present.next()
    if (piece?.id !== planned.id || piece.startOffset !== planned.startOffset) return
  }
  const built = new PieceBuilder(startOffset)
  // Each piece that a transaction overlaps lists it.
  const byMarker = new Map<number, PieceIndex['aborted'][number]>()
  for (const piece of run) {
    const { blocks, aborted } = await readPiece(draft.archive, piece, turns)
    const added = aborted.filter(one => !byMarker.has(one.lastOffset))
    for (const one of piece === run[0] ? added : confineAborted(added, piece.startOffset, blocks))
      byMarker.set(one.lastOffset, one)
    for (const block of blocks) {
      built.add(block)
      await turns.pause()
    }
  }
  const aborted = [...byMarker.values()].sort((a, b) => a.lastOffset - b.lastOffset)
  await replacePieces(draft, run, built, aborted)
}
