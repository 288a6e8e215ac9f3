/** Shows a partition's log to its consensus group, which knows only offsets and terms. */
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { RaftLog } from '../raft/log-matching.ts'
import type { TermStart } from '../raft/raft-message.ts'

export class RaftLogView implements RaftLog {
  /** The current log. It changes if the replica moves to another directory. */
  log: PartitionLog

  constructor(log: PartitionLog) {
    this.log = log
  }

  get startOffset(): number {
    return this.log.startOffset
  }

  /** The beginning of the oldest segment that is needed. A segment always begins with a whole batch. */
  get baseOffset(): number {
    const { startOffset, segments } = this.log
    // Hot path: the segment is nearly always the first one, and a log may have thousands.
    let index = 0
    while (index < segments.length && segments[index]!.baseOffset <= startOffset) index++
    return index === 0 ? startOffset : segments[index - 1]!.baseOffset
  }

  get durableStart(): number {
    return this.log.durableStart
  }

  get endOffset(): number {
    return this.log.endOffset
  }

  get newestTerm(): number {
    return this.log.term
  }

  termAt(offset: number): number {
    return this.log.epochs.epochAt(offset)
  }

  termsBetween(from: number, to: number): readonly TermStart[] {
    if (from >= to) return []
    const { epochs } = this.log
    const terms = [{ term: epochs.epochAt(from), offset: from }]
    for (const { epoch, startOffset } of epochs.entries)
      if (startOffset > from && startOffset < to) terms.push({ term: epoch, offset: startOffset })
    return terms
  }
}
