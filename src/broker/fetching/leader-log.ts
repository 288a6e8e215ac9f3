/** Lets a service read the end of a partition that this broker leads, to rebuild what it keeps about it. */
import { IsolationLevel, type Partition } from '../../cluster/partitions/partition.ts'
import { findOffsetAtTimestamp } from '../../storage/log/timestamp-search.ts'
import { readLogBatches } from './log-batches.ts'

const READ_BYTES = 256 << 10

/** A partition as its leader has it. */
export interface LeaderLog {
  /** The term in which this broker leads. No other broker appends in it. */
  readonly term: number
  /**
   * Yields the batches from the first record at a time or later. It first waits until all that is appended
   * has been committed, so it also has the writes whose producers got no response.
   */
  batchesSince(timeMs: number): AsyncIterable<Buffer>
}

/** Throws NOT_LEADER_OR_FOLLOWER unless this broker serves the partition. */
export function leaderLogOf(partition: Partition): LeaderLog {
  partition.requireLeader(-1)
  return {
    term: partition.leaderEpoch,
    async *batchesSince(timeMs) {
      const { endOffset } = partition.log
      await partition.log.whenCommitted(endOffset)
      let offset = await firstOffsetSince(partition, Math.max(0, timeMs))
      while (offset >= 0 && Math.max(offset, partition.logStartOffset) < endOffset) {
        const { batches, nextOffset, loading } = await readLogBatches(
          partition,
          Math.max(offset, partition.logStartOffset),
          READ_BYTES,
        )
        await loading
        yield* batches
        offset = nextOffset
      }
    },
  }
}

/** Producers wait for this, so it leaves the bucket alone if the disk has an earlier record. */
async function firstOffsetSince(partition: Partition, timeMs: number): Promise<number> {
  const { log, tier, highWatermark } = partition
  const offset = (await findOffsetAtTimestamp(log, timeMs, highWatermark))?.offset ?? highWatermark
  if (!tier || offset > tier.localStart) return offset
  return (await partition.offsetAt(timeMs, IsolationLevel.READ_UNCOMMITTED)).offset
}
