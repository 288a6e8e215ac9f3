/** Resolves a range of records to the offsets at which reading starts and stops, by asking the brokers. */
import type { KafkaClient } from '../../client/kafka-client.ts'
import { findOffsets, OffsetSpec, offsetsAt, readBounds } from '../../client/offsets.ts'
import type { PartitionFetcherOptions, ReadPosition } from '../../client/partition-fetcher.ts'
import { type TopicPartition, topicPartitionKey } from '../../client/topic-partition.ts'
import type { Terminal } from '../terminal.ts'
import { type ConsumeRange, END } from './offset-range.ts'

/**
 * Returns the offsets at which to start and stop reading each partition. If `follow` is false, records that
 * are appended after this call are not read. If reading is to stop at an open transaction, the user is told.
 */
export async function readPositions(
  client: KafkaClient,
  terminal: Terminal,
  partitions: readonly TopicPartition[],
  { range, follow, reading }: { range: ConsumeRange; follow: boolean; reading: PartitionFetcherOptions },
): Promise<ReadPosition[]> {
  const place = range.until ?? (follow ? undefined : END)
  const stopsAtStable = reading.isolation === 'read-committed' && (!follow || place?.at === 'end')
  // These come first, so that records which arrive meanwhile are not taken for held ones.
  const ends = stopsAtStable ? await findOffsets(client, partitions, OffsetSpec.END) : []
  const endOf = new Map(ends.map((end, at) => [topicPartitionKey(partitions[at]!), end]))
  const bounds = await readBounds(client, partitions, reading.isolation, reading.onUnreadable)
  const from = await offsetsAt(client, bounds, range.from)
  const until = place && (await offsetsAt(client, bounds, place))
  return bounds.map(({ topic, partition, start, end }, at) => {
    // An offset before the start of the log is raised to the start, because earlier records have been
    // deleted.
    const offset = Math.max(from[at]!, start)
    if (!until) return { topic, partition, offset }
    const unstableEnd = endOf.get(topicPartitionKey({ topic, partition }))
    if (typeof unstableEnd === 'number' && unstableEnd > end && until[at]! >= end)
      terminal.note(
        `an open transaction holds back ${topic}-${partition} from offset ${end} onwards; to read on, add ` +
          '--read-uncommitted',
      )
    return { topic, partition, offset, endOffset: follow ? until[at]! : Math.min(until[at]!, end) }
  })
}
