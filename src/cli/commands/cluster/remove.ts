/**
 * `loggerhead cluster remove`: lets the cluster empty a broker and keep it out. `cluster drain` and `cluster
 * unregister` are these two steps one by one. They use only Kafka's protocol, and the operator stops the
 * broker between them.
 *
 * Apache Kafka unregisters any broker, even one with the last copy of a partition. So the command itself
 * checks that nothing is lost.
 */
import type { Command } from 'commander'
import { pause } from '../../../base/clock.ts'
import { readPlacements } from '../../../client/admin/reassignments.ts'
import { describeQuorum, unregisterNode } from '../../../client/cluster-nodes.ts'
import { partitionsOf } from '../../../client/cluster-view.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { isTemporary } from '../../../client/retry.ts'
import { PLANNER_CLIENT_ID, planAtOnce } from '../../../cluster/balance/plan.ts'
import { BROKER_LISTS } from '../../../cluster/metadata/metadata-image.ts'
import { isOnEveryBroker } from '../../../services/catalogue.ts'
import { changeDrained, locateBrokers, readDrained } from '../../balance/brokers.ts'
import { LeaderlessMonitor } from '../../balance/leaderless-monitor.ts'
import { probeNodes, readControllers } from '../../cluster-health.ts'
import { isConfirmed } from '../../confirm.ts'
import { type ClusterRun, clusterAction } from '../../connect/cluster-flags.ts'
import { InputError } from '../../failure.ts'
import { parseList, parseNonNegative } from '../../numbers.ts'
import { printOutcomes } from '../../output/outcomes.ts'
import { ProgressLine } from '../../output/progress.ts'
import { namesText, partitionName, partitionsText } from '../../output/table.ts'
import type { Terminal } from '../../terminal.ts'
import { requireNoHiddenTopics } from '../../topic-names.ts'
import { type BalancePlanOptions, findTooLarge, findTopics, followPlan, warnBlocked } from './balance.ts'

interface DrainOptions extends BalancePlanOptions {
  fewerReplicas?: boolean
  cancel?: boolean
}

const LOOK_EVERY_MS = 1_000

const examples = `
To remove broker 4, whether or not it is running:
  loggerhead cluster remove 4

Or step by step:
  loggerhead cluster drain 4
  (stop the broker)
  loggerhead cluster unregister 4

To allow a broker with this id to rejoin:
  loggerhead cluster remove --cancel 4`

export function registerRemoval(cluster: Command, terminal: Terminal): void {
  clusterAction(
    terminal,
    cluster
      .command('remove')
      .description('move all partitions off brokers, and remove those brokers from the cluster')
      .argument('<ids>', 'broker ids, separated by commas')
      .option('--cancel', 'allow these brokers to rejoin')
      .option('--yes', 'skip the confirmation prompt')
      .addHelpText('after', examples),
    removeBrokers,
  )
  clusterAction(
    terminal,
    cluster
      .command('drain')
      .description('move all partitions off brokers so that they can be removed')
      .argument('<ids>', 'broker ids, separated by commas')
      .option('--fewer-replicas', 'reduce the replication factor if too few brokers remain')
      .option('--cancel', 'allow these brokers to host partitions again')
      .option('--dry', 'show what would move without moving it')
      .option('--yes', 'skip the confirmation prompt')
      .addHelpText('after', examples),
    drain,
    PLANNER_CLIENT_ID,
  )
  clusterAction(
    terminal,
    cluster
      .command('unregister')
      .description('unregister a broker that has been drained and stopped')
      .argument('<id>', 'the broker id')
      .option('--yes', 'skip the confirmation prompt')
      .addHelpText('after', examples),
    unregister,
  )
}

/** Runs `cluster remove`. `list` has the ids of the brokers, separated by commas. */
export async function removeBrokers(
  run: ClusterRun<BalancePlanOptions & { cancel?: boolean }>,
  list: string,
): Promise<void> {
  const { client, terminal, options } = run
  const ids = parseList(list, 'broker')
  if (options.cancel) return cancel(run, ids)
  const drained = await readDrained(client)
  if (!drained)
    throw new InputError(
      `this cluster does not support automatic broker removal: use loggerhead cluster drain ${ids}`,
    )
  const held = await requireRoom(client, ids)
  const notes = [`${partitionsText(held)} will be copied to other brokers.`]
  if (!(await isConfirmed(run, notes, `Remove broker ${ids.join(' and ')}?`))) return
  await changeDrained(client, 'append', ids)
  // Somebody else may have begun to remove other brokers meanwhile.
  await requireRoom(client, ids).catch(async error => {
    const added = ids.filter(id => !drained.includes(id))
    if (added.length > 0) await changeDrained(client, 'subtract', added)
    throw error
  })
  if (!(await whenEmpty(run, ids, held))) return terminal.exit(1)
  const outcomes = []
  for (const id of ids) outcomes.push({ name: id, error: await unregisterDrained(client, id) })
  await whenVoteless(
    client,
    outcomes.flatMap(({ name, error }) => (error ? [] : name)),
  )
  await printOutcomes(run, outcomes, { kind: 'broker', done: 'OK' })
  if (!options.json && outcomes.some(({ error }) => !error))
    terminal.note(
      'Stop any removed broker that is still running. Its id cannot rejoin until you run loggerhead ' +
        `cluster remove --cancel ${ids}`,
    )
}

/** Returns the number of partitions that some brokers have. Throws unless the others can take them all. */
async function requireRoom(client: KafkaClient, ids: readonly number[]): Promise<number> {
  const { partitions, brokers } = await readRest(client, ids, 'remove')
  const large = findTooLarge(partitions, brokers.length)
  if (large)
    throw new InputError(
      `topic ${large.topic} has ${large.replicas.length} replicas, but could keep only ${brokers.length}: ` +
        `add a broker first, or accept that with loggerhead cluster drain ${ids} --fewer-replicas`,
    )
  return partitions.filter(({ replicas }) => replicas.some(id => ids.includes(id))).length
}

/** Waits until the controller has emptied some brokers. Returns false after Ctrl-C, or if it cannot. */
async function whenEmpty({ client, terminal }: ClusterRun, ids: readonly number[], total: number) {
  const progress = new ProgressLine(terminal, client.clock)
  const leaderless = new LeaderlessMonitor(client)
  let isStopped = false
  const stopListening = terminal.onInterrupt(() => {
    isStopped = true
  })
  const watch = async () => {
    // The broker that answers may not know of this removal yet.
    let wereDrained: readonly number[] = []
    for (;;) {
      const all = partitionsOf(await client.retry(() => findTopics(client)))
      const left = all.filter(({ replicas }) => replicas.some(id => ids.includes(id)))
      await client.retry(() => leaderless.update())
      if (isStopped || left.every(one => leaderless.isBlocked(one))) return left
      const drained = (await client.retry(() => readDrained(client))) ?? []
      const isKept = (id: number) => !drained.includes(id) && left.some(one => one.replicas.includes(id))
      const kept = ids.find(id => wereDrained.includes(id) && isKept(id))
      wereDrained = drained
      if (kept !== undefined)
        throw new InputError(`the removal of broker ${kept} was cancelled by another client`)
      const done = Math.max(0, total - left.length)
      progress.show(() => ({ name: 'moving', done, total, amountText: partitionsText }))
      await pause(client.clock, LOOK_EVERY_MS)
    }
  }
  const left = await watch().finally(() => {
    stopListening()
    progress.end()
  })
  if (left.length === 0) return true
  if (!isStopped) warnBlocked(terminal, left)
  terminal.note(
    `${partitionsText(left.length)} left. The cluster keeps moving them; run the same command to complete ` +
      `the removal. To keep the broker: loggerhead cluster drain --cancel ${ids}`,
  )
  return false
}

/** Unregisters a broker that is empty. Its last moves may need a moment to end. */
async function unregisterDrained(client: KafkaClient, id: number) {
  const pauses = client.pauses()
  for (;;) {
    const error = await client.retry(() => client.refresh([]).then(() => unregisterNode(client, id)))
    // An earlier attempt may have succeeded without an answer.
    if (!error || error.error === 'BROKER_ID_NOT_REGISTERED') return undefined
    const mayPass = isTemporary(error) || error.error === 'INVALID_REQUEST'
    if (!mayPass || !(await pauses.next())) return error
  }
}

/**
 * Waits until brokers that are unregistered no longer vote on the metadata and the key-value store. Until
 * then, the cluster could lose its majority when they are stopped.
 */
async function whenVoteless(client: KafkaClient, ids: readonly number[]): Promise<void> {
  const findVoters = async () => {
    const topics = (await client.refresh(null)).filter(({ name }) => isOnEveryBroker(name))
    const { nodes } = await describeQuorum(client)
    const ofMetadata = nodes.flatMap(({ id, role }) => (role === 'observer' ? [] : id))
    return [...ofMetadata, ...partitionsOf(topics).flatMap(({ replicas }) => replicas)]
  }
  const pauses = client.pauses()
  for (;;) {
    const voters = await client.retry(findVoters)
    const left = ids.filter(id => voters.includes(id))
    if (left.length === 0) return
    if (!(await pauses.next()))
      throw new InputError(
        `broker ${left.join(' and ')} is unregistered, but is still a voter for the metadata or the ` +
          'key-value store: do not stop it, and see loggerhead cluster health',
      )
  }
}

async function drain(run: ClusterRun<DrainOptions>, list: string): Promise<void> {
  const { client, terminal, options } = run
  const ids = parseList(list, 'broker')
  if (options.cancel) return cancel(run, ids)
  const { partitions, brokers } = await readRest(client, ids, 'drain')
  const large = findTooLarge(partitions, brokers.length)
  if (large && !options.fewerReplicas)
    throw new InputError(
      `topic ${large.topic} has ${large.replicas.length} replicas, but could keep only ${brokers.length}: ` +
        'add a broker first, or accept that with --fewer-replicas',
    )
  const moves = planAtOnce(partitions, { brokers, onlyRepairs: true })
  const isDone = await followPlan(run, { partitions, moves, drained: ids })
  for (const id of isDone && !options.json ? ids : [])
    terminal.note(`to remove broker ${id}, stop it, and run loggerhead cluster unregister ${id}`)
}

/** Lets brokers have partitions again, however far their removal has come. */
async function cancel(run: ClusterRun<DrainOptions>, ids: number[]) {
  if (!run.options.dry) await changeDrained(run.client, 'subtract', ids, BROKER_LISTS)
  const outcomes = ids.map(name => ({ name, error: undefined }))
  await printOutcomes(run, outcomes, { kind: 'broker', done: 'OK' })
}

/** Returns all partitions, and the brokers that can take those of some others. Throws if there are none. */
async function readRest(client: KafkaClient, ids: readonly number[], verb: 'drain' | 'remove') {
  await requireNoHiddenTopics(client)
  const topics = await findTopics(client)
  const partitions = await readPlacements(client, topics)
  const nodes = await probeNodes(client, topics)
  const unknown = ids.find(id => !nodes.some(({ nodeId }) => nodeId === id))
  if (unknown !== undefined)
    throw new InputError(
      (await readControllers(client, nodes)).some(({ id }) => id === unknown)
        ? `node ${unknown} is only a controller: stop it, and run loggerhead cluster unregister ${unknown}`
        : `there is no broker ${unknown}: see loggerhead cluster info`,
    )
  const gone = [...ids, ...((await readDrained(client)) ?? [])]
  const others = nodes.filter(({ nodeId }) => !gone.includes(nodeId))
  const used = new Set(partitions.flatMap(({ replicas }) => replicas))
  const lost = others.find(({ nodeId, isReached }) => !isReached && used.has(nodeId))
  if (lost)
    throw new InputError(
      `broker ${lost.nodeId} is unreachable: restart it, or ${verb} it too with loggerhead cluster ${verb} ` +
        `${ids},${lost.nodeId}`,
    )
  const reached = others.filter(({ isReached }) => isReached)
  if (reached.length === 0) throw new InputError('no other running broker can take over the partitions')
  return { partitions, brokers: await locateBrokers(client, reached) }
}

async function unregister(run: ClusterRun<{ yes?: boolean }>, text: string): Promise<void> {
  const { client } = run
  const id = parseNonNegative(text, 'broker')
  await requireNoHiddenTopics(client)
  const held = partitionsOf(await findTopics(client)).filter(({ replicas }) => replicas.includes(id))
  if (held.length > 0)
    throw new InputError(
      `broker ${id} still hosts ${partitionsText(held.length)} (${namesText(held.map(partitionName))}): ` +
        `first run loggerhead cluster drain ${id}`,
    )
  if (client.view.brokers.has(id))
    throw new InputError(
      `broker ${id} is running: stop it, and wait until loggerhead cluster info shows it as unreachable`,
    )
  const notes = [`Broker ${id} has no partitions. Delete its data directory before you reuse its id.`]
  if (!(await isConfirmed(run, notes, `Unregister broker ${id}?`))) return
  const error = await unregisterNode(client, id)
  await printOutcomes(run, [{ name: id, error }], { kind: 'broker', done: 'OK' })
}
