/**
 * `loggerhead cluster drain` and `cluster unregister`: the two steps that remove a broker. The operator stops
 * the broker between them.
 *
 * Apache Kafka unregisters any broker, even one with the last copy of a partition. So the command itself
 * checks that nothing is lost.
 */
import type { Command } from 'commander'
import { unregisterNode } from '../../../client/cluster-nodes.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { planDrain } from '../../balance/plan.ts'
import { seeNodes } from '../../cluster-health.ts'
import { isConfirmed } from '../../confirm.ts'
import { type ClusterOptions, clusterAction } from '../../connect/cluster-options.ts'
import { InputError } from '../../failure.ts'
import { parseList, parseWhole } from '../../numbers.ts'
import { printOutcomes } from '../../output/outcomes.ts'
import { namesText, partitionName, partitionsText } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'
import { partitionsOf } from '../../topic-names.ts'
import { findTopics, followPlan, type PlanOptions, readPlaces } from './balance.ts'

const examples = `
To remove broker 4:
  loggerhead cluster drain 4
  (stop the broker)
  loggerhead cluster unregister 4`

export function registerRemoval(cluster: Command, terminal: Terminal): void {
  clusterAction(
    terminal,
    cluster
      .command('drain')
      .description('move all partitions away from brokers, so that they can be removed')
      .argument('<ids>', 'the ids of the brokers, separated by commas')
      .option('--fewer-replicas', 'let partitions have fewer replicas if too few brokers are left')
      .option('--dry', 'show what would move without moving it')
      .option('--yes', 'do not ask')
      .addHelpText('after', examples),
    drain,
  )
  clusterAction(
    terminal,
    cluster
      .command('unregister')
      .description('let the cluster forget a broker that is drained and stopped')
      .argument('<id>', 'the id of the broker')
      .option('--yes', 'do not ask')
      .addHelpText('after', examples),
    unregister,
  )
}

async function drain(
  client: KafkaClient,
  terminal: Terminal,
  list: string,
  options: PlanOptions & { fewerReplicas?: boolean },
): Promise<void> {
  const ids = parseList(list, 'broker')
  const topics = await findTopics(client)
  const partitions = await readPlaces(client, topics)
  const nodes = await seeNodes(client, topics)
  const unknown = ids.find(id => !nodes.some(({ nodeId }) => nodeId === id))
  if (unknown !== undefined)
    throw new InputError(`there is no broker ${unknown}: see loggerhead cluster info`)
  const others = nodes.filter(({ nodeId }) => !ids.includes(nodeId))
  const used = new Set(partitions.flatMap(({ replicas }) => replicas))
  const lost = others.find(({ nodeId, isReached }) => !isReached && used.has(nodeId))
  if (lost)
    throw new InputError(
      `broker ${lost.nodeId} cannot be reached: start it again, or drain it too with loggerhead cluster drain ${list},${lost.nodeId}`,
    )
  const brokers = others.filter(({ isReached }) => isReached).map(({ nodeId: id, rack }) => ({ id, rack }))
  if (brokers.length === 0) throw new InputError('no other broker is running that could take the partitions')
  const large = partitions.find(({ replicas }) => replicas.length > brokers.length)
  if (large && !options.fewerReplicas)
    throw new InputError(
      `topic ${large.topic} has ${large.replicas.length} replicas, and could keep only ${brokers.length}: add a broker first, or accept that with --fewer-replicas`,
    )
  const isDone = await followPlan(client, terminal, options, partitions, planDrain(partitions, brokers), ids)
  for (const id of isDone && !options.json ? ids : [])
    terminal.note(`to remove broker ${id}, stop it, and run loggerhead cluster unregister ${id}`)
}

async function unregister(
  client: KafkaClient,
  terminal: Terminal,
  text: string,
  options: ClusterOptions & { yes?: boolean },
): Promise<void> {
  const id = parseWhole(text, 'broker')
  const held = partitionsOf(await findTopics(client)).filter(({ replicas }) => replicas.includes(id))
  if (held.length > 0)
    throw new InputError(
      `broker ${id} still has ${partitionsText(held.length)} (${namesText(held.map(partitionName))}): first run loggerhead cluster drain ${id}`,
    )
  if (client.view.brokers.has(id))
    throw new InputError(
      `broker ${id} is running, and would register again: stop it, and wait until loggerhead cluster info shows it as unreachable`,
    )
  const notes = [`Broker ${id} has no partitions. Delete its folder before you use its id again.`]
  if (!(await isConfirmed(terminal, options, notes, `Unregister broker ${id}?`))) return
  const error = await unregisterNode(client, id)
  await printOutcomes(terminal, options, [{ name: id, error }], { kind: 'broker', done: 'OK' })
}
