/**
 * Tells whether a record is committed. A share group with `read_uncommitted` can give up on a record of an
 * aborted transaction, and sending that again would commit it for all consumers.
 */
import type { PartitionOffset } from '../group-offsets.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { OffsetSpec, requireOffsets } from '../offsets.ts'
import { PartitionFetcher } from '../partition-fetcher.ts'

/** The reasons why a record is not sent again, by its state. */
export const UNCOMMITTED = {
  held: 'an open transaction holds it back: try again when that has ended',
  aborted: 'its transaction was aborted',
} as const

/** Returns the state of a record that exists. */
export async function commitStateOf(
  client: KafkaClient,
  { topic, partition, offset }: PartitionOffset,
): Promise<'committed' | keyof typeof UNCOMMITTED> {
  const isolation = 'read-committed'
  const [stableEnd] = await requireOffsets(client, [{ topic, partition }], OffsetSpec.END, isolation)
  if (offset >= stableEnd!) return 'held'
  const position = { topic, partition, offset, endOffset: offset + 1 }
  const fetcher = new PartitionFetcher(client, [position], { isolation, partitionBytesMax: 1 })
  for await (const { records } of fetcher.batches()) if (records.length > 0) return 'committed'
  return 'aborted'
}
