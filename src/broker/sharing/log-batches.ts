/** Reads the log of a partition for a share group, and shows its batches without opening them. */
import { IsolationLevel, type Partition } from '../../cluster/partitions/partition.ts'
import type { PartitionSlice } from '../../cluster/partitions/remote-reader.ts'
import type { LogBatch } from '../../coordinator/delivery/share-partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  isControl,
  isTransactional,
  lastOffsetOf,
  producerIdOf,
  recordCountOf,
} from '../../protocol/record-batch.ts'

interface StoredBatch extends LogBatch {
  /** The batch is in `part`, from position `at` to before `end`. */
  readonly part: Buffer
  readonly at: number
  readonly end: number
}

/**
 * Yields the batches of a slice. Markers, aborted batches, and those that compaction has emptied are void.
 */
export function* batchesOf({ parts, aborted = [] }: PartitionSlice): Generator<StoredBatch> {
  const abortedBy = Map.groupBy(aborted, ({ producerId }) => producerId)
  for (const part of parts) {
    for (let at = 0, end = 0; at < part.length; at = end) {
      end = at + batchBytesOf(part, at)
      const first = baseOffsetOf(part, at)
      const isAborted =
        isTransactional(part, at) &&
        abortedBy.get(producerIdOf(part, at))?.some(one => one.firstOffset <= first && first < one.lastOffset)
      const isVoid = isAborted || isControl(part, at) || recordCountOf(part, at) === 0
      yield { first, last: lastOffsetOf(part, at), isVoid, part, at, end }
    }
  }
}

/** Returns the bytes of some batches, without a copy. Neighbours share one buffer. */
export function bytesOf(batches: readonly StoredBatch[]): Buffer[] {
  const parts = []
  for (let i = 0; i < batches.length; i++) {
    const { part, at } = batches[i]!
    while (batches[i + 1]?.part === part && batches[i + 1]!.at === batches[i]!.end) i++
    parts.push(part.subarray(at, batches[i]!.end))
  }
  return parts
}

/**
 * Returns copies of the batches from an offset on. The log reuses its memory. If they are still on their way
 * from the bucket, there are none, and `loading` resolves when another call is worth it.
 */
export async function readBatches(partition: Partition, offset: number, bytesMax: number) {
  const slice = await partition.tryRead(offset, bytesMax, IsolationLevel.READ_UNCOMMITTED, true)
  if (slice.pending?.error) throw slice.pending.error
  const batches = [...batchesOf(slice)].flatMap(({ isVoid, part, at, end }) =>
    isVoid ? [] : Buffer.from(part.subarray(at, end)),
  )
  for (const ref of slice.refs) ref.release()
  if (slice.nextOffset <= offset && !slice.pending)
    throw new KafkaError('OFFSET_NOT_AVAILABLE', `offset ${offset} cannot be read`)
  return { batches, nextOffset: slice.nextOffset, loading: slice.pending?.retry }
}
