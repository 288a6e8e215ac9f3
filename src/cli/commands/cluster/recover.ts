/**
 * `loggerhead cluster recover`: lets what is left of a cluster go on, after a majority was lost for good.
 *
 * There are two steps, because the metadata and each partition have majorities of their own. The first one
 * needs the folder of a stopped broker (`recover-folder`), the second one a cluster that has a controller.
 */

import type { Command } from 'commander'
import { electLeaders } from '../../../client/admin/elections.ts'
import { listReassignments, targetOf } from '../../../client/admin/reassignments.ts'
import { partitionsOf } from '../../../client/cluster-view.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { sortPartitions, type TopicPartition, topicPartitionKey } from '../../../client/topic-partition.ts'
import { ElectionType } from '../../../protocol/messages/elect-leaders.ts'
import { isOnEveryBroker } from '../../../services/catalogue.ts'
import { lacksMajority, probeNodes, votersLeft } from '../../cluster-health.ts'
import { isConfirmed } from '../../confirm.ts'
import {
  type ClusterFlags,
  type ClusterRun,
  withClient,
  withClusterFlags,
} from '../../connect/cluster-flags.ts'
import { InputError, kafkaText, UsageError } from '../../failure.ts'
import { asRootOption } from '../../leave-root.ts'
import { printResult } from '../../output/results.ts'
import { partitionsText, tableLines } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'
import { requireNoHiddenTopics } from '../../topic-names.ts'

interface RecoverOptions extends ClusterFlags {
  data?: string
  empty?: boolean
  follow?: string
  dry?: boolean
  yes?: boolean
}

const examples = `
Use this only if the lost brokers will never return. If you can start one of them, do that
instead, and no data is lost.

Examples:
  loggerhead cluster recover --data /var/lib/loggerhead    first, if fewer than half of the brokers remain
  loggerhead cluster recover                               then, on the running cluster
  loggerhead cluster recover --empty                       include partitions with no remaining replica`

export function registerRecover(cluster: Command, terminal: Terminal): void {
  withClusterFlags(
    cluster
      .command('recover')
      .description('recover after permanently losing a majority of brokers or replicas')
      .option('--data <dir>', 'data directory of the stopped broker to recover the cluster from')
      .option('--follow <point>', 'with --data: add another surviving broker to the recovered cluster')
      .addOption(asRootOption())
      .option('--empty', 'reinitialize partitions that have no remaining replica, without their records')
      .option('--dry', 'show what would change without changing it')
      .option('--yes', 'skip the confirmation prompt'),
  )
    .addHelpText('after', examples)
    .action(async (options: RecoverOptions) => {
      const { data, follow } = options
      if (follow !== undefined && data === undefined)
        throw new UsageError('--follow requires --data with the data directory of a stopped broker')
      if (data === undefined)
        return withClient({ terminal, options }, client => recover({ client, terminal, options }))
      const { recoverFolder } = await import('./recover-folder.ts')
      return recoverFolder({ terminal, options }, data)
    })
}

/** A partition that cannot elect a leader. */
interface StuckPartition extends TopicPartition {
  /** The brokers whose replicas still vote. */
  readonly left: readonly number[]
  /** The brokers whose replicas do not. Those that can be reached may still have a part of the records. */
  readonly lost: readonly number[]
  /** Whether any of these brokers can be reached. */
  readonly isReached: boolean
  /** The number of replicas that it shall have. */
  readonly factor: number
}

const NO_COPY =
  'Cannot recover a partition that has no remaining replica. Start one of its brokers, or truncate a ' +
  'corrupt replica with loggerhead repair. Otherwise, add --empty (which Apache Kafka ignores) to ' +
  'reinitialize it without records.'

async function recover(run: ClusterRun<RecoverOptions>): Promise<void> {
  const { client, terminal, options } = run
  const stuck = await findStuck(client)
  const recoverable = stuck.filter(({ isReached }) => isReached || options.empty)
  const print = (recovered: readonly TopicPartition[], lines: readonly string[]) => {
    const done = new Set(recovered.map(topicPartitionKey))
    const value = stuck.map(({ topic, partition, left, lost }) => {
      return { topic, partition, left, lost, recovered: done.has(topicPartitionKey({ topic, partition })) }
    })
    return printResult(run, value, () => lines)
  }
  if (stuck.length === 0) return print([], ['Every partition has a leader, or enough brokers to elect one.'])
  const notes = linesOf(stuck, options)
  if (options.dry) return print([], notes)
  if (recoverable.length === 0) {
    for (const line of notes) terminal.note(line)
    await print([], [])
    return terminal.exit(1)
  }
  const question = `Recover ${partitionsText(recoverable.length)} without the lost replicas?`
  if (!(await isConfirmed(run, notes, question))) return
  const results = await electLeaders(client, ElectionType.UNCLEAN, recoverable, { allowEmpty: options.empty })
  const failures = results.filter(({ error }) => error && error.error !== 'ELECTION_NOT_NEEDED')
  for (const { topic, partition, error } of failures)
    terminal.note(`${topic}-${partition} has no leader: ${kafkaText(error!)}`)
  const skipped = options.empty ? [] : stuck.filter(({ isReached }) => !isReached)
  for (const { topic, partition } of skipped)
    terminal.note(`skipped ${topic}-${partition}: none of its brokers is reachable`)
  if (skipped.length > 0 || failures.some(({ error }) => error!.error === 'ELIGIBLE_LEADERS_NOT_AVAILABLE'))
    terminal.note(NO_COPY)
  const recovered = results.filter(one => !failures.includes(one))
  const lines = [
    `${partitionsText(recovered.length)} can be read and written again. Replicas are being restored on the ` +
      'running brokers.',
    ...balanceLines(recoverable),
  ]
  await print(recovered, recovered.length > 0 ? lines : [])
  if (recovered.length < stuck.length) terminal.exit(1)
}

/**
 * Returns the commands that bring back the replicas of lost brokers. They name their topics, because
 * `--replicas` alone would change all others too.
 */
function balanceLines(recovered: readonly StuckPartition[]): string[] {
  const counts = new Map<string, number>()
  for (const { topic, factor } of recovered)
    if (!isOnEveryBroker(topic)) counts.set(topic, Math.max(counts.get(topic) ?? 0, factor))
  const byCount = Map.groupBy(counts.keys(), topic => counts.get(topic)!)
  byCount.delete(1)
  const commands = Array.from(
    byCount,
    ([count, topics]) =>
      `  loggerhead cluster balance --replicas ${count} --topic ${topics.join(' --topic ')}`,
  )
  return commands.length > 0
    ? ['If other replicas were dropped, run this once there are enough brokers again:', ...commands]
    : []
}

/** Finds the partitions without a leader that have too few brokers to elect one. */
async function findStuck(client: KafkaClient): Promise<StuckPartition[]> {
  const topics = await client.refresh(null)
  if (client.view.controllerId < 0)
    throw new InputError(
      'the cluster has no controller, because too few brokers with intact metadata are running: start more ' +
        'of them. If they are permanently lost, or all are already running, stop the remaining brokers and ' +
        'run loggerhead cluster recover --data DIR on the data directory of one of them',
    )
  await requireNoHiddenTopics(client)
  const nodes = await probeNodes(client, topics)
  const reached = new Set(nodes.flatMap(({ nodeId, isReached }) => (isReached ? [nodeId] : [])))
  const isReached = (id: number) => reached.has(id)
  const moving = new Map(
    (await listReassignments(client)).map(one => [topicPartitionKey(one), targetOf(one)]),
  )
  const stuck = partitionsOf(topics).flatMap((view): StuckPartition[] => {
    const { topic, partition, leader, replicas } = view
    const left = votersLeft(view, isReached)
    const lost = replicas.filter(id => !left.includes(id))
    const target = moving.get(topicPartitionKey({ topic, partition }))
    // Only the controller knows which replicas of a moving partition vote. It leaves a majority alone.
    const mayLackMajority = target ? leader < 0 && lost.length > 0 : lacksMajority(view, isReached)
    if (!mayLackMajority) return []
    const factor = (target ?? replicas).length
    return [{ topic, partition, left, lost, isReached: replicas.some(isReached), factor }]
  })
  return sortPartitions(stuck)
}

function linesOf(stuck: readonly StuckPartition[], { empty }: RecoverOptions): string[] {
  return [
    ...tableLines(
      ['TOPIC', 'PARTITION', 'REMAINING ON', 'LOST ON'],
      stuck.map(({ topic, partition, left, lost }) => [
        topic,
        partition,
        left.length > 0 ? left.join(', ') : { alert: 'no broker' },
        lost.join(', '),
      ]),
    ),
    '',
    'Each partition is recovered from the best replica on a running broker, even if it is stale or was ' +
      'truncated.',
    'Records that this replica does not have will be lost, even if they were acknowledged.',
    'If a lost broker returns later, it sets its replicas of these partitions aside as NAME-stray.',
    ...(empty ? ['A partition with no replica on a running broker loses all its records.'] : []),
    ...(!empty && stuck.some(({ isReached }) => !isReached) ? [NO_COPY] : []),
  ]
}
