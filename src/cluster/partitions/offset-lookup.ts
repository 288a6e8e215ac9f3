/**
 * Finds the offset for a timestamp, for ListOffsets. It searches the log, and the bucket if the partition is
 * tiered. It asks the bucket only if the tier record says that the result can be there.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import {
  findLargestTimestamp,
  findOffsetAtTimestamp,
  type RecordSource,
  type TimestampedOffset,
} from '../../storage/log/timestamp-search.ts'
import type { PartitionTier } from './partition-tier.ts'

/** The members of `Partition` that a lookup uses. */
interface SearchedPartition {
  readonly log: PartitionLog
  readonly tier: PartitionTier | undefined
  readonly leaderEpoch: number
  readonly logStartOffset: number
}

/** Timestamps with a special meaning in ListOffsets. */
export const LATEST_TIMESTAMP = -1
const EARLIEST = -2
const LARGEST_TIMESTAMP = -3
const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5
const EARLIEST_PENDING_UPLOAD = -6

const NO_OFFSET: TimestampedOffset = { offset: -1, timestamp: -1, leaderEpoch: -1 }

/** Ignores the records at or after the offset `limit`. `read` reads from both tiers. */
export async function lookUpOffset(
  partition: SearchedPartition,
  timestamp: number,
  limit: number,
  read: RecordSource['read'],
): Promise<TimestampedOffset> {
  const { log, tier } = partition
  switch (timestamp) {
    case LATEST_TIMESTAMP:
      return { offset: limit, timestamp: -1, leaderEpoch: partition.leaderEpoch }
    case EARLIEST:
      // A consumer can begin without the epoch, and must be able to while the store is down.
      await tier?.awaitEpochOf(tier.startOffset)
      return withEpoch(partition, partition.logStartOffset)
    case EARLIEST_LOCAL:
      return withEpoch(partition, tier?.localStart ?? log.startOffset)
    case LATEST_TIERED:
      return tier?.lastUploaded ?? NO_OFFSET
    case EARLIEST_PENDING_UPLOAD:
      return tier && log.endOffset > 0 ? withEpoch(partition, tier.uploadStart) : NO_OFFSET
  }
  if (timestamp < 0 && timestamp !== LARGEST_TIMESTAMP)
    throw new KafkaError('INVALID_REQUEST', `${timestamp} is not a timestamp`)
  if (!tier) return (await searchLog(log, timestamp, limit, log)) ?? NO_OFFSET
  // If a start moves meanwhile, records may have left the disk unseen, or the result may be deleted.
  for (;;) {
    const { startOffset, localStart } = tier
    const records = { startOffset, decompressor: log.decompressor, read }
    const isCurrent = () => tier.startOffset === startOffset && tier.localStart === localStart
    const found = await searchTiers(tier, timestamp, limit, records).catch(error => {
      if (tier.startOffset === startOffset) throw error
    })
    if (isCurrent()) return found ?? NO_OFFSET
  }
}

function searchLog(log: PartitionLog, timestamp: number, limit: number, records: RecordSource) {
  return timestamp === LARGEST_TIMESTAMP
    ? findLargestTimestamp(log, limit, records)
    : findOffsetAtTimestamp(log, timestamp, limit, records)
}

async function searchTiers(tier: PartitionTier, timestamp: number, limit: number, records: RecordSource) {
  const searchLocal = () => searchLog(tier.partition.log, timestamp, limit, records)
  const mayHave = (time: number) => tier.startOffset < tier.localStart && tier.record.largestTimestamp >= time
  if (timestamp !== LARGEST_TIMESTAMP) {
    const found = mayHave(timestamp) ? await tier.reader.findAt(tier, records, limit, timestamp) : undefined
    return found ?? searchLocal()
  }
  const local = await searchLocal()
  return mayHave(local?.timestamp ?? 0) ? tier.reader.findLargest(tier, records, limit, local) : local
}

/**
 * Adds the leader epoch of the record at an offset. For the end of the log, this is the epoch that the next
 * record will get.
 */
function withEpoch({ log, tier, leaderEpoch }: SearchedPartition, offset: number): TimestampedOffset {
  const epoch = tier ? tier.epochAt(offset) : log.epochs.epochAt(offset)
  return { offset, timestamp: -1, leaderEpoch: epoch < 0 && offset === log.endOffset ? leaderEpoch : epoch }
}
