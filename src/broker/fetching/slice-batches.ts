/** Shows the batches of a slice without opening them. */
import type { PartitionSlice } from '../../cluster/partitions/remote-reader.ts'
import type { LogBatch } from '../../coordinator/delivery/share-partition.ts'
import {
  baseOffsetOf,
  batchBytesOf,
  isControl,
  isTransactional,
  lastOffsetOf,
  producerIdOf,
  recordCountOf,
} from '../../protocol/record-batch.ts'
import type { AbortedTransaction } from '../../storage/log/producers/aborted-transactions.ts'

export interface StoredBatch extends LogBatch {
  /** The batch is in `part`, from position `at` to before `end`. */
  readonly part: Buffer
  readonly at: number
  readonly end: number
  /** Whether the batch has neither records nor a marker. */
  readonly isEmpty: boolean
  /** The aborted transaction whose records or marker the batch has. */
  readonly abortedIn: AbortedTransaction | undefined
}

/**
 * Yields the batches of a slice. Markers, aborted batches, and those that compaction has emptied are void.
 */
export function* batchesOf({ parts, aborted = [] }: PartitionSlice): Generator<StoredBatch> {
  const newestFirst = Map.groupBy(aborted.toReversed(), ({ producerId }) => producerId)
  const findAborted = (producerId: number, offset: number) => {
    const own = newestFirst.get(producerId) ?? []
    while (own.length > 0 && own.at(-1)!.lastOffset < offset) own.pop()
    const next = own.at(-1)
    return next && next.firstOffset <= offset ? next : undefined
  }
  for (const part of parts) {
    for (let at = 0, end = 0; at < part.length; at = end) {
      end = at + batchBytesOf(part, at)
      const first = baseOffsetOf(part, at)
      const abortedIn = isTransactional(part, at) ? findAborted(producerIdOf(part, at), first) : undefined
      const isEmpty = recordCountOf(part, at) === 0
      const isVoid = abortedIn !== undefined || isControl(part, at) || isEmpty
      yield { first, last: lastOffsetOf(part, at), isVoid, isEmpty, abortedIn, part, at, end }
    }
  }
}

/** Returns the bytes of some batches, without a copy. Neighbours share one buffer. */
export function batchBuffersOf(batches: readonly StoredBatch[]): Buffer[] {
  const parts = []
  for (let i = 0; i < batches.length; i++) {
    const { part, at } = batches[i]!
    while (batches[i + 1]?.part === part && batches[i + 1]!.at === batches[i]!.end) i++
    parts.push(part.subarray(at, batches[i]!.end))
  }
  return parts
}
