/**
 * The settings that `loggerhead start --workers` chooses for its brokers.
 *
 * The user's settings describe the first worker. The others have the next ids and ports, and all have one
 * `loggerhead.node.host`. If the settings name a cluster, the workers are brokers of it.
 * Otherwise, the workers form a cluster of their own on the loopback
 * address.
 */
import { type Address, formatAddress } from '../../base/network.ts'
import type { ListenerConfig } from '../../settings/listeners.ts'
import type { Config } from '../../settings/load.ts'
import { allListenersOf, isWildcard, registeredAddress } from '../../settings/quorum.ts'
import { UsageError } from '../failure.ts'
import type { LocalClusterIdentity } from './cluster-folder.ts'
import { type NodeSettings, nodeFolders, nodeServicePortsOf } from './node-settings.ts'

const WORKERS_MAX = 64
const PORT_MAX = 65_535
const CONTROLLER = 'CONTROLLER'

/** The things that all workers of a machine share. */
export interface Workers {
  /** The settings of the user. */
  readonly config: Config
  readonly machineName: string
  /** The ports on which the workers reach each other. They count only if `config` names no cluster. */
  readonly controllerPorts: readonly number[]
}

export function parseWorkers(text: string): number {
  if (/^[1-9]\d?$/.test(text) && Number(text) <= WORKERS_MAX) return Number(text)
  throw new UsageError(
    `--workers ${text}: must be a whole number from 1 to ${WORKERS_MAX}, such as half the number of cores`,
  )
}

/** Throws `UsageError` unless each listener has a port for every worker. */
export function requireRoomForPorts(config: Config, count: number): void {
  if (config.listeners.length === 0)
    throw new UsageError('--workers requires a broker: add broker to process.roles, or omit the option')
  const bound = allListenersOf(config).filter(({ port }) => port > 0)
  const sorted = bound.toSorted((a, b) => a.port - b.port)
  for (const [at, { name, port }] of sorted.entries()) {
    const next = sorted.slice(at + 1).find(other => other.port > port)
    if (port + count <= (next?.port ?? PORT_MAX + 1)) continue
    const remedy = next
      ? `${next.name} uses ${next.port}: choose ports in listeners that are at least ${count} apart`
      : 'those ports do not exist: choose a lower one'
    throw new UsageError(
      `--workers ${count}: the listener ${name} needs the ports ${port} to ${port + count - 1}, but ${remedy}`,
    )
  }
}

/** Returns the ports that the workers bind for a listener. */
export function portsOf({ port }: Pick<Address, 'port'>, count: number): number[] {
  return port === 0 ? [] : Array.from({ length: count }, (_, index) => port + index)
}

/** Returns the settings that make a worker a broker of the cluster. The first worker has the number 1. */
export function workerSettings(
  number: number,
  { config, machineName, controllerPorts }: Workers,
): NodeSettings {
  const { quorum, nodeId: firstId } = config
  const textOf = (name: string, { host, port }: Address) =>
    `${name}://${formatAddress({ host, port: port === 0 ? 0 : port + number - 1 })}`
  const announced = (listener: ListenerConfig): Address => {
    if (quorum) return registeredAddress(listener, quorum, firstId, listener.port)
    const host = listener.advertised?.host || (isWildcard(listener.host) ? machineName : listener.host)
    return { host, port: listener.advertised?.port || listener.port }
  }
  const listeners = allListenersOf(config).map(one => textOf(one.name, one))
  const advertised = config.listeners.map(one => textOf(one.name, announced(one)))
  if (quorum?.listener.advertised) advertised.push(textOf(quorum.listener.name, quorum.listener.advertised))
  if (!quorum) listeners.push(`${CONTROLLER}://127.0.0.1:${controllerPorts[number - 1]}`)
  return {
    'node.id': firstId + number - 1,
    'broker.id': firstId + number - 1,
    listeners: listeners.join(),
    'advertised.listeners': advertised.join(),
    // Commands read the host as a setting, so it is set even if it is the default.
    'loggerhead.node.host': config.value('loggerhead.node.host') || machineName,
    ...(!quorum && ownClusterSettings(config, controllerPorts)),
  }
}

function ownClusterSettings({ listeners, nodeId }: Config, controllerPorts: readonly number[]): NodeSettings {
  const protocols = listeners.map(({ name, protocol }) => `${name}:${protocol}`)
  return {
    'process.roles': 'broker,controller',
    'listener.security.protocol.map': [...protocols, `${CONTROLLER}:PLAINTEXT`].join(),
    'controller.listener.names': CONTROLLER,
    'controller.quorum.voters': controllerPorts.map((port, at) => `${nodeId + at}@127.0.0.1:${port}`).join(),
    'controller.quorum.bootstrap.servers': '',
  }
}

/** Returns the other settings of a worker. `config` has those of the user. */
export function dependentWorkerSettings(
  number: number,
  config: Config,
  { clusterId }: LocalClusterIdentity,
): NodeSettings {
  // Several copies on one host would cost disk and time, and fail together.
  const alone = {
    'loggerhead.cluster.id': clusterId,
    'default.replication.factor': 1,
    'offsets.topic.replication.factor': 1,
    'transaction.state.log.replication.factor': 1,
  }
  const defaults = Object.entries(config.quorum ? {} : alone).filter(([name]) => !config.isGiven(name))
  return {
    'log.dirs': nodeFolders(number, config).join(),
    ...nodeServicePortsOf(number, config),
    ...Object.fromEntries(defaults),
  }
}
