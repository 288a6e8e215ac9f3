/**
 * Chooses the segments of a blob log that lose their dead names and attributes, and their tombstones. These
 * free too little space for `garbage-plan`, and nearly every command leaves some. So once in each erasure
 * period, a sweep goes through the log, one segment in each turn.
 *
 * Invariant: below the sweep's position, no record is left that had died when the sweep began. So the
 * tombstones from before that moment can go from the segment at its position.
 */
import { ErasurePeriods } from '../storage/erasure-periods.ts'
import { closeForRewrite } from '../storage/log/compaction/erasure-schedule.ts'
import type { LogSegment } from '../storage/log/log-segment.ts'
import type { PartitionLog } from '../storage/log/partition-log.ts'

export interface SweepStep {
  readonly segment: LogSegment
  /** The applied offset at which the sweep began. */
  readonly endOffset: number
}

export class BlobSweep {
  readonly #periods: ErasurePeriods
  /** For a segment that had only live records, the applied offset at that time. */
  readonly #cleanAt = new WeakMap<LogSegment, number>()
  /** The offset of the newest record that has replaced or deleted one of a segment. */
  readonly #deaths = new WeakMap<LogSegment, number>()
  #log: PartitionLog | undefined
  #position = 0
  #endOffset = 0

  constructor(nowMono: number) {
    this.#periods = new ErasurePeriods(nowMono)
  }

  recordDeath(segment: LogSegment, cause: number): void {
    this.#deaths.set(segment, cause)
  }

  /** Returns the next step, if a sweep is under way. If its segment is the active one, this closes it. */
  async findStep(log: PartitionLog, applied: number, nowMono: number): Promise<SweepStep | undefined> {
    if (this.#position >= this.#endOffset) {
      if (!this.#periods.beginIfDue(nowMono)) return undefined
      ;[this.#position, this.#endOffset] = [0, applied]
    }
    // The copy in another log directory may be from before the last steps.
    if (log !== this.#log) [this.#log, this.#position] = [log, 0]
    const segment = log.segments.find(one => this.#isAhead(one) && !this.#isClean(one))
    if (!segment) this.#position = this.#endOffset
    // A damaged segment may have any key, so all later tombstones wait for its repair.
    if (!segment || log.damagedSegments.has(segment)) return undefined
    if (log.isUsable) await closeForRewrite(log, segment)
    return { segment, endOffset: this.#endOffset }
  }

  /** Ends a step. `cleanAt` is the applied offset at which the segment had only live records, if it had. */
  finishStep({ segment }: SweepStep, cleanAt: number | undefined): void {
    this.#position = segment.endOffset!
    if (cleanAt !== undefined) this.#cleanAt.set(segment, cleanAt)
  }

  #isAhead({ baseOffset, endOffset = Infinity }: LogSegment): boolean {
    return endOffset > this.#position && baseOffset < this.#endOffset
  }

  #isClean(segment: LogSegment): boolean {
    return (this.#cleanAt.get(segment) ?? -1) > (this.#deaths.get(segment) ?? -1)
  }
}
