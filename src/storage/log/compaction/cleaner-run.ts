/**
 * One round of compaction of one log. The round reads the keys of the dirty part, which has not been
 * compacted yet. Then it writes compacted segments, and replaces the old segments with them. Small segments
 * are merged.
 *
 * The round reads only the part of the log that a checkpoint covers. Retention does not change the log's
 * files in the meantime, because the caller runs the round inside `log.takeTurn`. The round yields to the
 * event loop every few milliseconds.
 *
 * A damaged segment stays as it is. It may have any key and any transaction, so all later tombstones and
 * markers stay too. The log's `cleanedTo` does not pass it, so its keys are read when it is repaired.
 *
 * If the log is closed, or a truncation waits for it, the round stops. Segments that were already replaced
 * stay compacted, and the others are unchanged.
 */
import type { AgeOf } from '../../../base/retention-clock.ts'
import { findAborted } from '../aborted-index.ts'
import type { LogEnvironment } from '../log-environment.ts'
import type { LogSegment } from '../log-segment.ts'
import type { PartitionLog } from '../partition-log.ts'
import type { AbortedTransaction } from '../producers/aborted-transactions.ts'
import { type CleaningRules, cleanBatch } from './cleaner-batch.ts'
import { CleanerTransactions } from './cleaner-transactions.ts'
import { type CleaningPlan, groupSegments } from './compaction.ts'
import { addToOffsetMap, type OffsetMap } from './offset-map.ts'
import { type RewriteOptions, SegmentRewriter } from './segment-rewriter.ts'

export interface CleaningOptions extends RewriteOptions, Pick<CleaningRules, 'onKept'> {
  plan: Pick<CleaningPlan, 'dirtyFrom' | 'dirtyTo'>
  keys: OffsetMap
  /**
   * Current time in milliseconds. Tombstones that no earlier round has found are kept until
   * `delete.retention.ms` after this time.
   */
  nowMs: number
  ageOf: AgeOf
  /**
   * Offset up to which all replicas have the log. Tombstones from this offset on are kept, because some
   * replica may not have them yet.
   */
  floor: number
  /** Returns true for the batch before which the round must end, if that is inside a segment of the plan. */
  endsBefore?: (buffer: Buffer, at: number) => boolean
}

/** The result of a round of compaction. */
export interface CleaningResult {
  /** End offset of the compacted part. */
  cleanedTo: number
  bytesBefore: number
  bytesAfter: number
}

/**
 * Compacts one log according to a plan. Throws CleaningStoppedError if the round must end early.
 */
export async function cleanLog(
  log: PartitionLog,
  environment: LogEnvironment,
  options: CleaningOptions,
): Promise<CleaningResult> {
  return new CleaningRound(log, environment, options).run()
}

class CleaningRound {
  readonly #log: PartitionLog
  readonly #environment: LogEnvironment
  readonly #options: CleaningOptions
  readonly #rewriter: SegmentRewriter
  /** The aborted transactions in the part of the log that this round may change. */
  #aborted: readonly AbortedTransaction[] = []

  constructor(log: PartitionLog, environment: LogEnvironment, options: CleaningOptions) {
    this.#log = log
    this.#environment = environment
    this.#options = options
    this.#rewriter = new SegmentRewriter(log, environment, options)
  }

  async run(): Promise<CleaningResult> {
    const { plan, keys } = this.#options
    const { damagedSegments } = this.#log
    const segments = this.#log.segments.filter(({ baseOffset }) => baseOffset < plan.dirtyTo)
    const first = segments[0]?.baseOffset ?? 0
    if (first < plan.dirtyTo) this.#aborted = await findAborted(this.#log, first, plan.dirtyTo)
    const whole = segments.filter(segment => !damagedSegments.has(segment))
    const settledEnd = this.#settledEnd(segments)
    const isComplete = await this.#readKeys(whole)
    const cleanedTo = isComplete ? plan.dirtyTo : keys.latestOffset + 1
    const touched = whole.filter(({ baseOffset }) => baseOffset < cleanedTo)
    const result: CleaningResult = { cleanedTo, bytesBefore: 0, bytesAfter: 0 }
    const transactions = new CleanerTransactions(this.#aborted)
    let end = first
    for await (const group of this.#groupsOf(touched)) {
      if (group[0]!.baseOffset > end) transactions.skipTo(group[0]!.baseOffset)
      result.bytesBefore += group.reduce((sum, segment) => sum + segment.sizeBytes, 0)
      const rules = this.#rules(transactions, Math.min(this.#options.floor, settledEnd))
      const cleaned = await this.#rewriter.rewrite(group, {
        keep: (buffer, at) => cleanBatch(buffer, at, rules),
        takeAborted: () => transactions.takeAborted(),
      })
      result.bytesAfter += cleaned.sizeBytes
      end = cleaned.endOffset!
    }
    this.#log.markCleaned(Math.max(this.#log.cleanedTo, Math.min(cleanedTo, settledEnd)))
    return result
  }

  /** Returns the offset below which neither this round nor an earlier one passes over a segment. */
  #settledEnd(segments: readonly LogSegment[]): number {
    const { cleanedTo, startOffset, damagedSegments } = this.#log
    const hasSkipped = this.#options.plan.dirtyFrom > Math.max(cleanedTo, startOffset)
    const damaged = segments.find(segment => damagedSegments.has(segment))
    return Math.min(hasSkipped ? cleanedTo : Infinity, damaged?.baseOffset ?? Infinity)
  }

  /** Yields groups for whose rewrite the disk has room. */
  async *#groupsOf(segments: readonly LogSegment[]): AsyncGenerator<LogSegment[]> {
    const { settings } = this.#log
    const segmentBytes = Math.min(settings.segmentBytes, await this.#rewriter.room())
    for (const group of groupSegments(segments, { ...settings, segmentBytes })) {
      if (group.length > 1) yield group
      else for (const piece of await this.#rewriter.split(group[0]!)) yield [piece]
    }
  }

  /**
   * Collects the last offset of each key in the dirty part. Returns false if the table has no room for all
   * keys, or if the round must end earlier.
   */
  async #readKeys(segments: readonly LogSegment[]): Promise<boolean> {
    const { plan, keys, endsBefore } = this.#options
    const { decompressor } = this.#environment
    const reading = { keys, decompressor, transactions: new CleanerTransactions(this.#aborted) }
    keys.latestOffset = plan.dirtyFrom - 1
    for (const segment of segments) {
      if ((segment.endOffset ?? 0) <= plan.dirtyFrom) continue
      for await (const { buffer, at } of this.#rewriter.batchesOf(segment))
        if (endsBefore?.(buffer, at) || !(await addToOffsetMap(buffer, at, reading))) return false
    }
    return true
  }

  #rules(transactions: CleanerTransactions, floor: number): CleaningRules {
    const { keys, nowMs, ageOf, onKept = () => {} } = this.#options
    const { committedEnd, settings, cleanedTo: markersTo } = this.#log
    const entries = this.#log.producers.entriesAt(committedEnd)
    const producers = new Map(entries.map(entry => [entry.producerId, entry]))
    const { decompressor } = this.#environment
    const limits = { decompressor, floor, markersTo, deleteRetentionMs: settings.deleteRetentionMs }
    return { keys, nowMs, ageOf, onKept, producers, transactions, ...limits }
  }
}
