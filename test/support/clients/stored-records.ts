/** Reads what a topic holds, so that a test can compare it with what it has sent. */
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { readBounds } from '../../../src/client/offsets.ts'
import { PartitionFetcher } from '../../../src/client/partition-fetcher.ts'

/** Returns the records as texts, in the order of partitions and offsets. */
export async function storedRecords(client: KafkaClient, topic: string) {
  const { partitions } = await client.requireTopic(topic)
  const bounds = await readBounds(
    client,
    partitions.map(({ partition }) => ({ topic, partition })),
  )
  const positions = bounds.map(({ partition, start, end }) => ({
    topic,
    partition,
    offset: start,
    endOffset: end,
  }))
  const batches = await Array.fromAsync(new PartitionFetcher(client, positions).batches())
  return batches
    .toSorted((a, b) => a.partition - b.partition)
    .flatMap(({ partition, records }) =>
      records.map(({ offset, key, value, headers, producerId }) => ({
        partition,
        offset,
        key: key && String(key),
        value: value && String(value),
        headers: Object.fromEntries(headers.map(header => [String(header.key), String(header.value)])),
        producerId,
      })),
    )
}
