/** Reads the log of a partition for a share group, and shows its batches without opening them. */
import { IsolationLevel, type Partition } from '../../cluster/partitions/partition.ts'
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
import { type CommittedSlice, readCommitted } from '../fetching/read-committed.ts'

interface StoredBatch extends LogBatch {
  /** The batch is in `part`, from position `at` to before `end`. */
  readonly part: Buffer
  readonly at: number
  readonly end: number
}

/** Returns a promise only if a file must be read. The other arguments are those of `Partition.read`. */
export function readSlice(
  partition: Partition,
  offset: number,
  bytesMax: number,
  isolationLevel: number,
  needsOne: boolean,
): CommittedSlice | Promise<CommittedSlice> {
  if (isolationLevel === IsolationLevel.READ_COMMITTED)
    return readCommitted(partition, offset, bytesMax, needsOne)
  return partition.read(offset, bytesMax, isolationLevel, needsOne)
}

/**
 * Yields the batches of a slice. Markers, aborted batches, and those that compaction has emptied are void.
 */
export function* batchesOf({ parts, aborted = [] }: CommittedSlice): Generator<StoredBatch> {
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

/** Returns copies of the batches from an offset on. The log reuses its memory. */
export async function readBatches(partition: Partition, offset: number, bytesMax: number) {
  const slice = await partition.read(offset, bytesMax, IsolationLevel.READ_UNCOMMITTED, true)
  const batches = [...batchesOf(slice)].flatMap(({ isVoid, part, at, end }) =>
    isVoid ? [] : Buffer.from(part.subarray(at, end)),
  )
  for (const ref of slice.refs) ref.release()
  if (slice.nextOffset <= offset)
    throw new KafkaError('OFFSET_NOT_AVAILABLE', `offset ${offset} cannot be read`)
  return { batches, nextOffset: slice.nextOffset }
}
