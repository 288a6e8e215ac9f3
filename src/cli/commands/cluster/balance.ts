/**
 * `loggerhead cluster balance`: distributes partitions evenly over the brokers, and changes how many replicas
 * they have. Uses only Kafka's protocol.
 */

import type { Command } from 'commander'
import { electLeaders } from '../../../client/admin/elections.ts'
import { topicContents } from '../../../client/admin/log-dirs.ts'
import { readPlacements } from '../../../client/admin/reassignments.ts'
import type { KnownTopic } from '../../../client/cluster-view.ts'
import { partitionsOf } from '../../../client/cluster-view.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { sortPartitions, type TopicPartition, topicPartitionKey } from '../../../client/topic-partition.ts'
import { replicasToKeep } from '../../../cluster/balance/goal.ts'
import { copiesOf, type PartitionMove, PLANNER_CLIENT_ID, planAtOnce } from '../../../cluster/balance/plan.ts'
import type { LayoutBroker, PlacedPartition } from '../../../cluster/balance/replica-layout.ts'
import { ElectionType } from '../../../protocol/messages/elect-leaders.ts'
import { isOnEveryBroker, mayGrowWithVoters } from '../../../services/catalogue.ts'
import { changeDrained, locateBrokers, readDrained } from '../../balance/brokers.ts'
import { executeMoves, type MovesResult, type RequestedMove } from '../../balance/execute-moves.ts'
import { planSummaryLines, summaryOf } from '../../balance/summary.ts'
import { probeNodes } from '../../cluster-health.ts'
import { isConfirmed } from '../../confirm.ts'
import { type ClusterFlags, type ClusterRun, clusterAction } from '../../connect/cluster-flags.ts'
import { InputError, kafkaText, UsageError } from '../../failure.ts'
import { parseCount, parseList } from '../../numbers.ts'
import { ProgressLine } from '../../output/progress.ts'
import { printResult } from '../../output/results.ts'
import { namesText, partitionName, partitionsText, tableLines } from '../../output/table.ts'
import { collectRepeated } from '../../repeated.ts'
import type { Terminal } from '../../terminal.ts'
import { requireNoHiddenTopics, requireTopics } from '../../topic-names.ts'

export interface BalancePlanOptions extends ClusterFlags {
  dry?: boolean
  yes?: boolean
}

interface BalanceOptions extends BalancePlanOptions {
  replicas?: string
  without?: string
  topic: string[]
}

const examples = `
Clients keep working while partitions move. If you interrupt the command, run it again to
continue.

Examples:
  loggerhead cluster balance --dry           show what would move
  loggerhead cluster balance --replicas 3    give every topic three replicas
  loggerhead cluster balance                 after adding a broker
  loggerhead cluster balance --replicas 3 --topic orders     change the replication factor of one topic`

export function registerBalance(cluster: Command, terminal: Terminal): void {
  clusterAction(
    terminal,
    cluster
      .command('balance')
      .description('distribute partitions evenly across the brokers')
      .option('--replicas <count>', 'replication factor (default: unchanged)')
      .option('--without <ids>', 'brokers to move all partitions off, separated by commas')
      .option('--topic <name>', 'only this topic; may be repeated', collectRepeated, [])
      .option('--dry', 'show what would move without moving it')
      .option('--yes', 'skip the confirmation prompt')
      .addHelpText('after', examples),
    balance,
    PLANNER_CLIENT_ID,
  )
}

/** Runs `cluster balance`. The client's id must be `PLANNER_CLIENT_ID`. */
export async function balance(run: ClusterRun<BalanceOptions>): Promise<void> {
  const { client, terminal, options } = run
  const factor = options.replicas === undefined ? undefined : parseCount(options.replicas, '--replicas')
  const without = options.without === undefined ? [] : parseList(options.without, '--without')
  if (options.topic.length === 0) await requireNoHiddenTopics(client)
  const topics =
    options.topic.length > 0 ? await requireTopics(client, options.topic) : await findTopics(client)
  const partitions = await readPlacements(client, topics)
  const drained = (await readDrained(client)) ?? []
  const brokers = await findBrokers(client, topics, without, drained)
  if (drained.length > 0 && !options.json)
    terminal.note(
      `drained brokers receive no partitions until you run loggerhead cluster drain --cancel ${drained}`,
    )
  requireEnough(partitions, brokers, factor)
  const isWhole = options.topic.length === 0
  // The usual `--replicas 3` must not undo what five voters were added for.
  const sparesFive = (topic: string) => isWhole && factor === 3 && mayGrowWithVoters(topic)
  const keepsFive = ({ topic, replicas }: PlacedPartition) =>
    sparesFive(topic) && replicas.length === 5 && brokers.length >= 5
  const isChosen = (topic: string) => factor !== undefined && !sparesFive(topic)
  const wanted = partitions.map(one => ({ ...one, factor: keepsFive(one) ? undefined : factor }))
  const moves = planAtOnce(wanted, { brokers })
  if (!(await followPlan(run, { partitions, moves, drained: isWhole ? without : [], isChosen }))) return
  const moved = new Set(moves.map(topicPartitionKey))
  const unmoved = partitions.filter(one => !moved.has(topicPartitionKey(one)))
  // A partition that has the number already must keep it too when the cluster grows.
  if (factor !== undefined)
    await restate(
      client,
      unmoved.filter(({ topic }) => isChosen(topic)),
      true,
    )
  // The cluster's balancer may then move these partitions, even if a person has placed them.
  if (!isWhole) await restate(client, unmoved, false)
}

/** Reassigns partitions to the brokers that have them. */
async function restate(client: KafkaClient, partitions: readonly PlacedPartition[], isFactorChosen: boolean) {
  const moves = partitions.map(one => ({ ...one, from: one.replicas, to: one.replicas, isFactorChosen }))
  await executeMoves(client, moves, { isStopped: false, progress() {} })
}

interface Plan {
  /** The partitions before the moves. */
  readonly partitions: readonly PlacedPartition[]
  readonly moves: readonly PartitionMove[]
  /** The brokers that shall have no partitions from now on. */
  readonly drained: readonly number[]
  /** Returns whether the user has asked for the number of replicas that a topic gets. */
  readonly isChosen?: (topic: string) => boolean
}

/**
 * Shows a plan, asks, and moves the partitions. Returns whether all partitions are there now, and the drained
 * brokers have none.
 */
export async function followPlan(
  run: ClusterRun<BalancePlanOptions>,
  { partitions, moves: planned, drained, isChosen = () => false }: Plan,
): Promise<boolean> {
  const { client, options } = run
  const moves = sortPartitions(planned)
  const copied = moves.filter(one => copiesOf(one).length > 0)
  const copiedTopics = [...new Set(copied.map(one => one.topic))]
  const { sizes } = await topicContents(client, copiedTopics, { countsKeys: false })
  const plan = summaryOf(partitions, moves, { sizes, brokers: [...client.view.brokers.keys()] })
  const value = (done: boolean) => ({ ...plan, moves, done })
  if (options.dry) {
    const each = moves.map(({ topic, partition, from, to }) => [`${topic}-${partition}`, `${from}`, `${to}`])
    const lines = () => [...planSummaryLines(plan), '', ...tableLines(['PARTITION', 'FROM', 'TO'], each)]
    await printResult(run, value(false), moves.length > 0 ? lines : () => planSummaryLines(plan))
    return false
  }
  if (moves.length > 0 && !(await isConfirmed(run, planSummaryLines(plan), 'Move them?'))) return false
  // Otherwise, the cluster's balancer would fill these brokers again.
  await changeDrained(client, 'append', drained)
  const { left, blocked, failures } = await move(
    run,
    moves.map(one => ({ ...one, isFactorChosen: isChosen(one.topic) })),
  )
  // The preferred leaders would take over by themselves, but half a minute later.
  if (left === blocked.length) await electLeaders(client, ElectionType.PREFERRED, null)
  if (left > 0 || failures.length > 0) return false
  await requireInPlace(client, moves, drained)
  await printResult(run, value(true), () => [
    moves.length > 0 ? `${partitionsText(moves.length)} moved.` : planSummaryLines(plan)[0]!,
  ])
  return true
}

/**
 * Throws unless the moves have reached their brokers, and the `drained` brokers have no partitions. That
 * nothing moves any more does not prove it: a cancelled move has ended too.
 */
async function requireInPlace(
  client: KafkaClient,
  moves: readonly PartitionMove[],
  drained: readonly number[],
): Promise<void> {
  const targets = new Map(moves.map(one => [topicPartitionKey(one), one.to]))
  // The controller knows the end of a move before the other brokers do.
  const pauses = client.pauses()
  for (;;) {
    const misplaced = partitionsOf(await findTopics(client)).filter(one => {
      const to = targets.get(topicPartitionKey(one)) ?? one.replicas
      return to.join() !== one.replicas.join() || to.some(id => drained.includes(id))
    })
    if (misplaced.length === 0) return
    if (!(await pauses.next()))
      throw new InputError(
        `${namesText(sortPartitions(misplaced).map(partitionName))}: placement differs from the plan, ` +
          'because a move was cancelled or a partition was created in the meantime; run this command again',
      )
  }
}

/** Returns all topics except the internal ones that are on every broker. */
export async function findTopics(client: KafkaClient): Promise<KnownTopic[]> {
  return (await client.refresh(null)).filter(({ name }) => !isOnEveryBroker(name))
}

/** Returns the brokers that can have partitions. */
async function findBrokers(
  client: KafkaClient,
  topics: readonly KnownTopic[],
  without: readonly number[],
  drained: readonly number[],
): Promise<LayoutBroker[]> {
  const nodes = await probeNodes(client, topics)
  const unknown = without.find(id => !nodes.some(({ nodeId }) => nodeId === id))
  if (unknown !== undefined) throw new UsageError(`--without ${unknown}: there is no such broker`)
  const wanted = nodes.filter(({ nodeId }) => ![...without, ...drained].includes(nodeId))
  const used = new Set(topics.flatMap(({ partitions }) => partitions.flatMap(({ replicas }) => replicas)))
  const lost = wanted.find(({ nodeId, isReached }) => !isReached && used.has(nodeId))
  if (lost)
    throw new InputError(
      `broker ${lost.nodeId} is unreachable: restart it, or move its partitions to other brokers with ` +
        `--without ${lost.nodeId}`,
    )
  return locateBrokers(
    client,
    wanted.filter(({ isReached }) => isReached),
  )
}

/** Returns a partition that needs more replicas than this number of brokers can hold. */
export function findTooLarge(partitions: readonly PlacedPartition[], brokers: number) {
  return partitions.find(
    ({ topic, replicas }) => replicasToKeep(replicas.length, mayGrowWithVoters(topic)) > brokers,
  )
}

function requireEnough(
  partitions: readonly PlacedPartition[],
  brokers: readonly LayoutBroker[],
  factor: number | undefined,
): void {
  const count = brokers.length
  const all = count === 1 ? 'there is only 1 broker' : `there are only ${count} brokers`
  if (factor !== undefined && factor > count)
    throw new UsageError(`--replicas ${factor}: ${all} that can host partitions`)
  const large = findTooLarge(partitions, count)
  if (factor === undefined && large)
    throw new UsageError(
      `topic ${large.topic} has ${large.replicas.length} replicas, but only ${count} brokers are left: add --replicas ${count}`,
    )
}

/**
 * Moves partitions, waits for all moves in the cluster, and shows the progress. Sets the exit code to 1 if
 * not all have moved.
 */
export async function move(
  { client, terminal }: ClusterRun,
  moves: readonly RequestedMove[],
): Promise<MovesResult> {
  const progress = new ProgressLine(terminal, client.clock)
  const watcher = {
    isStopped: false,
    progress: (left: number) =>
      progress.show(() => {
        // Moves of an earlier call count as left too.
        const total = Math.max(moves.length, left)
        return { name: 'moving', done: total - left, total, amountText: partitionsText }
      }),
  }
  const stopListening = terminal.onInterrupt(() => {
    watcher.isStopped = true
  })
  const { left, blocked, failures } = await executeMoves(client, moves, watcher).finally(() => {
    stopListening()
    progress.end()
  })
  for (const { topic, partition, error } of failures)
    terminal.note(`cannot move ${topic}-${partition}: ${kafkaText(error)}`)
  if (blocked.length > 0) warnBlocked(terminal, blocked)
  if (left > blocked.length)
    terminal.note(
      `${partitionsText(left)} left. Moves that have started will finish; run the same command to continue.`,
    )
  if (left > 0 || failures.length > 0) terminal.exit(1)
  return { left, blocked, failures }
}

export function warnBlocked(terminal: Terminal, blocked: readonly TopicPartition[]): void {
  // A partition is there twice if an earlier call began to move it elsewhere.
  const names = [...new Set(sortPartitions(blocked).map(({ topic, partition }) => `${topic}-${partition}`))]
  terminal.note(`${partitionsText(names.length)} cannot move without a leader: ${namesText(names)}`)
  terminal.note(
    'Start the brokers that host the replicas. If they are permanently lost, run loggerhead cluster ' +
      'recover. If no replica remains, loggerhead cluster recover --empty reinitializes a partition ' +
      'without records. Then run this command again.',
  )
}
