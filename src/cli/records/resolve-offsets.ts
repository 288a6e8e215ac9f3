/** Resolves a range of records to the offsets at which reading starts and stops, by asking the brokers. */
import type { KafkaClient } from '../../client/kafka-client.ts'
import { offsetsAt, readBounds } from '../../client/offsets.ts'
import type { PartitionFetcherOptions, ReadPosition } from '../../client/partition-fetcher.ts'
import type { TopicPartition } from '../../client/topic-partition.ts'
import { type ConsumeRange, END } from './offset-range.ts'

/**
 * Returns the offsets at which to start and stop reading each partition. If `follow` is false, records that
 * are appended after this call are not read.
 */
export async function readPositions(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
  { range, follow, reading }: { range: ConsumeRange; follow: boolean; reading: PartitionFetcherOptions },
): Promise<ReadPosition[]> {
  const bounds = await readBounds(client, partitions, reading.isolation, reading.onUnreadable)
  const from = await offsetsAt(client, bounds, range.from)
  const place = range.until ?? (follow ? undefined : END)
  const until = place && (await offsetsAt(client, bounds, place))
  return bounds.map(({ topic, partition, start, end }, at) => {
    // An offset before the start of the log is raised to the start, because earlier records have been
    // deleted.
    const offset = Math.max(from[at]!, start)
    if (!until) return { topic, partition, offset }
    return { topic, partition, offset, endOffset: follow ? until[at]! : Math.min(until[at]!, end) }
  })
}
