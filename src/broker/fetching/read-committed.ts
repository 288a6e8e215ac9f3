/**
 * Reads records for consumers that want only those of committed transactions.
 *
 * The broker sends whole batches, also those of aborted transactions. It names the aborted transactions in
 * the answer, and the consumer skips their records. Open transactions are beyond the last stable offset, and
 * are not sent at all.
 */
import { isPromise } from '../../base/built-ins.ts'
import { IsolationLevel, type Partition } from '../../cluster/partitions/partition.ts'
import { findAborted } from '../../storage/log/aborted-index.ts'
import type { LogSlice } from '../../storage/log/log-reader.ts'
import type { AbortedTransaction } from '../../storage/log/producers/aborted-transactions.ts'

/** Batches that a consumer may see, if it skips the records of aborted transactions. */
export interface CommittedSlice extends LogSlice {
  /** The aborted transactions in the slice, by their first offsets. Undefined if there are none. */
  aborted?: readonly AbortedTransaction[]
}

/**
 * Returns batches from `offset` on, and the aborted transactions among them. The arguments are those of
 * `Partition.read`. Returns a promise only if a file must be read.
 */
export function readCommitted(
  partition: Pick<Partition, 'log' | 'read'>,
  offset: number,
  bytesMax: number,
  needsOne: boolean,
): CommittedSlice | Promise<CommittedSlice> {
  const { log } = partition
  const { replacements } = log.aborted
  const complete = async (slice: LogSlice): Promise<CommittedSlice> => {
    let isComplete = false
    try {
      const aborted = await findAborted(log, offset, slice.nextOffset)
      isComplete = partition.log === log && log.aborted.replacements === replacements
      if (isComplete) return withAborted(slice, aborted)
    } finally {
      if (!isComplete) for (const ref of slice.refs) ref.release()
    }
    // Since the batches were read, compaction or retention has replaced segments. The log may have forgotten
    // the transactions in them.
    return readCommitted(partition, offset, bytesMax, needsOne)
  }
  const slice = partition.read(offset, bytesMax, IsolationLevel.READ_COMMITTED, needsOne)
  if (isPromise(slice)) return slice.then(complete)
  const aborted = findAborted(log, offset, slice.nextOffset)
  return isPromise(aborted) ? complete(slice) : withAborted(slice, aborted)
}

function withAborted(slice: LogSlice, aborted: readonly AbortedTransaction[]): CommittedSlice {
  if (aborted.length === 0) return slice
  // Kafka lists them in the order of their markers, and the Java client sorts them. kafkajs does not, and
  // would deliver aborted records of transactions that overlap.
  return { ...slice, aborted: aborted.toSorted((a, b) => a.firstOffset - b.firstOffset) }
}
