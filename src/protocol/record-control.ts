/**
 * Builds and reads control batches. Brokers write these batches, for example to end a transaction. The key of
 * a control record contains its type. The value depends on the type.
 *
 *     key: version int16, type int16
 *     value for the end of a transaction: version int16, coordinator epoch int32
 */
import { KafkaError } from './errors.ts'
import { type BatchOptions, buildBatch } from './record.ts'
import type { ProducerIdAndEpoch } from './record-batch.ts'

/** The end of a transaction, as its coordinator decides it. */
export interface TransactionEnd extends ProducerIdAndEpoch {
  readonly isCommit: boolean
  /** The term of the coordinator. */
  readonly coordinatorEpoch: number
  /**
   * Whether the epoch is one higher than that of the transaction (KIP-890). Then the marker cannot be
   * mistaken for that of the next transaction.
   */
  readonly hasNewEpoch: boolean
  /**
   * Set if no coordinator has decided this end. The marker is appended only if the transaction is open, and
   * its last record has this offset.
   */
  readonly lastOffset?: number
}

/** Types of control records. The key of each control record contains one of these numbers. */
export const ControlType = {
  ABORT: 0,
  COMMIT: 1,
  LEADER_CHANGE: 2,
  SNAPSHOT_HEADER: 3,
  SNAPSHOT_FOOTER: 4,
  KRAFT_VERSION: 5,
  KRAFT_VOTERS: 6,
} as const

export interface ControlRecord {
  readonly type: number
  readonly value: Buffer
}

/**
 * Builds a control batch with one record. For a transaction marker, the options must also contain
 * `isTransactional` and the producer.
 */
export function buildControlBatch(
  record: ControlRecord,
  timestamp: number,
  options: BatchOptions = {},
): Buffer {
  const key = Buffer.alloc(4)
  key.writeInt16BE(record.type, 2)
  return buildBatch([{ timestamp, key, value: record.value }], { ...options, isControl: true })
}

/**
 * Returns the type of a control record from its key. Ignores any bytes after the type, because future
 * versions may add fields there.
 */
export function controlTypeOf(key: Buffer | null): number {
  if (!key || key.length < 4)
    throw new KafkaError('INVALID_RECORD', 'control record without a type in its key')
  return key.readInt16BE(2)
}

/** Builds the marker that commits or aborts a transaction. */
export function buildEndTransactionMarker(
  { producerId, producerEpoch, isCommit, coordinatorEpoch }: Omit<TransactionEnd, 'hasNewEpoch'>,
  timestamp: number,
  options: BatchOptions = {},
): Buffer {
  const value = Buffer.alloc(6)
  value.writeInt32BE(coordinatorEpoch, 2)
  const type = isCommit ? ControlType.COMMIT : ControlType.ABORT
  const own = { producerId, producerEpoch, isTransactional: true }
  return buildControlBatch({ type, value }, timestamp, { ...options, ...own })
}
