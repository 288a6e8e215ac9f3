/**
 * `loggerhead cluster …`: shows the brokers of a cluster and checks its health. Other verbs are in
 * `cluster/`.
 */
import type { Command } from 'commander'
import { pause } from '../../base/clock.ts'
import { formatAddress } from '../../base/network.ts'
import { NodeClock } from '../../base/node/node-clock.ts'
import { readBrokerVersion } from '../../client/cluster-members.ts'
import { readQuorum } from '../../client/cluster-nodes.ts'
import { ConnectionError } from '../../client/connection-error.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { ID_CONFLICT_REMEDY, idConflictText } from '../../cluster/membership/cluster-id-conflicts.ts'
import { REMOVED_BROKERS } from '../../cluster/metadata/metadata-image.ts'
import { readBrokerList } from '../balance/brokers.ts'
import { type ClusterHealthReport, type LaggingReplica, probeNodes, readHealth } from '../cluster-health.ts'
import {
  type ClusterFlags,
  type ClusterRun,
  clientProvider,
  clusterAction,
  withClient,
  withClusterFlags,
} from '../connect/cluster-flags.ts'
import type { FailureTolerance } from '../failure-tolerance.ts'
import { parseCount } from '../numbers.ts'
import { printResult } from '../output/results.ts'
import { bytesText, namesText, pairLines, type TableCell, tableLines } from '../output/table.ts'
import { printWarnings } from '../replica-warnings.ts'
import type { CommandRun, Terminal } from '../terminal.ts'
import { registerBalance } from './cluster/balance.ts'
import { registerElect } from './cluster/elect.ts'
import { registerLogDirs } from './cluster/log-dirs.ts'
import { registerMembers } from './cluster/members.ts'
import { registerQuorum } from './cluster/quorum.ts'
import { registerReassign } from './cluster/reassign.ts'
import { registerRecover } from './cluster/recover.ts'
import { registerRemoval } from './cluster/remove.ts'
import { registerUpgrade } from './cluster/upgrade.ts'

interface HealthOptions extends ClusterFlags {
  exitWhenHealthy?: boolean
}

const TRY_AGAIN_MS = 200

const examples = `
Examples:
  loggerhead cluster info
  loggerhead cluster health                     exit code 1 if there is a problem
  loggerhead cluster health -e --timeout 30     wait until the cluster is healthy`

export function register(program: Command, terminal: Terminal): void {
  const cluster = program
    .command('cluster')
    .description('inspect brokers, check cluster health, move partitions and remove brokers')
    .addHelpText('after', examples)
  clusterAction(
    terminal,
    cluster
      .command('info')
      .alias('metadata')
      .description(
        'show the brokers, their versions and leader counts, the controller and the number of topics',
      ),
    showCluster,
  )
  withClusterFlags(
    cluster
      .command('health')
      .description('report unreachable brokers, broken links, and leaderless or under-replicated partitions')
      .option('-e, --exit-when-healthy', 'wait until the cluster is healthy'),
  ).action((options: HealthOptions) => showHealth({ terminal, options }))
  registerMembers(cluster, terminal)
  registerQuorum(cluster, terminal)
  registerBalance(cluster, terminal)
  registerReassign(cluster, terminal)
  registerElect(cluster, terminal)
  registerLogDirs(cluster, terminal)
  registerRemoval(cluster, terminal)
  registerRecover(cluster, terminal)
  registerUpgrade(cluster, terminal)
}

async function showCluster(run: ClusterRun): Promise<void> {
  const { client } = run
  const topics = await client.refresh(null)
  const [nodes, quorum] = await Promise.all([probeNodes(client, topics), readQuorum(client)])
  const { clusterId, controllerId } = client.view
  const controller = quorum?.leader ?? controllerId
  const partitions = topics.flatMap(topic => topic.partitions)
  const versions = await Promise.all(
    nodes.map(node => (node.isReached ? versionOf(client, node.nodeId) : null)),
  )
  const distinct = [...new Set(versions.filter(version => version !== null))]
  const brokers = nodes.map(({ nodeId: id, host, port, rack, isReached: reachable, misses }, index) => {
    const leads = partitions.filter(({ leader }) => leader === id).length
    const replicas = partitions.filter(one => one.replicas.includes(id)).length
    const inSync = partitions.filter(one => one.inSync.includes(id)).length
    return {
      id,
      host,
      port,
      rack,
      version: versions[index] ?? null,
      reachable,
      misses,
      leads,
      replicas,
      inSync,
    }
  })
  const asked = nodes.find(({ isReached }) => isReached)
  const listed = asked ? await readBrokerList(client, REMOVED_BROKERS, asked.nodeId) : []
  const removed = listed.filter(id => !nodes.some(({ nodeId }) => nodeId === id))
  const value = {
    clusterId,
    controller,
    brokers,
    removed,
    topics: topics.length,
    partitions: partitions.length,
  }
  await printResult(run, value, () => [
    ...pairLines([
      ['CLUSTER', clusterId],
      ['CONTROLLER', controller < 0 ? { alert: 'none' } : controller],
      ['TOPICS', topics.length],
      ['PARTITIONS', partitions.length],
      ...(distinct.length > 1 ? [['MIXED VERSIONS', { alert: distinct.join(', ') }] as const] : []),
      ...(removed.length > 0 ? [['REMOVED', namesText(removed)] as const] : []),
    ]),
    '',
    ...tableLines(
      ['BROKER', 'ADDRESS', 'RACK', 'VERSION', 'STATE', 'LEADS', 'REPLICAS', 'IN SYNC'],
      brokers.map(({ id, host, port, rack, version, reachable, misses, leads, replicas, inSync }) => [
        id,
        host === null || port === null ? null : formatAddress({ host, port }),
        rack,
        version,
        stateOf(reachable, misses),
        leads,
        replicas,
        inSync < replicas ? { alert: String(inSync) } : inSync,
      ]),
    ),
  ])
}

/** Returns null for Apache Kafka, and for a broker that has just stopped, as in a rolling upgrade. */
async function versionOf(client: KafkaClient, nodeId: number): Promise<string | null> {
  try {
    return await readBrokerVersion(await client.toBroker(nodeId))
  } catch (error) {
    if (error instanceof ConnectionError) return null
    throw error
  }
}

function stateOf(isReached: boolean, misses: readonly number[]): TableCell {
  if (!isReached) return { alert: 'unreachable' }
  return misses.length === 0 ? 'up' : { alert: `cannot reach ${misses.join(', ')}` }
}

const FULL_DISK =
  'A broker with a full disk hands over its partitions if a majority of their replicas have free space, ' +
  'and rejects writes otherwise. Enlarge the disk, or delete records or topics. Never delete files in a ' +
  'data directory.'

async function showHealth(run: CommandRun<HealthOptions>): Promise<void> {
  const { terminal, options } = run
  const health = options.exitWhenHealthy ? await waitForHealth(run) : await withClient(run, readHealth)
  const { healthy, controller } = health
  await printResult(run, health, () =>
    pairLines([
      ['HEALTHY', healthy || { alert: 'false' }],
      ['CONTROLLER', controller < 0 ? { alert: 'none' } : controller],
      ['BROKERS', namesText(health.brokers)],
      ['SURVIVES', health.survives && survivalText(health.survives)],
      ['UNREACHABLE', problems(health.unreachable)],
      ['BROKEN LINKS', problems(health.brokenLinks.map(({ from, to }) => `${from} to ${to}`))],
      ['WITHOUT LEADER', problems(health.leaderless)],
      ['UNDER-REPLICATED', problems(health.underReplicated)],
      ['BELOW MIN.INSYNC.REPLICAS', problems(health.underMinInSync)],
      ['LAGGING', problems(health.lagging.map(laggingText))],
      ['DAMAGED', problems(health.damaged.map(({ partition, broker }) => `${partition} on ${broker}`))],
      ['FULL DISKS', problems(health.fullDisks.map(({ directory, broker }) => `${directory} on ${broker}`))],
      ['CLUSTER ID CONFLICT', problems(health.twins.map(idConflictText))],
    ]),
  )
  printWarnings(terminal, health.warnings)
  if (health.fullDisks.length > 0 && !options.json) terminal.note(FULL_DISK)
  if (health.twins.length > 0 && !options.json) terminal.note(ID_CONFLICT_REMEDY)
  for (const line of options.json ? [] : remediesOf(health)) terminal.note(line)
  if (!healthy) terminal.exit(1)
}

function remediesOf({
  controller,
  withoutMajority,
  withoutVoters,
  unreachable,
}: ClusterHealthReport): string[] {
  if (controller < 0)
    return [
      'There is no controller. To elect one, a majority of the brokers must be running and able to reach ' +
        'each other.',
      'Start the stopped brokers. If they are permanently lost, see "Recover from a lost majority" in ' +
        'docs/guides/disaster-recovery.md',
    ]
  if (withoutMajority.length === 0) return []
  // A replica that does not vote may still have some records. Only a recovery finds that out.
  const empty =
    `There may be no replica left of ${namesText(withoutVoters)}. If that command finds none, add --empty ` +
    'to reinitialize without records.'
  const recover = 'recover from the best remaining replica: loggerhead cluster recover'
  return [
    `Too few replicas can vote for ${namesText(withoutMajority)}. No data is deleted in the meantime.`,
    unreachable.length > 0
      ? `Start the unreachable brokers. If they are permanently lost, ${recover}`
      : `All brokers are running, but some have lost their replicas. To ${recover}`,
    ...(withoutVoters.length > 0 ? [empty] : []),
  ]
}

function survivalText({ failures, ofMetadata, limitedBy }: FailureTolerance): string {
  const count = failures === 1 ? '1 failure' : `${failures} failures`
  if (limitedBy.length === 0) return count
  return `${count} (limited by ${namesText(limitedBy)}; the metadata survives ${ofMetadata})`
}

function laggingText({ broker, partition, missingBytes, lateMs }: LaggingReplica): string {
  const amount =
    lateMs !== null
      ? ` (${Math.round(lateMs / 1_000)} s)`
      : missingBytes !== null
        ? ` (${bytesText(missingBytes)} behind)`
        : ''
  return `${partition} on ${broker}${amount}`
}

function problems(names: readonly (string | number)[]): TableCell {
  return names.length === 0 ? null : { alert: namesText(names) }
}

/** Repeats the check until the cluster is healthy or the timeout is over, and returns the last result. */
async function waitForHealth({ terminal, options }: CommandRun<HealthOptions>): Promise<ClusterHealthReport> {
  const lendClient = await clientProvider(options, terminal)
  const clock = new NodeClock({ keepsAlive: true })
  const deadline = clock.mono() + parseCount(options.timeout ?? '10', '--timeout') * 1000
  for (;;) {
    const outcome = await lendClient(readHealth).catch((error: unknown) => {
      if (error instanceof ConnectionError) return error
      throw error
    })
    const isWell = !(outcome instanceof ConnectionError) && outcome.healthy
    if (!isWell && clock.mono() < deadline) {
      await pause(clock, TRY_AGAIN_MS)
      continue
    }
    if (outcome instanceof ConnectionError) throw outcome
    return outcome
  }
}
