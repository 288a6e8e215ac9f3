/**
 * Lets running consumers skip the records that a reset has deleted.
 *
 * Usually a fetch below the log start gets OFFSET_OUT_OF_RANGE. Most consumers then jump to the end, and miss
 * what the next test has written by that time. So such a fetch continues at the end of the gap, as it does
 * after compaction. Records that were deleted in another way still cause the error.
 */
import type { Partition } from '../../cluster/partitions/partition.ts'

/** The gaps of all partitions. The brokers of a cluster share them, so they outlive a leader. */
export class ResetGaps {
  readonly #ends = new Map<string, number>()
  #isHidden = false

  /** Returns the offset from which a fetch reads, if it asks for `offset`. */
  skip(partition: Partition, offset: number): number {
    if (offset < 0) return offset
    if (this.#isHidden) return Math.max(offset, partition.highWatermark)
    if (offset >= partition.logStartOffset) return offset
    return Math.max(offset, this.#ends.get(keyOf(partition)) ?? 0)
  }

  /** Notes that a reset is about to delete the records below `endOffset`. */
  record(partition: Partition, endOffset: number): void {
    this.#ends.set(keyOf(partition), endOffset)
  }

  clear(): void {
    this.#ends.clear()
  }

  /**
   * Keeps all records from consumers while `run` runs. A reset ends the faults before it deletes records, and
   * a consumer that a fault has held up would read them in between.
   */
  async whileHidden(run: () => Promise<void>): Promise<void> {
    this.#isHidden = true
    try {
      await run()
    } finally {
      this.#isHidden = false
    }
  }
}

function keyOf({ topicId, index }: Partition): string {
  return `${topicId} ${index}`
}
