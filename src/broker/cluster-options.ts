/**
 * Derives from the settings how this broker registers itself, and how it reaches the others of its cluster.
 */

import type { BufferPool } from '../base/buffer-pool.ts'
import type { Clock } from '../base/clock.ts'
import type { HostProcess } from '../base/host-process.ts'
import type { Logger } from '../base/logger.ts'
import type { Network } from '../base/network.ts'
import type { RetentionClock } from '../base/retention-clock.ts'
import type { Certificates } from '../certificates/certificates.ts'
import type { BalanceSettings } from '../cluster/balance/goal.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { MetadataImage } from '../cluster/metadata/metadata-image.ts'
import { NodeRole } from '../cluster/metadata/metadata-records.ts'
import type { OpenClusterOptions } from '../cluster/open-cluster-options.ts'
import { IGNORE_LOST, Readiness } from '../cluster/readiness.ts'
import { registeredSettingsOf } from '../settings/agreement.ts'
import { isDefaultChosen, requireDefaultFactor } from '../settings/default-replication.ts'
import type { EffectiveSettings } from '../settings/effective-settings.ts'
import type { Config } from '../settings/load.ts'
import { announcedAddress } from '../settings/quorum.ts'
import { superUsersOf } from '../settings/security/super-users.ts'
import { objectStoreLocationOf } from '../settings/tiering/object-store-checks.ts'

/**
 * The addresses of services that a broker registers. Their names are in lower case, unlike those for Kafka.
 */
export type ServiceListeners = OpenClusterOptions['registration']['listeners']

interface QuorumParts {
  readonly config: Config
  readonly network: Network
  readonly peerNetwork?: Network
  readonly certificates: Certificates
}

interface RegistrationParts {
  readonly config: Config
  readonly serviceListeners: ServiceListeners
  readonly host: HostProcess
}

/** Returns how this broker reaches the others of its cluster, or undefined if it is alone. */
export function quorumOf(
  start: QuorumParts,
  pool: BufferPool,
  time: RetentionClock,
): OpenClusterOptions['quorum'] {
  const { config, network } = start
  if (!config.quorum) return undefined
  return {
    ...config.quorum,
    tls: start.certificates.ofBrokers,
    network: start.peerNetwork ?? network,
    pool,
    onClock: (nodeId, wallMs) => wallMs >= 0 && time.hear(nodeId, wallMs),
    timeoutMs: config.value('controller.quorum.election.timeout.ms'),
    lagMs: () => config.value('replica.lag.time.max.ms'),
  }
}

/** Returns the defaults and limits with which this broker decides while it is the controller. */
export function controllerOf(config: Config): OpenClusterOptions['controller'] {
  // Without ACLs, any user can delete the topics of others, so shares would protect nobody.
  const hasAcls = config.value('authorizer.class.name') !== ''
  return {
    nodeId: config.nodeId,
    defaultPartitions: config.value('num.partitions'),
    defaultReplicationFactor: metadata => requireDefaultFactor(config, metadata),
    isDefaultChosen: metadata => isDefaultChosen(config, metadata),
    topicsMax: config.value('loggerhead.topics.max'),
    partitionsMax: config.value('loggerhead.partitions.max'),
    hasShare: user => hasAcls && user !== undefined && !superUsersOf(config).has(`User:${user}`),
  }
}

/** Returns the present settings of the balancer. */
export function balanceOf(settings: EffectiveSettings, metadata: MetadataImage): BalanceSettings {
  const mode = settings.value('loggerhead.balance.mode') ?? (metadata.predatesBalancer ? 'leaders' : 'all')
  const delayMs = settings.value('loggerhead.balance.delay.ms')
  const returns = mode !== 'off' && settings.value('auto.leader.rebalance.enable')
  return {
    mode,
    delayMs,
    rebuildMs: settings.value('loggerhead.balance.rebuild.delay.ms'),
    bytesPerSecond: settings.value('loggerhead.balance.bytes.per.second'),
    returnMs: returns
      ? Math.min(delayMs, settings.value('leader.imbalance.check.interval.seconds') * 1_000)
      : null,
  }
}

/** Begins to watch when this broker has caught up with the others. */
export function readinessOf(
  { config, clock, logger }: { config: Config; clock: Clock; logger: Logger },
  { cluster, settings }: { cluster: Cluster; settings: EffectiveSettings },
): Readiness {
  const timeoutMs = config.value('controller.quorum.election.timeout.ms')
  return new Readiness({ cluster, clock, logger, timeoutMs, ignoresLost: () => settings.value(IGNORE_LOST) })
}

/**
 * Returns what other brokers need to know about this one. `ports` has the ports for clients of Kafka, if they
 * are known already. For a broker without others, an empty host means any address of the machine.
 */
export function registrationOf(
  { config, serviceListeners, host: { machineName } }: RegistrationParts,
  ports: readonly number[] = [],
): OpenClusterOptions['registration'] {
  const listeners = config.listeners.map((listener, index) => {
    const { host, port } = listener
    const address = announcedAddress(listener, config, { host, port: ports[index] ?? port })
    return { name: listener.name, ...address, securityProtocol: listener.protocol }
  })
  return {
    listeners: [...listeners, ...serviceListeners],
    rack: config.value('broker.rack'),
    host: config.value('loggerhead.node.host') || machineName,
    isSeparate: !config.value('loggerhead.node.host'),
    roles: rolesOf(config),
    name: config.value('loggerhead.node.name') ?? '',
    settings: registeredSettingsOf(config),
    store: objectStoreLocationOf(config),
  }
}

/** A node without others is its own controller, whatever its settings say. */
export function rolesOf(config: Config): number {
  const roles = config.value('process.roles')
  const isController = roles.includes('controller') || !config.quorum
  return (roles.includes('broker') ? NodeRole.BROKER : 0) + (isController ? NodeRole.CONTROLLER : 0)
}
