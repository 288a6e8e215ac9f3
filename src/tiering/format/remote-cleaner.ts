/**
 * Compacts the pieces of a partition, by the rules of `cleaner-batch`. One cleaning reads the keys of the
 * dirty pieces, and then rewrites the pieces from the first one on. It takes many small steps, and each step
 * is a version, so that uploads go on between them.
 *
 *     │ clean │ clean │ dirty │ dirty │ also on the disks │
 *                 cleanedTo       dirtyTo ≤ local start
 *
 * Invariants:
 * - Only pieces that have left the disks are cleaned. Otherwise a consumer could read an old value on a disk,
 *   and later miss its tombstone in the bucket.
 * - Pieces are cleaned in order. So when the `delete.retention.ms` of a tombstone begins, all older values
 *   of its key are gone. This also holds if a cleaning is never finished.
 * - A piece keeps its last batch, if need be without records. So a fetch always moves a consumer forward.
 * - A cleaned piece lists no aborted transaction. If one were listed without its marker, consumers would skip
 *   the later transactions of its producer.
 */

import type { AgeOf } from '../../base/retention-clock.ts'
import type { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { Decompressor } from '../../protocol/decompressor.ts'
import {
  BASE_TIMESTAMP_AT,
  batchBytesOf,
  batchPositions,
  hasDeleteHorizon,
  isControl,
  readInt64,
} from '../../protocol/record-batch.ts'
import {
  type CleaningRules,
  cleanBatch,
  emptyBatch,
  isPastDeleteHorizon,
} from '../../storage/log/compaction/cleaner-batch.ts'
import { CleanerTransactions } from '../../storage/log/compaction/cleaner-transactions.ts'
import { isDueForCleaning, planCleaning } from '../../storage/log/compaction/compaction.ts'
import { addToOffsetMap, OffsetMap } from '../../storage/log/compaction/offset-map.ts'
import type { LogSettings } from '../../storage/log/log-settings.ts'
import { isPage, type ManifestSpan, type Piece, type RemoteManifest, spansOf } from './manifest.ts'
import type { ManifestBuilder } from './manifest-builder.ts'
import { PieceBuilder } from './piece.ts'
import type { RemotePartition } from './remote-partition.ts'
import { readPiece, replacePieces } from './rewrite.ts'

const NO_HORIZON = -1
const STEP_PIECES = 64

/** The offsets whose keys a cleaning reads. Without any, it only removes expired tombstones and markers. */
export interface DirtyRange {
  readonly dirtyFrom: number
  readonly dirtyTo: number
}

export interface RemoteCleaningPlan {
  /** Undefined if no cleaning is due. */
  readonly due: DirtyRange | undefined
  /** The time at which one may become due, even if nothing else changes. */
  readonly reviewAtMs: number
}

/** Decides whether a partition needs a cleaning. Reads at most three pages. */
export async function planRemoteCleaning(
  archive: RemotePartition,
  manifest: RemoteManifest,
  { settings, startOffset: localStart }: { settings: LogSettings; startOffset: number },
  { nowMs, ageOf }: Pick<CleaningRules, 'nowMs' | 'ageOf'>,
): Promise<RemoteCleaningPlan> {
  const { startOffset, endOffset, cleanedTo, lastHorizonMs } = manifest
  // A new leader's disk may begin earlier than that of the last one.
  if (localStart < cleanedTo) return { due: undefined, reviewAtMs: Infinity }
  const { minCompactionLagMs, maxCompactionLagMs, deleteRetentionMs } = settings
  const isDirty = (span: ManifestSpan) => span.endOffset > cleanedTo
  const isLocal = (span: ManifestSpan) => span.endOffset > localStart
  const isYoung = (span: ManifestSpan) =>
    isDirty(span) && minCompactionLagMs > 0 && ageOf(span.largestTimestamp) < minCompactionLagMs
  const spans = spansOf(manifest)
  for (const isBeyond of [isDirty, isLocal, isYoung]) {
    const first = spans.find(isBeyond)
    if (first && isPage(first)) spans.splice(spans.indexOf(first), 1, ...(await archive.page(first)))
  }
  const segments = spans.map(span => ({
    ...span,
    baseOffset: span.startOffset,
    largestTimestamp: nowMs - ageOf(span.largestTimestamp),
    firstTimestamp: isPage(span) ? span.retainedFromMs : span.oldestPartMs,
  }))
  const untouchableFrom = spans.find(isLocal)?.startOffset ?? endOffset
  const plan = planCleaning({ startOffset, cleanedTo, untouchableFrom, segments, settings }, nowMs)
  // Waiting for the last horizon costs at most one more cleaning, however many horizons there are.
  const hasExpired =
    lastHorizonMs !== NO_HORIZON && isPastDeleteHorizon(lastHorizonMs, { ageOf, deleteRetentionMs })
  const expiry = hasExpired ? { dirtyFrom: cleanedTo, dirtyTo: cleanedTo } : undefined
  const dirty = segments.filter(span => isDirty(span) && span.endOffset <= plan.dirtyTo)
  const reviewAtMs = Math.min(
    dirty.reduce((oldest, span) => Math.min(oldest, span.firstTimestamp), Infinity) + maxCompactionLagMs,
    (spans.find(span => isYoung(span) && !isLocal(span))?.largestTimestamp ?? Infinity) + minCompactionLagMs,
    lastHorizonMs === NO_HORIZON ? Infinity : lastHorizonMs,
  )
  return { due: isDueForCleaning(plan, settings) ? plan : expiry, reviewAtMs }
}

export interface RemoteCleaningOptions extends DirtyRange {
  readonly keyBytesMax: number
  /** A step ends with the piece that makes it read this many bytes. */
  readonly stepBytes: number
  readonly deleteRetentionMs: number
  readonly decompressor: Decompressor
  readonly wallMs: () => number
  readonly ageOf: AgeOf
  readonly turns: SchedulingGroup
}

/** How far a cleaning has come. If the version of a step is not accepted, its progress must be discarded. */
export class CleaningProgress {
  /** The end of the pieces that are rewritten. */
  offset = 0
  /** The producers that have batches before `offset`, but no marker after these. */
  openProducers = new Set<number>()
  lastHorizonMs = NO_HORIZON
  bytesBefore = 0
  bytesAfter = 0
  isDone = false
}

export class RemoteCleaning {
  readonly #options: RemoteCleaningOptions
  readonly #keys: OffsetMap
  /** The end of the offsets that this cleaning covers. It is lowered when the table of keys is full. */
  cleanedTo: number

  constructor(options: RemoteCleaningOptions) {
    this.#options = options
    this.#keys = new OffsetMap(options.keyBytesMax)
    this.#keys.latestOffset = options.dirtyFrom - 1
    this.cleanedTo = options.dirtyTo
  }

  /** Does a bounded part of the work in a draft. A step that has failed can be repeated in another draft. */
  async step(draft: ManifestBuilder, before: CleaningProgress): Promise<CleaningProgress> {
    const progress = { ...before, openProducers: new Set(before.openProducers) }
    let [bytes, pieces] = [0, 0]
    const hasRoomFor = (piece: Piece) => {
      const hasRoom = bytes < this.#options.stepBytes && pieces++ < STEP_PIECES
      bytes += piece.bytes
      return hasRoom
    }
    for await (const piece of draft.piecesFrom(this.#keys.latestOffset + 1)) {
      if (Math.max(piece.startOffset, this.#keys.latestOffset + 1) >= this.cleanedTo) break
      if (!hasRoomFor(piece)) return progress
      await this.#readKeys(draft.archive, piece)
    }
    for await (const piece of draft.piecesFrom(progress.offset)) {
      if (piece.startOffset >= this.cleanedTo) break
      if (piece.startOffset < progress.offset) throw new Error('another leader merged pieces concurrently')
      if (!hasRoomFor(piece)) return progress
      await this.#clean(draft, piece, progress)
      draft.fields.cleaningTo = Math.max(draft.fields.cleaningTo, this.cleanedTo)
    }
    draft.fields.cleanedTo = this.cleanedTo
    draft.fields.lastHorizonMs = progress.lastHorizonMs
    draft.isChanged = true
    return { ...progress, isDone: true }
  }

  async #readKeys(archive: RemotePartition, piece: Piece): Promise<void> {
    const { turns, decompressor } = this.#options
    const { blocks, aborted } = await readPiece(archive, piece, turns)
    const transactions = new CleanerTransactions(aborted)
    for (const block of blocks) {
      for (const at of batchPositions(block)) {
        if (!(await addToOffsetMap(block, at, { keys: this.#keys, transactions, decompressor }))) {
          this.cleanedTo = this.#keys.latestOffset + 1
          return
        }
        await turns.pause()
      }
    }
    this.#keys.latestOffset = piece.endOffset - 1
  }

  async #clean(draft: ManifestBuilder, piece: Piece, progress: CleaningProgress): Promise<void> {
    const { turns, dirtyFrom: markersTo, wallMs } = this.#options
    const { blocks, aborted } = await readPiece(draft.archive, piece, turns)
    const rules = {
      ...this.#options,
      keys: this.#keys,
      nowMs: Math.floor(wallMs()),
      floor: this.cleanedTo,
      markersTo,
      producers: new Map(), // no replica learns its producers from the bucket
      transactions: new CleanerTransactions(aborted, progress.openProducers),
    }
    const built = new PieceBuilder(piece.startOffset)
    let isChanged = aborted.length > 0
    for (const block of blocks) {
      const kept = []
      for (const at of batchPositions(block)) {
        const batch = block.subarray(at, at + batchBytesOf(block, at))
        const isLast = block === blocks.at(-1) && at + batch.length === block.length
        const cleaned = (await cleanBatch(batch, 0, rules)) ?? (isLast ? placeholderOf(batch) : undefined)
        if (cleaned) kept.push(cleaned)
        if (cleaned) progress.lastHorizonMs = Math.max(progress.lastHorizonMs, waitOf(batch, cleaned, rules))
        await turns.pause()
      }
      const cleaned = Buffer.concat(kept)
      isChanged ||= !cleaned.equals(block)
      built.add(cleaned)
    }
    if (isChanged) await replacePieces(draft, [piece], built, [])
    progress.offset = piece.endOffset
    progress.bytesBefore += piece.bytes
    progress.bytesAfter += built.bytes
  }
}

/** Returns what stays of a removed batch to mark its offsets. */
function placeholderOf(batch: Buffer): Buffer {
  return isControl(batch, 0) ? batch : emptyBatch(batch, 0)
}

/** Returns the horizon for which the tombstones of a cleaned batch wait, if they do. */
function waitOf(batch: Buffer, cleaned: Buffer, rules: CleaningRules): number {
  if (isControl(cleaned, 0) || !hasDeleteHorizon(cleaned, 0)) return NO_HORIZON
  const horizonMs = readInt64(cleaned, BASE_TIMESTAMP_AT)
  // A batch keeps its horizon when its tombstones are gone.
  return hasDeleteHorizon(batch, 0) && isPastDeleteHorizon(horizonMs, rules) ? NO_HORIZON : horizonMs
}
