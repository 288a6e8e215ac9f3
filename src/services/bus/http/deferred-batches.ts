/**
 * Drops the payloads of locked records for which there is no memory, and fetches their batches again.
 * A second ShareFetch would count as a further delivery, so this uses Fetch.
 *
 * Invariant: a `DeferredRecords` is replaced and never changed, because another receiver may be sending it.
 */
import { pause } from '../../../base/clock.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { type DeferredRecords, decodedBytesOf } from '../../../client/share/acquired-records.ts'
import type { ShareDelivery } from '../../../client/share/held-records.ts'
import { Fetch } from '../../../protocol/messages/fetch.ts'
import { batchPositions, crcOf } from '../../../protocol/record-batch.ts'
import type { MemoryLease } from '../core/delivery-memory.ts'

const RETRY_MS = 100

/** Returns the memory to send deliveries. All batches are held, but they are decoded one at a time. */
export function deliveryBytesOf(deliveries: readonly ShareDelivery[]): number {
  const batches = [...byBatch(deliveries).keys()]
  const decodingBytes = Math.max(0, ...batches.map(({ bytes, batchBytes }) => bytes - batchBytes))
  const storedBytes = batches.reduce((sum, { batchBytes }) => sum + batchBytes, 0)
  return deliveries.reduce((sum, { record }) => sum + decodedBytesOf(record), storedBytes + decodingBytes)
}

/** Sizes a lease for deliveries. If there is no room, drops their payloads and returns false. */
export function reserveOrDrop(lease: MemoryLease, deliveries: readonly ShareDelivery[]): boolean {
  if (lease.tryResize(deliveryBytesOf(deliveries))) return true
  for (const delivery of deliveries) dropPayload(delivery)
  lease.resize(0)
  return false
}

export function dropPayload(delivery: ShareDelivery): void {
  Object.assign(delivery.record, { key: null, value: null, headers: [] })
  delivery.deferred = delivery.origin
}

export function lacksBatch({ deferred }: ShareDelivery): boolean {
  return deferred !== undefined && deferred.batch === undefined
}

/** Never rejects. A delivery still lacks its batch if that was deleted or compacted, or cannot be read. */
export async function restoreBatches(
  client: KafkaClient,
  deliveries: readonly ShareDelivery[],
  signal: AbortSignal,
): Promise<void> {
  for (const [{ crc }, some] of byBatch(deliveries.filter(lacksBatch))) {
    const batch = await fetchBatch(client, some[0]!, signal).catch(() => undefined)
    if (batch && crcOf(batch, 0) === crc) setBatch(some, batch)
  }
}

async function fetchBatch(
  client: KafkaClient,
  { source, record }: ShareDelivery,
  signal: AbortSignal,
): Promise<Buffer | undefined> {
  const { topic, topicId, partition } = source
  const { clock, view, timeoutMs } = client
  // The first batch is returned whatever its size (KIP-74).
  const topics = [
    { topic, topicId, partitions: [{ partition, fetchOffset: record.offset, partitionMaxBytes: 1 }] },
  ]
  for (const untilMs = clock.mono() + timeoutMs; !signal.aborted && clock.mono() < untilMs;) {
    const leader = await client.toLeader(view.findPartition(topic, partition)?.leader ?? -1)
    const { responses } = await leader.request(Fetch, { maxWaitMs: RETRY_MS, minBytes: 1, topics })
    const { errorCode, records } = responses[0]?.partitions[0] ?? {}
    if (errorCode) return undefined
    if (records && [...batchPositions(records)].length > 0) return records
    // A leader that throttles the user, or has no memory, returns nothing.
    await pause(clock, RETRY_MS, 'queue-batch')
  }
  return undefined
}

function byBatch(deliveries: readonly ShareDelivery[]): Map<DeferredRecords, ShareDelivery[]> {
  return Map.groupBy(
    deliveries.filter(({ deferred }) => deferred),
    ({ deferred }) => deferred!,
  )
}

function setBatch(deliveries: readonly ShareDelivery[], batch: Buffer): void {
  const deferred = { ...deliveries[0]!.deferred!, batch }
  for (const delivery of deliveries) delivery.deferred = deferred
}
