/**
 * Puts the history of a partition together as if nothing had been deleted that the store still has.
 *
 *     version 7   │ a │ b │
 *     version 8   │ a │ b │ c │          an upload
 *     version 9           │ c'│          retention, DeleteRecords or compaction
 *     version 10          │ c'│ d │
 *     result      │ a │ b │ c │ d │
 *
 * A replaced manifest stays for the delete delay, with all that it names. Each offset comes from the oldest
 * one that has it. So the result is one state of compaction, followed by records as they were uploaded.
 */

import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { batchBytesOf, batchPositions, lastOffsetOf, stampBatch } from '../../protocol/record-batch.ts'
import { buildEndTransactionMarker } from '../../protocol/record-control.ts'
import { ifReadable } from './catalog.ts'
import { compactedBy, type Piece, type RemoteManifest } from './manifest.ts'
import type { ManifestBuilder } from './manifest-builder.ts'
import { listMarks } from './marks.ts'
import { idOfManifest, indexName, pieceName, versionOfId } from './names.ts'
import { PieceBuilder, type PieceIndex } from './piece.ts'
import type { RemotePartition } from './remote-partition.ts'
import { readPiece } from './rewrite.ts'

export interface UndeleteOptions {
  /** Writes the few pieces that join two manifests. It may belong to another archive. */
  readonly draft: ManifestBuilder
  readonly turns: SchedulingGroup
  /** Older manifests are not used. */
  readonly fromVersion?: number
  /** The id of a manifest that is used before all others, even if it is no ancestor. */
  readonly first?: string
  /** Later records are left out. It must be the end of a batch. */
  readonly endOffset?: number
}

export interface UndeleteResult {
  /** It is only in memory, so its id is empty. It lists all its pieces itself. */
  readonly manifest: RemoteManifest
  /** The offsets in it whose records were deleted before they were uploaded. */
  readonly gaps: readonly Piece[]
}

/** Lists all objects of the partition, and reads up to all manifests that led to `newest`. */
export async function undelete(
  archive: RemotePartition,
  newest: RemoteManifest,
  options: UndeleteOptions,
): Promise<UndeleteResult> {
  const { first, fromVersion = 0, endOffset = Infinity } = options
  const present = new Set<string>()
  for await (const names of archive.names()) for (const name of names) present.add(name)
  const isPresent = (piece: Piece) => present.has(pieceName(piece)) && present.has(indexName(piece))
  const history = new JoinedHistory(archive, options)
  for (const id of [...(first ? [first] : []), ...(await ancestorsOf(archive, newest))]) {
    if (versionOfId(id) < fromVersion) continue
    if (id !== first && history.end >= Math.min(endOffset, untouchedFrom(newest))) break
    // The delay of the oldest ones may be over, so that they are partly deleted.
    const manifest = await ifReadable(archive.manifest(id))
    const pieces = manifest && (await ifReadable(history.lackingOf(manifest, isPresent)))
    if (manifest && pieces) await history.extend(manifest, pieces)
  }
  await history.extend(newest, await history.lackingOf(newest))
  const { largestProducerId } = newest
  const end = Math.min(endOffset, Math.max(newest.startOffset, newest.endOffset))
  const empty = { ...newest, startOffset: end, endOffset: end, epochs: [], transactions: [], cleanedTo: 0 }
  const { manifest = empty, pieces, gaps } = history
  return { manifest: { ...manifest, id: '', largestProducerId, pages: [], pieces, dropped: [] }, gaps }
}

/** Returns the offset from which a manifest has all records as they were uploaded. */
function untouchedFrom(manifest: RemoteManifest): number {
  const { startOffset, endOffset } = manifest
  return startOffset < endOffset ? Math.max(startOffset, compactedBy(manifest)) : Infinity
}

/** Returns the ids of the earlier manifests, oldest first, also from before tiering was last switched off. */
async function ancestorsOf(archive: RemotePartition, newest: RemoteManifest): Promise<string[]> {
  const lastOnes = [newest]
  for (const id of (await listMarks(archive)).purged) {
    const last = await ifReadable(archive.manifest(id))
    if (last) lastOnes.push(last)
  }
  const ids = lastOnes.flatMap(({ id, dropped }) => [
    id,
    ...dropped.flatMap(one => idOfManifest(one.name) ?? []),
  ])
  return [...new Set(ids)]
    .filter(id => versionOfId(id) < versionOfId(newest.id))
    .sort((a, b) => versionOfId(a) - versionOfId(b))
}

class JoinedHistory {
  readonly pieces: Piece[] = []
  readonly gaps: Piece[] = []
  /** Describes `pieces`, but for its lists of objects. Undefined without pieces. */
  manifest: RemoteManifest | undefined
  readonly #archive: RemotePartition
  readonly #draft: ManifestBuilder
  readonly #turns: SchedulingGroup
  readonly #limit: number
  /** The aborted transactions whose markers are after the end. */
  #crossing: PieceIndex['aborted'] = []

  constructor(archive: RemotePartition, { draft, turns, endOffset = Infinity }: UndeleteOptions) {
    this.#archive = archive
    this.#draft = draft
    this.#turns = turns
    this.#limit = endOffset
  }

  get end(): number {
    return this.pieces.at(-1)?.endOffset ?? 0
  }

  /** Returns the pieces of a manifest between the end and the limit, or none if one of them is gone. */
  async lackingOf(manifest: RemoteManifest, isPresent = (_: Piece) => true): Promise<Piece[]> {
    const pieces: Piece[] = []
    for await (const piece of this.#archive.piecesFrom(manifest, this.end)) {
      if (Math.max(piece.startOffset, this.end) >= this.#limit) break
      if (!isPresent(piece)) return []
      pieces.push(piece)
      await this.#turns.pause()
    }
    return pieces
  }

  async extend(next: RemoteManifest, pieces: readonly Piece[]): Promise<void> {
    if (pieces.length === 0) return
    const [before, seam] = [this.manifest, this.end]
    // Whoever reads the piece reports a damaged index.
    const aborted = (await ifReadable(this.#archive.index(pieces.at(-1)!)))?.aborted ?? []
    if (before && pieces[0]!.startOffset > seam) await this.#bridge(before, pieces[0]!.startOffset)
    for (const piece of pieces) {
      const fits = piece.startOffset >= this.end && piece.endOffset <= this.#limit
      this.pieces.push(fits ? piece : await this.#trim(piece))
    }
    const endOffset = this.end
    this.#crossing = aborted.filter(one => one.firstOffset < endOffset && one.lastOffset >= endOffset)
    // Only aborted transactions are known in the middle of a manifest, and only they need their markers.
    const transactions =
      endOffset === next.endOffset
        ? next.transactions
        : this.#crossing.map(one => ({ ...one, producerEpoch: 0, isAborted: true }))
    const known = before?.epochs ?? []
    const later = next.epochs
      .filter(({ epoch, startOffset }) => epoch > (known.at(-1)?.epoch ?? -1) && startOffset < endOffset)
      .map(({ epoch, startOffset }) => ({ epoch, startOffset: Math.max(startOffset, seam) }))
    const cleanedTo = Math.min((before ?? next).cleanedTo, endOffset)
    this.manifest = { ...(before ?? next), endOffset, transactions, cleanedTo, epochs: [...known, ...later] }
  }

  /** Covers a gap. Without its abort markers, a consumer would drop later records of their producers. */
  async #bridge({ epochs, transactions }: RemoteManifest, endOffset: number): Promise<void> {
    const { retainedFromMs } = this.pieces.at(-1)!
    const built = new PieceBuilder(this.end)
    for (const { producerId, lastOffset } of this.#crossing.filter(one => one.lastOffset < endOffset)) {
      const producerEpoch = transactions.find(one => one.producerId === producerId)?.producerEpoch ?? 0
      const end = { producerId, producerEpoch, isCommit: false, coordinatorEpoch: 0, hasNewEpoch: false }
      const marker = buildEndTransactionMarker(end, retainedFromMs)
      stampBatch(marker, 0, lastOffset, epochs.at(-1)?.epoch ?? 0)
      built.add(marker)
    }
    built.endOffset = endOffset
    const gap = {
      ...(await this.#draft.put(built, this.#crossing)),
      retainedFromMs,
      oldestPartMs: retainedFromMs,
    }
    this.pieces.push(gap)
    this.gaps.push(gap)
  }

  /** Writes the part of a piece that is between the end and the limit. */
  async #trim(piece: Piece): Promise<Piece> {
    const [from, to] = [Math.max(piece.startOffset, this.end), Math.min(piece.endOffset, this.#limit)]
    const { blocks, aborted } = await readPiece(this.#archive, piece, this.#turns)
    const built = new PieceBuilder(from)
    for (const block of blocks) {
      const kept = [...batchPositions(block)].filter(
        at => lastOffsetOf(block, at) >= from && lastOffsetOf(block, at) < to,
      )
      const last = kept.at(-1)
      if (last !== undefined) built.add(block.subarray(kept[0], last + batchBytesOf(block, last)))
      await this.#turns.pause()
    }
    built.endOffset = to
    return this.#draft.put(
      built,
      aborted.filter(one => one.firstOffset < to && one.lastOffset >= from),
    )
  }
}
