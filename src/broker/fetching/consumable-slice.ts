/**
 * Makes a slice safe to send to any consumer, wherever it begins and ends. Quotas, the response memory, the
 * cache of the bucket and the end of a file all cut responses where Apache Kafka would not, and some clients
 * depend on the cut (docs/decisions/kafka-protocol.md).
 *
 * Invariants:
 * - A slice that passes offsets has a record or a marker. kafkajs takes its position from these, and would
 *   fetch an empty batch for ever.
 * - Aborted records come only together with their marker. Without it, @platformatic/kafka delivers them.
 * - If any aborted transaction is listed, each producer has at most one, and each abort marker has its own.
 *   @platformatic/kafka keeps one range for each producer, up to its last abort marker. So it would deliver
 *   aborted records, or drop committed ones. Any other slice is sent with its committed records only.
 * - Aborted transactions are listed in the order in which they appear. kafkajs takes only one from the list
 *   for each record. In another order, it delivers aborted records or drops committed ones.
 */
import { buildSkipBatch } from '../../cluster/partitions/offset-jump.ts'
import type { PartitionSlice } from '../../cluster/partitions/remote-reader.ts'
import {
  isControl,
  leaderEpochOf,
  NO_TIMESTAMP,
  recordCountOf,
  stampBatch,
} from '../../protocol/record-batch.ts'
import type { AbortedTransaction } from '../../storage/log/producers/aborted-transactions.ts'
import { findEndMarker } from '../../storage/log/producers/end-marker.ts'
import { batchBuffersOf, batchesOf, type StoredBatch } from './slice-batches.ts'

const NO_EPOCH = -1

/**
 * `offset` is the one at which the slice was read. Batches that are left out still count in `bytes`, because
 * they were read, and their memory is held.
 */
export function consumableSlice(slice: PartitionSlice, offset: number): PartitionSlice {
  const { aborted, nextOffset } = slice
  const head = slice.parts[0]
  if (nextOffset <= offset || (head && !aborted?.length && recordCountOf(head, 0) > 0)) return slice
  const batches = [...batchesOf(slice)]
  const mustFilter = !!aborted?.length && (repeatsProducer(aborted) || batches.some(isStrayMarker))
  const kept: StoredBatch[] = []
  const appearing = new Set<AbortedTransaction>()
  let epoch = NO_EPOCH
  for (const batch of batches) {
    const { abortedIn } = batch
    epoch = leaderEpochOf(batch.part, batch.at)
    if (mustFilter ? batch.isVoid : abortedIn && abortedIn.lastOffset >= nextOffset) continue
    if (abortedIn && !batch.isEmpty) appearing.add(abortedIn)
    kept.push(batch)
  }
  if (kept.every(({ isEmpty }) => isEmpty)) kept.length = 0
  const parts = batchBuffersOf(kept)
  if (kept.at(-1)?.last !== nextOffset - 1) parts.push(markerAt(nextOffset - 1, epoch))
  const sentBytes = parts.reduce((sum, { length }) => sum + length, 0)
  return {
    ...slice,
    parts,
    bytes: Math.max(slice.bytes, sentBytes),
    aborted: mustFilter ? [] : aborted && [...appearing.union(new Set(aborted))],
  }
}

function repeatsProducer(aborted: readonly AbortedTransaction[]): boolean {
  return new Set(aborted.map(({ producerId }) => producerId)).size < aborted.length
}

/** Returns whether a batch is a marker that compaction has emptied, or the abort of no listed transaction. */
function isStrayMarker({ part, at, isEmpty, abortedIn }: StoredBatch): boolean {
  return isControl(part, at) && (isEmpty || (!abortedIn && findEndMarker(part, at)?.isAbort === true))
}

function markerAt(offset: number, epoch: number): Buffer {
  const marker = buildSkipBatch(1, NO_TIMESTAMP)
  stampBatch(marker, 0, offset, epoch)
  return marker
}
