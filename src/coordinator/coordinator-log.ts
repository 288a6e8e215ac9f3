/**
 * The log of one coordinator, as a sequence of keyed records.
 *
 * `broker/groups/partition-coordinator-log` implements this interface with a partition of an internal topic.
 * The implementation builds batches, and returns only what is committed. A producer with a transactional id
 * can commit offsets as part of its transaction. The records of such a transaction are in the log from the
 * start, but they count only after an entry that ends the transaction.
 */
import type { KafkaError } from '../protocol/errors.ts'
import type { LoggedEntry, StateRecord } from '../protocol/logged-entry.ts'
import type { ProducerIdAndEpoch } from '../protocol/record-batch.ts'
import type { TransactionEnd } from '../protocol/record-control.ts'

export interface CoordinatorLog {
  /**
   * Distinguishes this log from earlier logs of the same partition. State that was derived from an earlier
   * log is not used.
   */
  readonly incarnation: string
  readonly startOffset: number
  /** End of the committed records. `read` returns the records before this offset. */
  readonly endOffset: number
  /**
   * The term in which this node led the partition when the log was opened. In another term, all appends fail.
   */
  readonly term: number
  /**
   * Current maximum size of a batch in bytes. If undefined, only the coordinator's settings limit the size.
   */
  readonly batchBytesMax?: number
  /**
   * Yields the committed entries from an offset on, in slices that fit in memory. A slice is valid until the
   * next slice is requested.
   */
  read(fromOffset: number): AsyncIterable<readonly LoggedEntry[]>
  /**
   * Appends the records as one batch. Resolves with the offset of the first record, after all records are
   * durable and committed. The caller appends only one batch at a time.
   *
   * If the promise rejects, the records may have been stored nevertheless. In that case, `read` must return
   * them. The promise stays pending while it is unknown whether the records will be stored. There is one
   * exception: it rejects if this node loses the leadership.
   *
   * With `producer`, the records are part of the producer's transaction.
   */
  append(records: readonly StateRecord[], producer?: ProducerIdAndEpoch): Promise<number>
  /**
   * Ends a transaction. Resolves with the offset of the new entry. Resolves with undefined if the same end is
   * already the last entry of the producer. `append` says when the promise rejects.
   */
  appendEnd(end: TransactionEnd): Promise<number | undefined>
  /**
   * Returns the error for a producer that may not write to its transaction, or may not end it, for example
   * because its epoch is too old. Returns undefined if it may. Changes nothing.
   */
  validateAppend(entry: ProducerIdAndEpoch | TransactionEnd): KafkaError | undefined
  /**
   * Returns a promise that resolves when this node has led the partition after the call. A read that waits
   * for it is not stale. Returns undefined if no other node can lead the partition.
   */
  confirm?(): Promise<void> | undefined
  /**
   * Calls `jump` if the log has lost committed records, so that clients may have numbers which the log does
   * not know. After `jump` has succeeded once, it is not called again for the same loss.
   */
  jumpIfDue?(jump: () => Promise<void>): Promise<void>
  /** Moves the start of the log to an offset. */
  deleteBefore?(offset: number): Promise<unknown>
}
