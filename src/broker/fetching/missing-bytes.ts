/**
 * Counts down the bytes that a waiting fetch still needs for its `minBytes`. Without this, each append would
 * make it read all its partitions again.
 *
 * Invariant: the count may end too early, which costs only a read, but never too late. An error that no
 * append reveals, such as a revoked right, is found by the read at the end of the wait.
 */
import type { Partition } from '../../cluster/partitions/partition.ts'

export class MissingBytes {
  #bytes: number
  readonly #ends = new Map<Partition, PartitionEnd>()

  /** The fetch has read the partitions up to their present ends. */
  constructor(bytes: number, partitions: Iterable<Partition>) {
    this.#bytes = bytes
    for (const partition of partitions) this.#ends.set(partition, endOf(partition))
  }

  /** Counts a change of a partition. Returns whether the fetch must read again. */
  mayBeEnough(partition: Partition): boolean {
    const end = this.#ends.get(partition)!
    const { segment, position } = partition.log.committedPlace
    // A change without new bytes is a lost leadership or a new log start, for example.
    if (segment !== end.segment || position <= end.position) return true
    if (partition.lastStableOffset > end.blockedAt) return true
    this.#bytes -= position - end.position
    end.position = position
    return this.#bytes <= 0
  }
}

interface PartitionEnd {
  readonly segment: number
  position: number
  /** Where an open transaction hides records that are older than the count. Infinity if there is none. */
  readonly blockedAt: number
}

function endOf({ log, lastStableOffset }: Partition): PartitionEnd {
  const { segment, position, endOffset } = log.committedPlace
  const blockedAt = lastStableOffset < endOffset ? lastStableOffset : Infinity
  return { segment, position, blockedAt }
}
