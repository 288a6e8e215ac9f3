/**
 * Reads records for consumers that want only those of committed transactions.
 *
 * The broker sends whole batches, also those of aborted transactions. It names the aborted transactions in
 * the answer, and the consumer skips their records. Open transactions are beyond the last stable offset, and
 * are not sent at all.
 */
import { isPromise } from '../../base/built-ins.ts'
import { IsolationLevel, type Partition } from '../../cluster/partitions/partition.ts'
import type { PartitionSlice } from '../../cluster/partitions/remote-reader.ts'
import { findAborted } from '../../storage/log/aborted-index.ts'
import type { AbortedTransaction } from '../../storage/log/producers/aborted-transactions.ts'

/**
 * Returns batches from `offset` on, and the aborted transactions among them, oldest marker first. The
 * arguments are those of `Partition.tryRead`. Returns a promise only if a file must be read.
 */
export function readCommitted(
  partition: Pick<Partition, 'log' | 'tryRead'>,
  offset: number,
  bytesMax: number,
  needsOne: boolean,
): PartitionSlice | Promise<PartitionSlice> {
  const { log } = partition
  const { replacements } = log.aborted
  const complete = async (slice: PartitionSlice): Promise<PartitionSlice> => {
    // The index of a piece lists all its aborted transactions.
    if (slice.aborted || slice.bytes === 0) return withAborted(slice, slice.aborted ?? [])
    let isComplete = false
    try {
      const aborted = await findAborted(log, offset, slice.nextOffset)
      isComplete = partition.log === log && log.aborted.replacements === replacements
      if (isComplete) return withAborted(slice, aborted)
    } catch (error) {
      // The next read finds the records in the bucket, or says that they are deleted.
      if (offset >= log.startOffset) throw error
    } finally {
      if (!isComplete) for (const ref of slice.refs) ref.release()
    }
    // Since the batches were read, compaction or retention has replaced segments. The log may have forgotten
    // the transactions in them.
    return readCommitted(partition, offset, bytesMax, needsOne)
  }
  const slice = partition.tryRead(offset, bytesMax, IsolationLevel.READ_COMMITTED, needsOne)
  if (isPromise(slice)) return slice.then(complete)
  const aborted = findAborted(log, offset, slice.nextOffset)
  return isPromise(aborted) ? complete(slice) : withAborted(slice, aborted)
}

function withAborted(slice: PartitionSlice, aborted: readonly AbortedTransaction[]): PartitionSlice {
  return aborted.length === 0 ? slice : { ...slice, aborted }
}

/** Reads at an isolation level. The arguments are those of `Partition.tryRead`. */
export function readIsolated(
  partition: Partition,
  offset: number,
  bytesMax: number,
  isolation: number,
  needsOne: boolean,
): PartitionSlice | Promise<PartitionSlice> {
  return isolation === IsolationLevel.READ_COMMITTED
    ? readCommitted(partition, offset, bytesMax, needsOne)
    : partition.tryRead(offset, bytesMax, isolation, needsOne)
}
