/** `loggerhead cluster reassign …`: moves partitions to the brokers that the user names. */
import type { Command } from 'commander'
import { listReassignments, reassignPartitions } from '../../../client/admin/reassignments.ts'
import { removeThrottle, setThrottle } from '../../../client/admin/throttle.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { sortPartitions, topicPartitionKey } from '../../../client/topic-partition.ts'
import { copiesOf, type PartitionMove } from '../../../cluster/balance/plan.ts'
import { readPlanFile } from '../../balance/plan-file.ts'
import { type ClusterFlags, type ClusterRun, clusterAction } from '../../connect/cluster-flags.ts'
import { InputError, UsageError } from '../../failure.ts'
import { parseBytes, parseList } from '../../numbers.ts'
import { printPartitionOutcomes } from '../../output/outcomes.ts'
import { printList, printResult } from '../../output/results.ts'
import { tableLines } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'
import { type PartitionsOption, requirePartitions, withPartitionsOption } from '../../topic-names.ts'
import { move } from './balance.ts'

interface StartOptions extends ClusterFlags, PartitionsOption {
  to?: string
  file?: string
  throttle?: string
  dry?: boolean
}

interface EndOptions extends ClusterFlags {
  keepThrottle?: boolean
}

const examples = `
To let Loggerhead choose the brokers, use loggerhead cluster balance. Its --replicas option
changes the replication factor.

Examples:
  loggerhead cluster reassign start orders -p 0 --to 2,3,4
  loggerhead cluster reassign start --file plan.json --throttle 50MiB
  loggerhead cluster reassign list
  loggerhead cluster reassign wait
  loggerhead cluster reassign cancel orders`

const keepThrottle = ['--keep-throttle', 'keep the throttle after all moves have finished'] as const

export function registerReassign(cluster: Command, terminal: Terminal): void {
  const reassign = cluster
    .command('reassign')
    .description('move partitions to specific brokers')
    .addHelpText('after', examples)
  const starting = reassign
    .command('start')
    .description('start a reassignment; the number of brokers becomes the replication factor')
    .argument('[topics...]', 'topics to move; requires --to')
    .option('--to <ids>', 'target brokers, separated by commas; the first is the preferred leader')
    .option('--file <path>', "a reassignment plan in Apache Kafka's JSON format, instead of topics")
    .option('--throttle <bytes>', 'limit replication to the new replicas to this many bytes per second')
    .option('--dry', 'show what would move without moving it')
  clusterAction(terminal, withPartitionsOption(starting), start)
  clusterAction(terminal, reassign.command('list').description('list reassignments in progress'), list)
  clusterAction(
    terminal,
    reassign
      .command('wait')
      .description('wait for all reassignments to finish, and remove the throttle')
      .option(...keepThrottle),
    wait,
  )
  const cancelling = reassign
    .command('cancel')
    .description('cancel reassignments, leaving partitions on their original brokers')
    .argument('[topics...]', 'topics')
    .option('--all', 'cancel the reassignments of all topics')
    .option(...keepThrottle)
  clusterAction(terminal, withPartitionsOption(cancelling), cancel)
}

async function start(run: ClusterRun<StartOptions>, topics: readonly string[]): Promise<void> {
  const { client, terminal, options } = run
  const rate = options.throttle === undefined ? undefined : parseBytes(options.throttle, '--throttle', 1)
  const moves = await movesFrom(client, topics, options)
  if (options.dry)
    return printResult(run, moves, () =>
      tableLines(
        ['TOPIC', 'PARTITION', 'FROM', 'TO'],
        moves.map(({ topic, partition, from, to }) => [topic, partition, `${from}`, `${to}`]),
      ),
    )
  if (rate !== undefined) {
    const copies = moves.map(one => ({ ...one, senders: one.from, receivers: copiesOf(one) }))
    await setThrottle(
      client,
      copies.filter(({ receivers }) => receivers.length > 0),
      rate,
    )
  }
  const wanted = moves.map(({ topic, partition, to }) => ({ topic, partition, nodes: to }))
  await printPartitionOutcomes(run, sortPartitions(await reassignPartitions(client, wanted)), 'moving')
  if (rate !== undefined)
    terminal.note('the throttle remains until loggerhead cluster reassign wait removes it')
}

async function movesFrom(
  client: KafkaClient,
  topics: readonly string[],
  options: StartOptions,
): Promise<PartitionMove[]> {
  const { to, file, partitions } = options
  if (to !== undefined && topics.length > 0 && file === undefined) {
    const brokers = parseList(to, '--to')
    const chosen = await requirePartitions(client, topics, options)
    return chosen.map(({ topic, partition, replicas: from }) => ({ topic, partition, from, to: brokers }))
  }
  if (file === undefined || to !== undefined || partitions !== undefined || topics.length > 0)
    throw new UsageError('cluster reassign start requires either topics and --to, or only --file')
  const plan = await readPlanFile(file)
  const names = plan.map(({ topic }) => topic)
  const present = new Map(
    (await requirePartitions(client, names)).map(one => [topicPartitionKey(one), one.replicas]),
  )
  return sortPartitions(plan).map(({ topic, partition, replicas }) => {
    const from = present.get(topicPartitionKey({ topic, partition }))
    if (!from) throw new InputError(`topic ${topic} has no partition ${partition}`)
    return { topic, partition, from, to: replicas }
  })
}

async function list(run: ClusterRun): Promise<void> {
  const moving = sortPartitions(await listReassignments(run.client))
  await printList(run, moving, 'no partition is moving', () =>
    tableLines(
      ['TOPIC', 'PARTITION', 'REPLICAS', 'ADDING', 'REMOVING'],
      moving.map(one => [one.topic, one.partition, `${one.replicas}`, `${one.adding}`, `${one.removing}`]),
    ),
  )
}

async function wait(run: ClusterRun<EndOptions>): Promise<void> {
  const { left } = await move(run, [])
  if (left === 0) await endThrottle(run)
  await printResult(run, { left }, () => (left === 0 ? ['No partition is moving.'] : []))
}

async function cancel(
  run: ClusterRun<EndOptions & PartitionsOption & { all?: boolean }>,
  topics: readonly string[],
): Promise<void> {
  const { client, options } = run
  if (topics.length > 0 === Boolean(options.all))
    throw new UsageError('cluster reassign cancel requires either topics or --all')
  const chosen = new Set((await requirePartitions(client, topics, options)).map(topicPartitionKey))
  const moving = (await listReassignments(client)).filter(one => chosen.has(topicPartitionKey(one)))
  const undone = moving.map(({ topic, partition }) => ({ topic, partition, nodes: null }))
  const outcomes = sortPartitions(await reassignPartitions(client, undone))
  if (outcomes.length > 0) await printPartitionOutcomes(run, outcomes, 'cancelled')
  else await printResult(run, [], () => ['None of these partitions is moving.'])
  const others = (await listReassignments(client)).filter(one => !chosen.has(topicPartitionKey(one)))
  if (others.length === 0) await endThrottle(run)
}

async function endThrottle({ client, terminal, options }: ClusterRun<EndOptions>): Promise<void> {
  if (!options.keepThrottle && (await removeThrottle(client))) terminal.note('the throttle was removed')
}
