/** Opens the coordinator of one partition of `__transaction_state`. */
import { applyLog } from '../apply-log.ts'
import { RecordWriter } from '../record-writer.ts'
import type { PartitionContext } from '../runtime.ts'
import { fenceAllProducers } from './fence-all.ts'
import { TransactionPartition, type TransactionWorld } from './transaction-partition.ts'
import { TransactionStore } from './transaction-store.ts'

/** Applies the new records of the log to the store, and then continues with the open transactions. */
export async function openTransactionPartition(
  context: PartitionContext,
  world: TransactionWorld,
): Promise<TransactionPartition> {
  const { log, engine, partitionIndex, fail } = context
  const owner = { kind: 'transactions', partitionIndex, incarnation: log.incarnation } as const
  const state = await engine.openState(owner, fail)
  let partition: TransactionPartition | undefined
  try {
    const store = await TransactionStore.open(state)
    await applyLog(context, store)
    const writer = new RecordWriter(context, store)
    partition = new TransactionPartition({ context, store, writer, world })
    await log.jumpIfDue?.(() => fenceAllProducers(store, writer, world, context.logger))
    await partition.load()
    return partition
  } catch (error) {
    partition?.drop() // it may have begun to write markers
    state.end()
    throw error
  }
}
