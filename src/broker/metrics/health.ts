/**
 * Checks whether a broker is ready to serve clients, and collects its warnings. `/health/ready`,
 * `loggerhead cluster health` and the console all show this list. It reads only memory.
 *
 * A node of a cluster is ready when it knows a controller, has replayed its own registration, and has caught
 * up since its start (`cluster/readiness`). Partitions that lose their leader are reported, but they do not
 * make the node unready: it may well serve the others, and no other node could serve these either.
 */

import type { Disk } from '../../base/disk.ts'
import type { HealthCheck } from '../../base/health-check.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { HEALTHY_DISK, isWorse } from '../../cluster/leadership/disk-state.ts'
import { findLosses } from '../../cluster/partitions/loss-record.ts'
import type { Readiness } from '../../cluster/readiness.ts'
import { REPLICATION_CHECK } from '../../protocol/messages/describe-health.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import type { SocketServer } from '../connections/socket-server.ts'
import type { BrokerContext } from '../dispatch/broker-context.ts'
import type { RecentLosses } from './recent-losses.ts'

/** The state of a cluster, as far as one of its nodes knows it. */
export interface KnownClusterHealth {
  readonly hasController: boolean
  readonly isRegistered: boolean
  /** The reason why the node still waits after its start. Undefined once it has caught up. */
  readonly waitsFor: string | undefined
  readonly leaderless: number
  readonly partitions: number
}

const NAMES_MAX = 10
/** The text may have come from the store. */
const REASON_LENGTH_MAX = 2_000

export interface HealthParts {
  /** Undefined on a node that is only a controller, which has no listener for clients. */
  server: Pick<SocketServer, 'isListening'> | undefined
  directories: readonly Pick<LogDirectory, 'root' | 'isOffline'>[]
  groups: { readonly runtime: { readonly isLoading: boolean } }
  /** Undefined if the broker runs alone. */
  clusterHealth: KnownClusterHealth | undefined
}

interface HealthSources extends Pick<HealthParts, 'server'> {
  context: BrokerContext
  readiness: Pick<Readiness, 'reason'>
  disk: Disk
  losses: RecentLosses
  overtaken: { readonly problem: string | undefined }
  installation: { readonly problem: string | undefined }
}

export function healthOf(parts: HealthSources): readonly HealthCheck[] {
  const { directories, groups, cluster } = parts.context
  const clusterHealth = clusterHealthOf(cluster, parts)
  return [
    ...healthChecksOf({ server: parts.server, directories, groups, clusterHealth }),
    ...warningsOf(parts).flatMap(([name, reason]) => (reason ? { name, ok: true, reason } : [])),
  ]
}

/** Returns the checks that have a reason, short enough for Kafka's protocol. */
export function reasonsOf(checks: readonly HealthCheck[]): Record<'name' | 'reason', string>[] {
  return checks.flatMap(({ name, reason }) =>
    reason ? { name, reason: reason.slice(0, REASON_LENGTH_MAX) } : [],
  )
}

/** Lists the problems with which the broker stays ready, so that a rollout can go on and fix them. */
function warningsOf(parts: HealthSources): [name: string, reason: string | undefined][] {
  const { cluster, directories, space, agreement, time, store, jobExpiry } = parts.context
  const damaged = namesOfLogs(directories, log => !log.damagedSegments.isEmpty)
  return [
    ['segments', damaged && `corrupt and not repaired yet: ${damaged}`],
    ['journal', directories.find(({ problem }) => problem)?.problem],
    ['records', findLosses(cluster.partitions)],
    ['cluster id', cluster.quorum?.twins.problem],
    [REPLICATION_CHECK, cluster.assignments.balancer?.problem],
    ['settings', agreement.problem],
    ['data folder', cluster.folderDoubt],
    ['clock', time.problem],
    ['disk space', directories.flatMap(({ root }) => space.refusalOf(root) ?? []).join('; ')],
    ['damaged copies', findDamagedCopies(parts.context)],
    ['disk speed', directories.flatMap(directory => findSlowness(directory) ?? []).join('; ')],
    ['syncs', findUnsynced(parts)],
    ['regions', store.problem],
    ['groups', parts.overtaken.problem],
    ['queue retention', jobExpiry.problem],
    ['installation', parts.installation.problem],
    ...parts.losses.warnings,
  ]
}

/** The broker keeps such a copy, because the other replicas may have damage that no read has found yet. */
function findDamagedCopies({ directories, space }: BrokerContext): string | undefined {
  const paths = directories.flatMap(({ root, brokenPaths }) =>
    space.find(root)?.isAlerting || space.refusalOf(root) ? brokenPaths : [],
  )
  if (paths.length === 0) return undefined
  return `corrupt copies take up space that their new replicas may need. Add disk space, or move partitions to other brokers. A copy may contain records that are corrupt elsewhere, so move it to another disk rather than deleting it: ${paths.slice(0, NAMES_MAX).join(', ')}`
}

function findSlowness({ root, journal: { syncMs } }: LogDirectory): string | undefined {
  const isSlow = isWorse({ isFull: false, syncMs }, HEALTHY_DISK)
  return isSlow ? `${root} takes about ${Math.round(syncMs)} ms per write` : undefined
}

function findUnsynced({ disk, context }: HealthSources): string | undefined {
  if (disk.durability === 'none') return undefined
  const logs =
    disk.durability === 'unsynced'
      ? 'all partitions'
      : namesOfLogs(context.directories, log => log.settings.syncEveryRecords > 1)
  return (
    logs &&
    `acknowledged records of ${logs} can be lost on power loss, because of development mode or ` +
      'flush.messages'
  )
}

/** Names the first logs that pass a test. Returns an empty text if none does. */
function namesOfLogs(directories: readonly LogDirectory[], isMeant: (log: PartitionLog) => boolean): string {
  const names: string[] = []
  let count = 0
  for (const { logs } of directories)
    for (const log of logs) if (isMeant(log) && count++ < NAMES_MAX) names.push(log.folder)
  return names.join(', ') + (count > NAMES_MAX ? ` and ${count - NAMES_MAX} more` : '')
}

export function healthChecksOf({
  server,
  directories,
  groups,
  clusterHealth,
}: HealthParts): readonly HealthCheck[] {
  const offline = directories.filter(({ isOffline }) => isOffline).map(({ root }) => root)
  return [
    check('listeners', server?.isListening ?? true, 'not accepting connections'),
    check('log directories', offline.length === 0, `offline: ${offline.join(', ')}`),
    check('group coordinator', !groups.runtime.isLoading, 'groups are being loaded'),
    ...(clusterHealth ? clusterChecks(clusterHealth) : []),
  ]
}

/** Returns undefined if the broker runs alone. */
function clusterHealthOf(cluster: Cluster, { readiness }: HealthSources): KnownClusterHealth | undefined {
  const { leaderCounts, metadata, isRegistered, controllerId } = cluster
  if (!leaderCounts) return undefined
  const { leaderless } = leaderCounts
  return {
    hasController: controllerId >= 0,
    isRegistered,
    waitsFor: cluster.quorum?.events.removal ?? readiness.reason,
    leaderless,
    partitions: metadata.partitionCount,
  }
}

function clusterChecks({
  hasController,
  isRegistered,
  waitsFor,
  leaderless,
  partitions,
}: KnownClusterHealth): HealthCheck[] {
  const name = 'partition leaders'
  return [
    check(
      'controller',
      hasController,
      'no controller is known: a majority of the nodes must be able to reach each other',
    ),
    check('registration', isRegistered, 'this node is not registered in the cluster yet'),
    check('replicas', waitsFor === undefined, waitsFor ?? ''),
    leaderless === 0
      ? { name, ok: true }
      : { name, ok: true, reason: `${leaderless} of ${partitions} partitions have no leader` },
  ]
}

function check(name: string, ok: boolean, reason: string): HealthCheck {
  return ok ? { name, ok } : { name, ok, reason }
}
