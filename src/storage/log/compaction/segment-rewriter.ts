/**
 * Rewrites segments without some of their records, and swaps the result in. The caller decides what stays:
 * `cleaner-run` by Kafka's rules, and `garbage-run` by an index.
 *
 * Invariants:
 * - Every batch is checked before it is copied, and keeps its offsets.
 * - After a crash or a full disk, the log has either the old segments or the new one; see `cleaner-swap`.
 */
import { CorruptionError, type File, removeIfExists } from '../../../base/disk.ts'
import { baseOffsetOf, batchBytesOf, lastOffsetOf } from '../../../protocol/record-batch.ts'
import { findDamage } from '../../../protocol/record-batch-check.ts'
import { GuardBuilder } from '../guard.ts'
import type { LogEnvironment } from '../log-environment.ts'
import type { PartitionLog } from '../partition-log.ts'
import { type AbortedTransaction, AbortedTransactions } from '../producers/aborted-transactions.ts'
import { Segment } from '../segment.ts'
import { SEGMENT_SUFFIXES, segmentName } from '../segment-names.ts'
import { findWrongEpoch, type WalkedBatch } from '../segment-walk.ts'
import { commitSwap, finishSwap } from './cleaner-swap.ts'

export interface RewriteOptions {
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

/** Returns what stays of the batch at a position: itself, a smaller one, or nothing. */
export type KeepBatch = (buffer: Buffer, at: number) => Buffer | undefined | Promise<Buffer | undefined>

/** Thrown if the log is closed or must be truncated, or the broker stops, during a compaction. */
export class CleaningStoppedError extends Error {
  override name = 'CleaningStoppedError'
}

const WRITE_BYTES = 1 << 20

export class SegmentRewriter {
  readonly #log: PartitionLog
  readonly #environment: LogEnvironment
  readonly #options: RewriteOptions

  constructor(log: PartitionLog, environment: LogEnvironment, options: RewriteOptions) {
    this.#log = log
    this.#environment = environment
    this.#options = options
  }

  /**
   * Replaces adjacent segments with one, and returns it. `takeAborted` returns the aborted transactions of
   * the batches that were kept.
   */
  async rewrite(
    group: readonly Segment[],
    keep: KeepBatch,
    takeAborted: () => readonly AbortedTransaction[] = () => [],
  ): Promise<Segment> {
    const { disk } = this.#environment
    const { path } = this.#log
    const first = group[0]!
    const cleaned = Segment.create(this.#environment, path, first.baseOffset)
    try {
      const endOffset = await this.#writeCleaned(group, cleaned, keep)
      const aborted = takeAborted()
      await this.#writeAborted(group, cleaned, aborted)
      await commitSwap(disk, path, first.baseOffset)
      await this.#replace(group, cleaned, endOffset, aborted)
      return cleaned
    } catch (error) {
      if (!this.#log.damage) await this.#removeCleaned(first)
      throw error
    }
  }

  /**
   * Writes and syncs the files of the compacted segment, whose names end with `.cleaned`. Returns the first
   * offset after the last batch that was written.
   */
  async #writeCleaned(group: readonly Segment[], cleaned: Segment, keep: KeepBatch): Promise<number> {
    const { disk } = this.#environment
    const guard = new GuardBuilder(cleaned.baseOffset)
    let endOffset = cleaned.baseOffset + 1
    const file = await disk.open(`${cleaned.path}.cleaned`, { mode: 'replace' })
    try {
      const writer = new CleanedWriter(file, guard)
      for (const segment of group) {
        for await (const { buffer, at } of this.batchesOf(segment)) {
          const kept = await keep(buffer, at)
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
  async *batchesOf(segment: Segment): AsyncGenerator<WalkedBatch> {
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
