/**
 * Fences every transactional producer of a partition, after its log has lost records.
 *
 * Clients may have epochs that the log no longer knows. An epoch has 16 bits, which is too few for a jump. So
 * the producer ids are retired instead, and the next client of each transactional id gets a new one. This
 * also keeps a client from committing a transaction whose first records were lost.
 */

import { NO_PRODUCER_ID } from '../../protocol/record-batch.ts'
import type { CoordinatorLogger } from '../coordinator-logger.ts'
import type { RecordWriter } from '../record-writer.ts'
import { isTransactionEnding, retireProducerId } from './transaction.ts'
import type { TransactionWorld } from './transaction-partition.ts'
import { transactionRecord } from './transaction-record.ts'
import type { TransactionStore } from './transaction-store.ts'

/** Resolves when the new states are durable. If this is interrupted, it can be repeated. */
export async function fenceAllProducers(
  store: TransactionStore,
  writer: RecordWriter,
  world: Pick<TransactionWorld, 'takeProducerId'>,
  logger: CoordinatorLogger,
): Promise<void> {
  for await (const stored of store.all()) {
    const records = []
    for (const { transactionalId, state } of stored) {
      if (state.status === 'Ongoing')
        logger.warn(
          { event: 'transaction-in-doubt', transactionalId },
          `aborting the open transaction of ${JSON.stringify(transactionalId)}, because its outcome was lost. If it was committed, only the records that loggerhead remote adopt finds are kept`,
        )
      const newId = isTransactionEnding(state) ? await world.takeProducerId() : NO_PRODUCER_ID
      records.push(transactionRecord(transactionalId, retireProducerId(state, newId)))
    }
    await Promise.all(records.map(record => writer.append([record])))
  }
}
