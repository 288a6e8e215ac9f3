/** A transactional producer that sends each request once, so that a test sees every error. */
import { requireSuccess } from '../../../src/client/error-response.ts'
import { EndTxn } from '../../../src/protocol/messages/end-txn.ts'
import { FindCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { InitProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { Produce } from '../../../src/protocol/messages/produce.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import type { RawClient } from './raw-client.ts'

/** Registers a producer that writes to partition 0 of a topic, with the protocol of KIP-890. */
export async function rawTransactions(client: RawClient, topic: string, transactionalId = 'shop') {
  await client.request(FindCoordinator, 3, { keyType: 1, key: transactionalId })
  const registration = { transactionalId, transactionTimeoutMs: 60_000 }
  let { producerId, producerEpoch } = await client.request(InitProducerId, 5, registration)
  let baseSequence = 0
  return {
    async send(value: string): Promise<void> {
      const batch = { producerId, producerEpoch, baseSequence: baseSequence++, isTransactional: true }
      const records = buildBatch([{ key: value, value, timestamp: Date.now() }], batch)
      const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
      const request = { transactionalId, acks: -1, timeoutMs: 5_000, topicData }
      const { responses } = await client.request(Produce, 12, request)
      requireSuccess(responses[0]!.partitionResponses[0]!.errorCode)
    },
    async end(committed: boolean): Promise<void> {
      const ended = await client.request(EndTxn, 5, { transactionalId, producerId, producerEpoch, committed })
      requireSuccess(ended.errorCode)
      ;({ producerId, producerEpoch } = ended)
      baseSequence = 0
    },
  }
}
