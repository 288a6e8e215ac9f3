/**
 * Defines the records for transactions in `__transaction_state`. v1 is the first flexible version, and adds
 * the previous and the next producer id (KIP-890). Also defines the entries of transaction indexes.
 */
import { arrayOf, int8, int16, int32, int64, message, string } from '../schema.ts'
import { recordType } from './record-schema.ts'

export const transactionLog = recordType(0, 'TransactionLog', {
  versions: [0, 1],
  flexibleSince: 1,
  key: { transactionalId: string },
  value: {
    producerId: int64,
    previousProducerId: int64.since(1).tagged(0).default(-1),
    nextProducerId: int64.since(1).tagged(1).default(-1),
    producerEpoch: int16,
    nextProducerEpoch: int16.since(1).tagged(3).default(-1),
    transactionTimeoutMs: int32,
    transactionStatus: int8,
    transactionPartitions: arrayOf({ topic: string, partitionIds: arrayOf(int32) }).nullable(),
    transactionLastUpdateTimestampMs: int64,
    transactionStartTimestampMs: int64,
    clientTransactionVersion: int16.since(1).tagged(2),
  },
})

/** An entry of a segment's transaction index. In the file, it follows its version. */
export const AbortedTxn = message('AbortedTxn', {
  versions: [0, 0],
  fields: { producerId: int64, firstOffset: int64, lastOffset: int64, lastStableOffset: int64 },
})
