/**
 * One round of compaction of one log. The round reads the keys of the dirty part, which has not been
 * compacted yet. Then it writes compacted segments, and replaces the old segments with them. Small segments
 * are merged.
 *
 * The round reads only the part of the log that a checkpoint covers. Retention does not change the log's
 * files in the meantime, because the caller runs the round inside `log.takeTurn`. The round yields to the
 * event loop every few milliseconds.
 *
 * If the log is closed, or a truncation waits for it, the round stops. Segments that were already replaced
 * stay compacted, and the others are unchanged.
 */
import { CorruptionError, type File, removeIfExists } from '../../../base/disk.ts'
import type { AgeOf } from '../../../base/retention-clock.ts'
import { baseOffsetOf, batchBytesOf, lastOffsetOf } from '../../../protocol/record-batch.ts'
import { findDamage } from '../../../protocol/record-batch-check.ts'
import { findAborted } from '../aborted-index.ts'
import { GuardBuilder } from '../guard.ts'
import type { LogEnvironment } from '../log-environment.ts'
import type { PartitionLog } from '../partition-log.ts'
import { type AbortedTransaction, AbortedTransactions } from '../producers/aborted-transactions.ts'
import { Segment } from '../segment.ts'
import { SEGMENT_SUFFIXES, segmentName } from '../segment-names.ts'
import { findWrongEpoch, type WalkedBatch } from '../segment-walk.ts'
import { type CleaningRules, cleanBatch } from './cleaner-batch.ts'
import { type CleanerKeys, readKeys } from './cleaner-keys.ts'
import { commitSwap, finishSwap } from './cleaner-swap.ts'
import { CleanerTransactions } from './cleaner-transactions.ts'
import { type CleaningPlan, groupSegments } from './compaction.ts'

export interface CleaningOptions {
  plan: CleaningPlan
  keys: CleanerKeys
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
  /**
   * Called after each batch with the batch's size in bytes. If it returns a promise, compaction waits for
   * this promise before it reads the next batch.
   */
  pause: (bytes: number) => Promise<void> | undefined
  /** Returns true if the broker is stopping. The compaction then ends early. */
  isStopped: () => boolean
  /** True if guards must have version 1, so that the broker can go back to an older build. */
  hasOldGuards?: boolean | undefined
}

/** The result of a round of compaction. */
export interface Cleaned {
  /** End offset of the compacted part. */
  cleanedTo: number
  bytesBefore: number
  bytesAfter: number
}

/** Thrown if the log is closed or must be truncated, or the broker stops, during a compaction. */
export class CleaningStoppedError extends Error {
  override name = 'CleaningStoppedError'
}

const WRITE_BYTES = 1 << 20

/**
 * Compacts one log according to a plan. Throws CleaningStoppedError if the round must end early.
 */
export async function cleanLog(
  log: PartitionLog,
  environment: LogEnvironment,
  options: CleaningOptions,
): Promise<Cleaned> {
  return new CleaningRound(log, environment, options).run()
}

class CleaningRound {
  readonly #log: PartitionLog
  readonly #environment: LogEnvironment
  readonly #options: CleaningOptions
  /** The aborted transactions in the part of the log that this round may change. */
  #aborted: readonly AbortedTransaction[] = []

  constructor(log: PartitionLog, environment: LogEnvironment, options: CleaningOptions) {
    this.#log = log
    this.#environment = environment
    this.#options = options
  }

  async run(): Promise<Cleaned> {
    const { plan, keys } = this.#options
    const { settings } = this.#log
    const segments = this.#log.segments.filter(({ baseOffset }) => baseOffset < plan.dirtyTo)
    const first = segments[0]?.baseOffset ?? 0
    if (first < plan.dirtyTo) this.#aborted = await findAborted(this.#log, first, plan.dirtyTo)
    const isComplete = await this.#readKeys(segments)
    const cleanedTo = isComplete ? plan.dirtyTo : keys.latestOffset + 1
    const touched = segments.filter(({ baseOffset }) => baseOffset < cleanedTo)
    const result: Cleaned = { cleanedTo, bytesBefore: 0, bytesAfter: 0 }
    const transactions = new CleanerTransactions(this.#aborted)
    for (const group of groupSegments(touched, settings)) {
      const bytes = group.reduce((sum, segment) => sum + segment.sizeBytes, 0)
      result.bytesBefore += bytes
      result.bytesAfter += await this.#cleanGroup(group, transactions)
    }
    this.#log.markCleaned(cleanedTo)
    return result
  }

  /**
   * Collects the last offset of each key in the dirty part. Returns false if the table has no room for all
   * keys.
   */
  async #readKeys(segments: readonly Segment[]): Promise<boolean> {
    const { plan, keys } = this.#options
    const { inflateLimits } = this.#environment
    const reading = { keys, inflateLimits, transactions: new CleanerTransactions(this.#aborted) }
    keys.latestOffset = plan.dirtyFrom - 1
    for (const segment of segments) {
      if ((segment.endOffset ?? 0) <= plan.dirtyFrom) continue
      for await (const { buffer, at } of this.#batchesOf(segment))
        if (!readKeys(buffer, at, reading)) return false
    }
    return true
  }

  /** Merges segments into one compacted segment, and returns its size in bytes. */
  async #cleanGroup(group: readonly Segment[], transactions: CleanerTransactions): Promise<number> {
    const { disk } = this.#environment
    const { path } = this.#log
    const first = group[0]!
    const cleaned = Segment.create(this.#environment, path, first.baseOffset)
    try {
      const endOffset = await this.#writeCleaned(group, cleaned, transactions)
      const aborted = transactions.takeAborted()
      await this.#writeAborted(group, cleaned, aborted)
      await commitSwap(disk, path, first.baseOffset)
      await this.#replace(group, cleaned, endOffset, aborted)
      return cleaned.sizeBytes
    } catch (error) {
      if (!this.#log.damage) await this.#removeCleaned(first)
      throw error
    }
  }

  /**
   * Writes and syncs the files of the compacted segment, whose names end with `.cleaned`. Returns the first
   * offset after the last batch that was written.
   */
  async #writeCleaned(
    group: readonly Segment[],
    cleaned: Segment,
    transactions: CleanerTransactions,
  ): Promise<number> {
    const { disk } = this.#environment
    const rules = this.#rules(transactions)
    const guard = new GuardBuilder(cleaned.baseOffset)
    let endOffset = cleaned.baseOffset + 1
    const file = await disk.open(`${cleaned.path}.cleaned`, { mode: 'replace' })
    try {
      const writer = new CleanedWriter(file, guard)
      for (const segment of group) {
        for await (const { buffer, at } of this.#batchesOf(segment)) {
          const kept = cleanBatch(buffer, at, rules)
          if (!kept) continue
          cleaned.note(kept, 0, writer.end, this.#log.settings.indexIntervalBytes)
          endOffset = lastOffsetOf(kept, 0) + 1
          await writer.add(kept)
        }
      }
      await writer.flush()
      await file.sync()
    } finally {
      await file.close()
    }
    await cleaned.writeIndexes({ final: true, stage: '.cleaned' })
    cleaned.endOffset = group.at(-1)!.endOffset
    const bytes = guard.format(this.#options.hasOldGuards ? undefined : cleaned.endOffset)
    await this.#writeSynced(`${cleaned.file('.guard')}.cleaned`, bytes)
    return endOffset
  }

  #rules(transactions: CleanerTransactions): CleaningRules {
    const { keys, nowMs, ageOf, floor } = this.#options
    const { committedEnd, settings, cleanedTo: markersTo } = this.#log
    const entries = this.#log.producers.entriesAt(committedEnd)
    const producers = new Map(entries.map(entry => [entry.producerId, entry]))
    const { inflateLimits } = this.#environment
    const limits = { inflateLimits, floor, markersTo, deleteRetentionMs: settings.deleteRetentionMs }
    return { keys, nowMs, ageOf, producers, transactions, ...limits }
  }

  /**
   * Writes the compacted segment's index of aborted transactions. The index is written even if it is empty,
   * because it replaces that of the old segment.
   */
  async #writeAborted(
    group: readonly Segment[],
    cleaned: Segment,
    transactions: readonly AbortedTransaction[],
  ): Promise<void> {
    if (!this.#log.aborted.hasAny(group)) return
    const index = new AbortedTransactions()
    for (const transaction of transactions) index.append(transaction)
    await this.#writeSynced(`${cleaned.file('.txnindex')}.cleaned`, index.format())
  }

  /** Replaces the old segments with the compacted one, in memory and on the disk. */
  async #replace(
    group: readonly Segment[],
    cleaned: Segment,
    endOffset: number,
    aborted: readonly AbortedTransaction[],
  ): Promise<void> {
    const { disk, handles } = this.#environment
    const { path } = this.#log
    await this.#log.replaceSegments(group, cleaned, async () => {
      await finishSwap(disk, path, cleaned.baseOffset, endOffset)
      for (const segment of group.slice(1)) {
        for (const suffix of SEGMENT_SUFFIXES) await removeIfExists(disk, segment.file(suffix))
      }
      if (aborted.length === 0 && this.#log.aborted.hasAny(group))
        await removeIfExists(disk, cleaned.file('.txnindex'))
      if (group.length > 1) await disk.syncDirectory(path)
      await handles.close(cleaned.path)
      this.#log.aborted.replace(group, cleaned.baseOffset, aborted)
    })
  }

  async #removeCleaned({ baseOffset }: Segment): Promise<void> {
    const { disk, logger } = this.#environment
    const { path } = this.#log
    for (const suffix of SEGMENT_SUFFIXES) {
      for (const stage of ['.swap', '.cleaned'] as const) {
        const name = segmentName(baseOffset, suffix, stage)
        await removeIfExists(disk, `${path}/${name}`).catch(error =>
          logger.limited(
            `cleaned ${path}`,
            { event: 'cleaned-file-left', name, error: String(error) },
            'could not remove a file',
          ),
        )
      }
    }
    await disk.syncDirectory(path).catch(() => {})
  }

  async #writeSynced(path: string, bytes: Buffer): Promise<void> {
    const file = await this.#environment.disk.open(path, { mode: 'replace' })
    try {
      await file.write(0, [bytes])
      await file.sync()
    } finally {
      await file.close()
    }
  }

  /**
   * Yields the batches of a segment, and throws if one is damaged. Without this check, compaction would write
   * wrong records, offsets or epochs to a new segment with valid checksums.
   */
  async *#batchesOf(segment: Segment): AsyncGenerator<WalkedBatch> {
    const hasGuard = await segment.mayHaveGaps()
    let next = segment.baseOffset
    for await (const batch of segment.batches()) {
      if (this.#log.isClosed || this.#log.isTruncating || this.#options.isStopped())
        throw new CleaningStoppedError('the log is closed, or must be truncated')
      const { buffer, at, position } = batch
      const reason =
        findDamage(buffer, at, buffer.length) ?? (hasGuard ? undefined : this.#findBreak(batch, next))
      if (reason) throw new CorruptionError(segment.path, position, reason)
      next = lastOffsetOf(buffer, at) + 1
      yield batch
      await this.#options.pause(batchBytesOf(buffer, at))
    }
    const end = await segment.expectedEnd(next)
    if (Math.max(end, this.#log.startOffset) < (segment.endOffset ?? 0))
      throw new CorruptionError(segment.path, segment.sizeBytes, `offset ${end} is missing`)
  }

  /** Checks the fields of a batch that its checksum does not cover. */
  #findBreak(batch: WalkedBatch, next: number): string | undefined {
    const baseOffset = baseOffsetOf(batch.buffer, batch.at)
    if (baseOffset !== next) return `offset ${baseOffset} instead of ${next}`
    return findWrongEpoch(batch, offset => this.#log.epochs.epochAt(offset))
  }
}

/** Collects the batches that are kept, and writes them in large pieces. */
class CleanedWriter {
  /** Position in the file at which the next batch begins. */
  end = 0
  readonly #file: File
  readonly #guard: GuardBuilder
  #parts: Buffer[] = []
  #bytes = 0

  constructor(file: File, guard: GuardBuilder) {
    this.#file = file
    this.#guard = guard
  }

  async add(batch: Buffer): Promise<void> {
    this.#parts.push(batch)
    this.#bytes += batch.length
    this.end += batch.length
    if (this.#bytes >= WRITE_BYTES) await this.flush()
  }

  async flush(): Promise<void> {
    const parts = this.#parts
    const position = this.end - this.#bytes
    this.#parts = []
    this.#bytes = 0
    for (const part of parts) this.#guard.add(part)
    if (parts.length > 0) await this.#file.write(position, parts)
  }
}
