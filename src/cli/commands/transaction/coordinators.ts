/** `loggerhead transaction list`, `describe` and `terminate`: the verbs that ask transaction coordinators. */
import { didYouMean } from '../../../base/did-you-mean.ts'
import {
  type DescribedTransaction,
  describeTransaction,
  fenceProducer,
  listTransactions,
} from '../../../client/admin/transactions.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { TRANSACTION_STATUSES } from '../../../coordinator/transactions/transaction.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { isConfirmed } from '../../confirm.ts'
import type { ClusterFlags, ClusterRun } from '../../connect/cluster-flags.ts'
import { InputError, UsageError } from '../../failure.ts'
import { printOutcomes } from '../../output/outcomes.ts'
import { printList, printResult } from '../../output/results.ts'
import { namesText, pairLines, partitionName, tableLines, timeText } from '../../output/table.ts'

interface ListOptions extends ClusterFlags {
  state?: string
}

export async function listAll(run: ClusterRun<ListOptions>): Promise<void> {
  const states = run.options.state?.split(',').map(parseState) ?? []
  const found = await listTransactions(run.client, { states })
  await printList(run, found, 'no matching transactions', () =>
    tableLines(
      ['TRANSACTIONAL ID', 'STATE', 'PRODUCER', 'COORDINATOR'],
      found.map(one => [one.transactionalId, one.state, one.producerId, one.coordinator]),
    ),
  )
}

function parseState(text: string): string {
  const state = TRANSACTION_STATUSES.find(name => name.toLowerCase() === text.toLowerCase())
  if (!state) throw new UsageError(`--state ${text}: must be one of ${TRANSACTION_STATUSES.join(', ')}`)
  return state
}

export async function describeAll(run: ClusterRun, ids: readonly string[]): Promise<void> {
  const found: DescribedTransaction[] = []
  for (const id of ids) found.push(await requireTransaction(run.client, id))
  await printResult(run, found, () => found.flatMap((one, at) => [...(at > 0 ? [''] : []), ...linesOf(one)]))
}

export async function terminate(run: ClusterRun<{ yes?: boolean }>, id: string): Promise<void> {
  // Fencing an unknown id would create it.
  const transaction = await requireTransaction(run.client, id)
  const notes = [
    ...linesOf(transaction),
    '',
    'Any open transaction will be aborted. If the producer is still running, it will fail and must be ' +
      'restarted.',
  ]
  if (!(await isConfirmed(run, notes, 'Fence this producer?'))) return
  await fenceProducer(run.client, transaction)
  const words = { kind: 'transactionalId', heading: 'TRANSACTIONAL ID', done: 'OK' }
  await printOutcomes(run, [{ name: id, error: undefined }], words)
}

/** Returns a transaction, or throws an error that suggests similar ids. */
async function requireTransaction(client: KafkaClient, id: string): Promise<DescribedTransaction> {
  try {
    return await describeTransaction(client, id)
  } catch (error) {
    if (!(error instanceof KafkaError) || error.error !== 'TRANSACTIONAL_ID_NOT_FOUND') throw error
    const ids = (await listTransactions(client)).map(({ transactionalId }) => transactionalId)
    throw new InputError(`there is no transactional id ${id}${didYouMean(id, ids)}`)
  }
}

function linesOf(transaction: DescribedTransaction): string[] {
  return pairLines([
    ['TRANSACTIONAL ID', transaction.transactionalId],
    ['STATE', transaction.state],
    ['PRODUCER', transaction.producerId],
    ['EPOCH', transaction.producerEpoch],
    ['COORDINATOR', transaction.coordinator],
    ['STARTED', timeText(transaction.startTimestamp)],
    ['TIMEOUT', `${transaction.timeoutMs / 1_000} s`],
    ['PARTITIONS', namesText(transaction.partitions.map(partitionName))],
  ])
}
