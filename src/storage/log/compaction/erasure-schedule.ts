/**
 * Decides when a segment of one log is rewritten only to erase deleted records, although that frees little
 * space. A program that deletes all the time must not have its log copied all the time. So a segment first
 * waits, in which time it often goes as a whole, and after each rewrite the log rests in proportion to it.
 */
import type { LogSegment } from '../log-segment.ts'
import type { PartitionLog } from '../partition-log.ts'

const WAIT_MS = 5 * 60_000
const REST_MS_PER_BYTE = 3_600_000 / 2 ** 30
/** Reading a segment costs less than writing one. */
const READ_SHARE = 1 / 32
/** The cleaner looks only now and then. A rest may begin this early, so that small segments share a look. */
const CREDIT_MS = 60_000

export class ErasureSchedule {
  readonly #since = new WeakMap<LogSegment, number>()
  #restsUntil = -Infinity

  /** Of the segments that may have deleted records, returns the one that has waited longest, if it is due. */
  findDue(segments: readonly LogSegment[], nowMono: number): LogSegment | undefined {
    let oldest: { segment: LogSegment; since: number } | undefined
    for (const segment of segments) {
      const since = this.#since.getOrInsert(segment, nowMono)
      if (!oldest || since < oldest.since) oldest = { segment, since }
    }
    return oldest && nowMono >= oldest.since + WAIT_MS && !this.isResting(nowMono)
      ? oldest.segment
      : undefined
  }

  isResting(nowMono: number): boolean {
    return nowMono < this.#restsUntil
  }

  /** Ends the turn of a segment. If it stays and needs another one, it waits again. */
  recordTurn(segment: LogSegment, writtenBytes: number, nowMono: number): void {
    this.#since.delete(segment)
    const restMs = (segment.sizeBytes * READ_SHARE + writtenBytes) * REST_MS_PER_BYTE
    this.#restsUntil = Math.max(this.#restsUntil, nowMono - CREDIT_MS) + restMs
  }
}

/** Ends a segment that still gets appends. It can be rewritten once the committed end has left it. */
export async function closeForRewrite(log: PartitionLog, segment: LogSegment): Promise<void> {
  if (segment.baseOffset < log.committedPlace.segment || log.replacing) return
  // The next segment may get its file before its first append only if all records before it are safe.
  if (log.committedEnd === log.endOffset) await log.rollEarly()
  else if (segment === log.active) log.roll()
}
