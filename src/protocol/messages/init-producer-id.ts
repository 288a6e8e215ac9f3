/**
 * InitProducerId: returns a producer id and an epoch to an idempotent or transactional producer.
 *
 * Changes by version:
 *
 * - v3: a producer can send its current id to get a higher epoch
 * - v4: the error PRODUCER_FENCED
 * - v5: the error TRANSACTION_ABORTABLE (KIP-890)
 * - v6: two-phase commit; this version is unstable, and Kafka 4.4 does not advertise it
 */
import { api, bool, int16, int32, int64, string } from '../schema.ts'

export const InitProducerId = api(22, 'InitProducerId', {
  versions: [0, 6],
  flexibleSince: 2,
  request: {
    transactionalId: string.nullable(),
    transactionTimeoutMs: int32,
    producerId: int64.since(3).default(-1),
    producerEpoch: int16.since(3).default(-1),
    enable2Pc: bool.since(6).default(false),
    keepPreparedTxn: bool.since(6).default(false),
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    producerId: int64.default(-1),
    producerEpoch: int16,
    ongoingTxnProducerId: int64.since(6).default(-1),
    ongoingTxnProducerEpoch: int16.since(6).default(-1),
  },
})
