/**
 * Erases the records below the start of a log that share their segment with later ones. DeleteRecords leaves
 * such records, and so does retention on a follower whose segments end elsewhere than its leader's.
 *
 * Invariant: every batch keeps its header, and every marker stays. A new replica copies the segment from its
 * beginning, and so still learns of all offsets, producers and transactions.
 */
import type { Clock } from '../../../base/clock.ts'
import { baseOffsetOf, recordCountOf } from '../../../protocol/record-batch.ts'
import { findAborted } from '../aborted-index.ts'
import type { LogEnvironment } from '../log-environment.ts'
import type { LogSegment } from '../log-segment.ts'
import type { PartitionLog } from '../partition-log.ts'
import { findSegmentAt } from '../segment-search.ts'
import { dropRecordsBelow } from './cleaner-batch.ts'
import type { CleaningResult } from './cleaner-run.ts'
import { closeForRewrite, ErasureSchedule } from './erasure-schedule.ts'
import { type RewriteOptions, SegmentRewriter } from './segment-rewriter.ts'

export class StartEraser {
  readonly #log: PartitionLog
  readonly #clock: Clock
  readonly #schedule = new ErasureSchedule()
  /** The offset below which a segment is known to have no records. */
  readonly #erasedTo = new WeakMap<LogSegment, number>()

  constructor(log: PartitionLog, clock: Clock) {
    this.#log = log
    this.#clock = clock
  }

  /** Returns the work that is due now, if any. It must run in the log's turn, after a checkpoint. */
  async prepare() {
    const log = this.#log
    const segment = findSegmentAt(log.segments, log.startOffset)
    if (!segment || segment.sizeBytes === 0 || log.damagedSegments.has(segment)) return undefined
    if (log.startOffset <= (this.#erasedTo.get(segment) ?? segment.baseOffset)) return undefined
    if (!this.#schedule.findDue([segment], this.#clock.mono())) return undefined
    await closeForRewrite(log, segment)
    if (segment.baseOffset >= log.committedPlace.segment) return undefined
    return (environment: LogEnvironment, options: RewriteOptions) =>
      this.#erase(segment, new SegmentRewriter(log, environment, options))
  }

  async #erase(segment: LogSegment, rewriter: SegmentRewriter): Promise<CleaningResult> {
    // A crash could undo a later move of the start, and leave this replica without records that others have.
    const { durableStart: startOffset, decompressor } = this.#log
    const result = { cleanedTo: startOffset, bytesBefore: 0, bytesAfter: 0 }
    if (segment.isDeleted) return result
    const keep = (buffer: Buffer, at: number) => dropRecordsBelow(startOffset, buffer, at, decompressor)
    // After a restart, only the segment itself says whether it was erased before.
    const isErased = async () => {
      for await (const { buffer, at } of rewriter.batchesOf(segment)) {
        if (baseOffsetOf(buffer, at) >= startOffset) break
        if (recordCountOf(await keep(buffer, at), 0) < recordCountOf(buffer, at)) return false
      }
      return true
    }
    try {
      let erased = segment
      if (!(await isErased())) {
        const aborted = await findAborted(this.#log, segment.baseOffset, segment.endOffset!)
        const bytesMax = await rewriter.room()
        erased = await rewriter.rewrite([segment], { keep, takeAborted: () => aborted, bytesMax })
        Object.assign(result, { bytesBefore: segment.sizeBytes, bytesAfter: erased.sizeBytes })
      }
      this.#erasedTo.set(erased, startOffset)
      return result
    } finally {
      this.#schedule.recordTurn(segment, result.bytesAfter, this.#clock.mono())
    }
  }
}
