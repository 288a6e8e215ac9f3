/**
 * Checks whether a broker is ready to serve clients.
 *
 * A node of a cluster is ready when it knows a controller, has replayed its own registration, and has caught
 * up since its start (`cluster/readiness`). Partitions that lose their leader are reported, but they do not
 * make the node unready: it may well serve the others, and no other node could serve these either.
 */

import type { RetentionClock } from '../../base/retention-clock.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { findLosses } from '../../cluster/partitions/loss-record.ts'
import type { Readiness } from '../../cluster/readiness.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { Server } from '../connections/server.ts'
import type { SettingsAgreement } from '../settings/agreement.ts'
import type { Sharing } from '../sharing/open-sharing.ts'

/**
 * A condition that must be met before the broker is ready. If it is not met, `reason` says why. A condition
 * that is met may have a reason too, if something is wrong that another broker cannot do better.
 */
export interface HealthCheck {
  readonly name: string
  readonly ok: boolean
  readonly reason?: string
}

/** The state of a cluster, as far as one of its nodes knows it. */
export interface ClusterHealth {
  readonly hasController: boolean
  readonly isRegistered: boolean
  /** The reason why the node still waits after its start. Undefined once it has caught up. */
  readonly waitsFor: string | undefined
  readonly leaderless: number
  readonly partitions: number
}

const NAMES_MAX = 10

interface BrokerParts {
  server: Pick<Server, 'isListening'>
  directories: readonly Pick<LogDirectory, 'root' | 'isOffline'>[]
  groups: { readonly runtime: { readonly isLoading: boolean } }
}

interface ClusterParts {
  cluster: Cluster
  readiness: Pick<Readiness, 'reason'>
  agreement: SettingsAgreement
  time: RetentionClock
}

export interface HealthParts extends BrokerParts {
  /** Undefined if the broker runs alone. */
  clusterHealth: ClusterHealth | undefined
}

export function healthOf(
  parts: BrokerParts & ClusterParts & { directories: readonly LogDirectory[]; sharing: Sharing },
): readonly HealthCheck[] {
  return [
    ...checksOf({ ...parts, clusterHealth: clusterHealthOf(parts) }),
    ...damageChecks(parts.directories),
    ...journalChecks(parts.directories),
    ...warning('records', findLosses(parts.cluster.partitions)),
    ...warning('cluster id', parts.cluster.quorum?.twins.problem),
    ...warning('settings', parts.agreement.problem),
    ...warning('data folder', parts.cluster.folderDoubt),
    ...warning('clock', parts.time.problem),
    ...warning('queues', parts.sharing.queues.recentLoss),
  ]
}

/** Reports a problem with which the broker stays ready, so that a rollout can go on and fix it. */
function warning(name: string, reason: string | undefined): HealthCheck[] {
  return reason === undefined ? [] : [{ name, ok: true, reason }]
}

function journalChecks(directories: readonly LogDirectory[]): HealthCheck[] {
  return warning('journal', directories.find(({ problem }) => problem)?.problem)
}

/** Damaged segments do not make a broker unready. It serves all other records. */
function damageChecks(directories: readonly LogDirectory[]): HealthCheck[] {
  const names = directories.flatMap(({ logs }) =>
    [...logs].flatMap(log => (log.damagedSegments.isEmpty ? [] : log.folder)),
  )
  if (names.length === 0) return []
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : ''
  const reason = `damaged and not repaired yet: ${names.slice(0, NAMES_MAX).join(', ')}${more}`
  return [{ name: 'segments', ok: true, reason }]
}

export function checksOf({
  server,
  directories,
  groups,
  clusterHealth,
}: HealthParts): readonly HealthCheck[] {
  const offline = directories.filter(({ isOffline }) => isOffline).map(({ root }) => root)
  return [
    check('listeners', server.isListening, 'no connections are accepted'),
    check('log directories', offline.length === 0, `offline: ${offline.join(', ')}`),
    check('group coordinator', !groups.runtime.isLoading, 'groups are being loaded'),
    ...(clusterHealth ? clusterChecks(clusterHealth) : []),
  ]
}

/** Returns undefined if the broker runs alone. */
function clusterHealthOf({ cluster, readiness }: ClusterParts): ClusterHealth | undefined {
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
}: ClusterHealth): HealthCheck[] {
  const name = 'partition leaders'
  return [
    check('controller', hasController, 'none is known: a majority of the nodes must reach each other'),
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
