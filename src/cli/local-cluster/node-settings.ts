/**
 * The settings that `loggerhead start --nodes` chooses for the nodes, so that they form a cluster on one
 * machine without getting in each other's way.
 */
import { formatAddress } from '../../base/network.ts'
import { allPorts } from '../../services/catalogue.ts'
import { formatEndpoint, parseEndpoint } from '../../services/endpoints.ts'
import { localPortOf } from '../../services/port.ts'
import type { Config } from '../../settings/load.ts'
import { type ConfigOptions, switchesOf } from '../config-options.ts'
import { UsageError } from '../failure.ts'
import type { LocalClusterIdentity } from './cluster-folder.ts'

/** The listener for clients and the controller listener have ports that differ by this number. */
const CONTROLLER_OFFSET = 10_000
const NODES_MAX = 9
const DEFAULT_PORT = 9092

/** The settings of a node, by name. */
export type NodeSettings = Readonly<Record<string, string | number>>

/** The addresses of the nodes. */
export interface ClusterPorts {
  /** The port for clients of each node. Port 0 means any free port. */
  readonly clients: readonly number[]
  /** The port of each node for the other nodes. */
  readonly controllers: readonly number[]
}

/** Parses the number of nodes. */
export function parseNodes(text: string): number {
  if (/^\d$/.test(text) && Number(text) >= 2) return Number(text)
  throw new UsageError(`--nodes ${text}: must be a whole number from 2 to ${NODES_MAX}, such as 3`)
}

/** Chooses the ports. `freePorts` returns ports that no other program uses. */
export async function choosePorts(
  nodes: number,
  port: string | undefined,
  freePorts: (count: number) => Promise<readonly number[]>,
): Promise<ClusterPorts> {
  const first = Number(port ?? DEFAULT_PORT)
  const last = first + nodes - 1
  if (!/^\d{1,5}$/.test(port ?? '0') || last > 65_535) {
    throw new UsageError(
      `--port ${port}: must be a whole number from 0 to ${65_536 - nodes}, because each node needs its own port`,
    )
  }
  const indexes = Array.from({ length: nodes }, (_, index) => index)
  if (first === 0) return { clients: indexes.map(() => 0), controllers: await freePorts(nodes) }
  const offset = last + CONTROLLER_OFFSET > 65_535 ? -CONTROLLER_OFFSET : CONTROLLER_OFFSET
  return {
    clients: indexes.map(index => first + index),
    controllers: indexes.map(index => first + index + offset),
  }
}

/** Returns the settings that make a node part of the cluster. They override those of the user. */
export function clusterSettings(nodeId: number, ports: ClusterPorts, host = 'localhost'): NodeSettings {
  const client = ports.clients[nodeId - 1]!
  const controller = ports.controllers[nodeId - 1]!
  const isEveryAddress = host === '' || host === '0.0.0.0' || host === '::'
  return {
    'node.id': nodeId,
    // A file for an older version of Kafka may contain the older name.
    'broker.id': nodeId,
    'process.roles': 'broker,controller',
    listeners: `PLAINTEXT://${formatAddress({ host, port: client })},CONTROLLER://127.0.0.1:${controller}`,
    'advertised.listeners': `PLAINTEXT://${formatAddress({ host: isEveryAddress ? 'localhost' : host, port: client })}`,
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name': 'PLAINTEXT',
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': ports.controllers
      .map((port, index) => `${index + 1}@127.0.0.1:${port}`)
      .join(','),
  }
}

/**
 * Returns the settings whose values depend on those of the user. `config` has the settings of the user and
 * those of the cluster.
 */
export function dependentSettings(
  nodeId: number,
  config: Config,
  { nodes, clusterId }: LocalClusterIdentity,
): NodeSettings {
  const replicas = Math.min(3, nodes)
  const defaults = {
    'loggerhead.cluster.id': clusterId,
    // The nodes act as separate machines.
    'loggerhead.node.host': `node-${nodeId}`,
    'default.replication.factor': replicas,
    // All producers with acks=all then wait for a majority of the replicas.
    'min.insync.replicas': Math.floor(replicas / 2) + 1,
  }
  return {
    'log.dirs': nodeFolders(nodeId, config).join(','),
    'loggerhead.http.port': httpPortOf(nodeId, config),
    ...nodeServicePortsOf(nodeId, config),
    ...Object.fromEntries(Object.entries(defaults).filter(([name]) => !config.isGiven(name))),
  }
}

/** Returns the port for health and metrics of a node. They count up, like the ports for clients. */
export function httpPortOf(nodeId: number, config: Config): number {
  const first = config.value('loggerhead.http.port')
  return first > 0 ? first + nodeId - 1 : first
}

/** Returns where a node serves each service, and where clients find it. The ports count up, too. */
export function nodeServicePortsOf(nodeId: number, config: Config) {
  const entries = allPorts().flatMap(description => {
    const countUp = (text: string) => {
      const first = parseEndpoint(text)
      return formatEndpoint({ ...first, port: localPortOf(first.port, nodeId, description) })
    }
    const names = [description.setting, description.advertisedSetting ?? []].flat()
    return names.map(
      name => [name, (config.anyValue(name) as readonly string[]).map(countUp).join()] as const,
    )
  })
  return Object.fromEntries(entries)
}

export function nodeFolders(nodeId: number, { logDirs }: Config): string[] {
  return logDirs.map(folder => `${folder}/${nodeId}`)
}

/**
 * Returns the options of `loggerhead start` for one node. `config` has the settings of the user and those of
 * the cluster. A node can do without a port that only this file has chosen, because another program may take
 * it before the node does.
 */
export function nodeArguments(options: ConfigOptions, config: Config, settings: NodeSettings): string[] {
  const { config: files, set, dev, logLevel } = options
  return [
    ...files.flatMap(path => ['--config', path]),
    ...(dev ? ['--dev'] : []),
    ...(logLevel === undefined ? [] : ['--log-level', logLevel]),
    ...[...switchesOf(options), ...set].flatMap(({ name, text }) => ['--set', `${name}=${text}`]),
    ...Object.entries(settings).flatMap(([name, value]) => [
      config.isChosen(name) ? '--set' : '--default',
      `${name}=${value}`,
    ]),
  ]
}
