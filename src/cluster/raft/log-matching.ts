/**
 * Compares a follower's log with that of its leader (Raft §5.3, the log matching property).
 *
 * Two logs that have the same term at an offset are equal up to there. So the leader sends the term below its
 * records. If it matches, the follower removes what differs from there on. If not, the leader tries further
 * down.
 */
import type { AppendRequest, TermStart } from './raft-message.ts'

/**
 * The facts about its log that a group needs. They change only as the group's outputs say, and by the
 * leader's appends.
 */
export interface RaftLog {
  readonly startOffset: number
  /**
   * First offset from which the log can send records. It is below `startOffset` if that is in the middle of a
   * batch.
   */
  readonly baseOffset: number
  /** First offset after a crash now; it follows `startOffset`. */
  readonly durableStart: number
  /** End of the log, exclusive, with the records that are not durable yet. */
  readonly endOffset: number
  /** Term of the newest line in the epoch list; -1 when it is empty. */
  readonly newestTerm: number
  /** Returns the term of a record; for `startOffset - 1` that of the last deleted one, or -1. */
  termAt(offset: number): number
  /** Returns the terms of the records in a range, by first offset. The first one begins at `from`. */
  termsBetween(from: number, to: number): readonly TermStart[]
}

/**
 * Tells whether the logs are equal below the records of an append. `committedEnd` is that of the follower.
 */
export function isMatching(
  log: RaftLog,
  { previousOffset, previousTerm }: AppendRequest,
  committedEnd: number,
): boolean {
  // Every leader has what was committed, so it matches. That includes everything below the log start. The
  // terms need not be equal there: a leader may have forgotten that of its last deleted record.
  if (previousOffset <= Math.max(log.startOffset, Math.min(committedEnd, log.endOffset))) return true
  return previousOffset <= log.endOffset && log.termAt(previousOffset - 1) === previousTerm
}

/**
 * Returns the first offset that the leader does not have like the follower, or null. These are records
 * written in other terms than the leader's at the same offsets, and everything beyond the line of a new term.
 */
export function findConflict(log: RaftLog, request: AppendRequest): number | null {
  const { term, termStart, terms, previousOffset, endOffset } = request
  const from = Math.max(previousOffset, log.startOffset)
  const to = Math.min(endOffset, log.endOffset)
  const different = from < to ? firstDifference(terms, log.termsBetween(from, to), from, to) : null
  if (different !== null) return different
  const checkedEnd = Math.max(endOffset, log.startOffset)
  const isNewTerm = checkedEnd >= termStart && log.newestTerm !== term
  return isNewTerm && log.endOffset > checkedEnd ? checkedEnd : null
}

/**
 * Tells whether a leader lacks records that the follower knows to be committed. Raft rules that out, unless a
 * voter has forgotten something and nobody has noticed.
 */
export function contradictsCommitted(log: RaftLog, request: AppendRequest, committedEnd: number): boolean {
  const { term, previousOffset, previousTerm, startOffset } = request
  if (log.newestTerm === term) return false
  const isComparable =
    previousOffset > Math.max(log.startOffset, startOffset) && previousOffset <= committedEnd
  if (isComparable && log.termAt(previousOffset - 1) !== previousTerm) return true
  return isMatching(log, request, committedEnd) && (findConflict(log, request) ?? Infinity) < committedEnd
}

/**
 * Returns where the leader should compare next: before the whole term that differs, but not below the commit.
 */
export function nextComparison(log: RaftLog, previousOffset: number, committedEnd: number): number {
  const { startOffset, endOffset } = log
  if (previousOffset > endOffset) return endOffset
  const different = log.termsBetween(startOffset, previousOffset).at(-1)
  return Math.max(different?.offset ?? startOffset, committedEnd)
}

/**
 * Returns the first offset in a range at which two lists of terms differ, or null. Both cover the whole
 * range.
 */
function firstDifference(
  ours: readonly TermStart[],
  theirs: readonly TermStart[],
  from: number,
  to: number,
): number | null {
  let a = 0
  let b = 0
  for (let offset = from; offset < to;) {
    while (a + 1 < ours.length && ours[a + 1]!.offset <= offset) a++
    while (b + 1 < theirs.length && theirs[b + 1]!.offset <= offset) b++
    if (ours[a]!.term !== theirs[b]!.term) return offset
    offset = Math.min(ours[a + 1]?.offset ?? to, theirs[b + 1]?.offset ?? to)
  }
  return null
}
