/** Reads the batches of a partition that have records, for the broker's own use. */
import { IsolationLevel, type Partition } from '../../cluster/partitions/partition.ts'
import { KafkaError } from '../../protocol/errors.ts'
import { batchesOf } from './slice-batches.ts'

/**
 * Returns copies of the batches from an offset on. The log reuses its memory. If they are still on their way
 * from the bucket, there are none, and `loading` resolves when another call is worth it.
 */
export async function readLogBatches(partition: Partition, offset: number, bytesMax: number) {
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
