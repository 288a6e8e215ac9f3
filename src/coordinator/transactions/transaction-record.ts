/**
 * Encodes and decodes the records of `__transaction_state`. The encoded bytes are the same as those of Kafka
 * 4.4.
 *
 * A key begins with an int16 type, which is 0, and a value with an int16 version.
 */

import { decode } from '../../protocol/codec.ts'
import { readRecordValue } from '../../protocol/internal/coordinator-records.ts'
import { encodeWithPrefix } from '../../protocol/internal/prefixed-message.ts'
import { transactionLog } from '../../protocol/internal/transaction-records.ts'
import type { KeyedRecord } from '../../protocol/logged-entry.ts'
import { NO_PRODUCER_EPOCH } from '../../protocol/record-batch.ts'
import { TRANSACTION_STATUSES, type TransactionState } from './transaction.ts'

const VERSION = 1

/** Returns the record of a state, or the tombstone of a transactional id without one. */
export function transactionRecord(transactionalId: string, state: TransactionState | null): KeyedRecord {
  return {
    key: encodeWithPrefix(transactionLog.number, transactionLog.key, 0, { transactionalId }),
    value: state && encodeState(state),
  }
}

/** Returns the transactional id in the key of a record, or undefined if the record has an unknown type. */
export function readTransactionalId(key: Buffer): string | undefined {
  if (key.length < 2 || key.readInt16BE(0) !== transactionLog.number) return undefined
  return decode(transactionLog.key, 0, key.subarray(2)).transactionalId
}

function encodeState(state: TransactionState): Buffer {
  const { partitions, status } = state
  return encodeWithPrefix(VERSION, transactionLog.value, VERSION, {
    ...state,
    transactionTimeoutMs: state.timeoutMs,
    transactionStatus: TRANSACTION_STATUSES.indexOf(status),
    transactionPartitions:
      status === 'Empty'
        ? null
        : Array.from(partitions, ([topic, indexes]) => ({ topic, partitionIds: [...indexes] })),
    transactionLastUpdateTimestampMs: state.updatedAt,
    transactionStartTimestampMs: state.startedAt,
    clientTransactionVersion: state.version,
  })
}

export function readTransactionState(bytes: Buffer): TransactionState {
  const value = readRecordValue(transactionLog, bytes)
  const partitions = value.transactionPartitions ?? []
  return {
    producerId: value.producerId,
    producerEpoch: value.producerEpoch,
    status: TRANSACTION_STATUSES[value.transactionStatus] ?? 'Dead',
    lastProducerEpoch: NO_PRODUCER_EPOCH,
    previousProducerId: value.previousProducerId,
    nextProducerId: value.nextProducerId,
    timeoutMs: value.transactionTimeoutMs,
    partitions: new Map(partitions.map(({ topic, partitionIds }) => [topic, new Set(partitionIds)])),
    startedAt: value.transactionStartTimestampMs,
    updatedAt: value.transactionLastUpdateTimestampMs,
    version: value.clientTransactionVersion,
  }
}
