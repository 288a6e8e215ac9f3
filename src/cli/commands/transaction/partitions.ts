/** `loggerhead transaction producers`, `find-hanging` and `abort`: the verbs that ask partitions. */
import {
  abortTransaction,
  describeProducers,
  type FoundProducers,
  findHangingTransactions,
  findOwners,
} from '../../../client/admin/producers.ts'
import { listTransactions } from '../../../client/admin/transactions.ts'
import { isConfirmed } from '../../confirm.ts'
import type { ClusterFlags, ClusterRun } from '../../connect/cluster-flags.ts'
import { InputError, kafkaText } from '../../failure.ts'
import { parseNonNegative } from '../../numbers.ts'
import { printPartitionOutcomes } from '../../output/outcomes.ts'
import { printResult } from '../../output/results.ts'
import { partitionName, tableLines, timeText } from '../../output/table.ts'
import { type PartitionsOption, requirePartitions } from '../../topic-names.ts'

interface AbortOptions extends ClusterFlags {
  partition: string
  startOffset: string
  force?: boolean
  yes?: boolean
}

export async function showProducers(
  run: ClusterRun<PartitionsOption>,
  topics: readonly string[],
): Promise<void> {
  const { client, options } = run
  const found = await describeProducers(client, await requirePartitions(client, topics, options))
  await printProducers(run, found)
}

export async function showHanging(
  run: ClusterRun<PartitionsOption>,
  topics: readonly string[],
): Promise<void> {
  const { client, terminal, options } = run
  const found = await findHangingTransactions(client, await requirePartitions(client, topics, options))
  await printProducers(run, found)
  for (const { topic, partition, startOffset } of options.json ? [] : found.producers)
    terminal.note(
      `to abort it: loggerhead transaction abort ${topic} -p ${partition} --start-offset ${startOffset}`,
    )
  if (found.producers.length > 0) terminal.exit(1)
}

async function printProducers(run: ClusterRun, { producers, failures }: FoundProducers): Promise<void> {
  const { client, terminal } = run
  const producerIds = [...new Set(producers.map(({ producerId }) => producerId))]
  const listed = producerIds.length > 0 ? await listTransactions(client, { producerIds }) : []
  const ids = new Map(listed.map(one => [one.producerId, one.transactionalId]))
  const rows = producers.map(one => ({ ...one, transactionalId: ids.get(one.producerId) ?? null }))
  await printResult(run, rows, () =>
    tableLines(
      ['TOPIC', 'PARTITION', 'PRODUCER', 'EPOCH', 'LAST WRITE', 'TRANSACTIONAL ID', 'OPEN FROM OFFSET'],
      rows.map(one => [
        one.topic,
        one.partition,
        one.producerId,
        one.producerEpoch,
        timeText(one.lastTimestamp),
        one.transactionalId,
        one.startOffset,
      ]),
    ),
  )
  for (const one of failures) terminal.note(`skipped ${partitionName(one)}: ${kafkaText(one.error)}`)
  if (failures.length > 0) terminal.exit(1)
}

export async function abort(run: ClusterRun<AbortOptions>, topic: string): Promise<void> {
  const { client, options } = run
  const place = { topic, partition: parseNonNegative(options.partition, '--partition') }
  const startOffset = parseNonNegative(options.startOffset, '--start-offset')
  const name = partitionName(place)
  await requirePartitions(client, [topic], { partitions: options.partition })
  const findOpen = async () => {
    const { producers, failures } = await describeProducers(client, [place])
    if (failures[0]) throw failures[0].error
    const open = producers.find(one => one.startOffset === startOffset)
    if (open) return open
    throw new InputError(
      `no open transaction starts at offset ${startOffset} of ${name}: see loggerhead transaction ` +
        `producers ${topic}`,
    )
  }
  const open = await findOpen()
  const owner = options.force ? undefined : (await findOwners(client, [open])).get(open)
  if (owner)
    throw new InputError(
      'this transaction is not hanging, and could still be committed in other partitions: abort all of it ' +
        `with loggerhead transaction terminate ${owner.transactionalId}`,
    )
  const notes = [
    `The records of producer ${open.producerId} in ${name} from offset ${startOffset} onwards will be ` +
      'aborted.',
    'If the transaction was committed in other partitions, it stays committed there.',
  ]
  if (!(await isConfirmed(run, notes, 'Abort it?'))) return
  // The transaction may have ended while the user was thinking. The marker would then hit the next one.
  const error = await abortTransaction(client, await findOpen())
  await printPartitionOutcomes(run, [{ ...place, error }])
}
