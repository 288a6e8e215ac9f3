/**
 * Limits how long deleted state stays in a compacted log of the broker itself. The segments of such a log may
 * take months to fill, and a deleted user's credentials must not wait for that.
 *
 * In each erasure period, the active segment is closed, and the earlier ones are compacted if they have new
 * records or expired tombstones. The segment that was just closed waits for the next period, because backups
 * of several brokers have no common point in time if the records between them are compacted.
 */
import { ErasurePeriods } from '../../erasure-periods.ts'
import type { PartitionLog } from '../partition-log.ts'
import type { KeptTombstones } from './cleaner-batch.ts'
import type { CleaningPlan } from './compaction.ts'
import { closeForRewrite } from './erasure-schedule.ts'

export class CompactionDeadline {
  readonly #log: PartitionLog
  readonly #periods: ErasurePeriods
  /** The base offset of the segment that this period closes. */
  #closed: number | undefined
  #isCompacted = true
  /** The tombstones that expire first. Only a compaction can tell whether the last run has left any. */
  #tombstones: KeptTombstones | undefined

  constructor(log: PartitionLog, nowMono: number) {
    this.#log = log
    this.#periods = new ErasurePeriods(nowMono)
    if (log.cleanedTo > 0) this.#tombstones = { lastOffset: 0, horizonMs: 0 }
  }

  /** The offset from which the log should not be compacted yet. A log that fills segments does not wait. */
  get heldFrom(): number {
    const newest = this.#log.segments.at(-2)?.baseOffset
    return newest !== undefined && newest === this.#closed ? newest : Infinity
  }

  async advance(nowMono: number): Promise<void> {
    const log = this.#log
    if (this.#periods.beginIfDue(nowMono)) {
      this.#closed = log.active!.sizeBytes > 0 ? log.active!.baseOffset : undefined
      this.#isCompacted = false
    }
    const segment = this.#closed === undefined ? undefined : log.findSegment(this.#closed)
    if (segment) await closeForRewrite(log, segment)
  }

  isDue({ dirtyBytes }: CleaningPlan, mayRemove: (tombstones: KeptTombstones) => boolean): boolean {
    if (this.#isCompacted) return false
    return dirtyBytes > 0 || (this.#tombstones !== undefined && mayRemove(this.#tombstones))
  }

  recordCompaction(tombstones: KeptTombstones | undefined, isComplete: boolean): void {
    this.#tombstones = tombstones
    this.#isCompacted ||= isComplete
  }
}
