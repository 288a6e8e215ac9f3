/** The options of `createCluster`, and the settings of each broker that result from them. */
import type { IssuedCertificate } from '../base/certificates/certificate.ts'
import type { SecretSources } from '../base/secret-sources.ts'
import { allPorts, allSettings, closedPorts } from '../services/catalogue.ts'
import { type Config, loadConfig, type SettingFlag } from '../settings/load.ts'
import { NO_CHALLENGE_PORT } from '../settings/security/certificate-settings.ts'
import { usesSource } from '../settings/security/certificate-sources.ts'
import { INTERNAL_LINKS } from '../settings/security/link-protection.ts'
import { findSecuredListener } from '../settings/security/secured-listener.ts'
import {
  type BrokerOptions,
  COMMON_OPTIONS,
  httpSettingsOf,
  optionalPortOf,
  PORT_OPTIONS,
  releaseSettingsOf,
  requireKnownOptions,
  type ServicePorts,
  securityOf,
  serviceListenersOf,
  servicePortsOf,
} from './broker-options.ts'
import { fixedKeyOf } from './buckets.ts'
import { settingTextsOf } from './settings.ts'

/** Options for `createCluster`. Those not listed here are the same as for `createBroker`. */
export interface ClusterOptions extends Omit<BrokerOptions, 'host' | 'httpPort'> {
  /** The number of brokers, from 2 to 9. The default is 3. */
  nodes?: number
  /**
   * The data directory. Each broker uses a subdirectory named after its ID. Without one, data is kept in
   * memory and is lost when the cluster closes.
   */
  dataDir?: string
  /** The first broker's port. The others use the following ports. The default, 0, picks free ports. */
  port?: number
  /**
   * Serves the schema registry on every broker. Pass `true` for free ports, or the first broker's port, in
   * which case the others use the following ports. The default is false.
   */
  schemaRegistry?: boolean | number
  /** Serves the etcd API on every broker. Ports work as for `schemaRegistry`. */
  kv?: boolean | number
  /** Serves the event bus on every broker. Ports work as for `schemaRegistry`. */
  events?: boolean | number
  /** Serves the S3 API on every broker. Ports work as for `schemaRegistry`. `buckets` implies `true`. */
  s3?: boolean | number
  /** Serves volumes over NBD on every broker. Ports work as for `schemaRegistry`. */
  volumes?: boolean | number
  /** Serves file systems over NFS on every broker. Ports work as for `schemaRegistry`. */
  files?: boolean | number
  /** Serves the console, health checks and metrics on every broker. Ports work as for `schemaRegistry`. */
  console?: boolean | number
}

/** The ports of one broker. 0 means any free port. */
export interface NodePorts {
  readonly clients: number
  readonly services: ServicePorts
  /** The port of the console, health and metrics. Without one, they are not served. */
  readonly http?: number | undefined
}

/** How one broker starts. */
interface NodeStart {
  readonly nodeId: number
  readonly nodeIds: readonly number[]
  readonly ports: NodePorts
  /** The certificate that clients see. Undefined if they connect without TLS. */
  readonly issued?: IssuedCertificate | undefined
}

const OPTIONS: Record<keyof ClusterOptions, true> = { nodes: true, ...COMMON_OPTIONS }

const NODES_MAX = 9
/** Each broker has its own host in the `MemoryNetwork`. So all of them can use the same port there. */
const PEER_PORT = 9093

/** Returns the ids of the brokers. Throws if an option cannot be used. */
export function nodeIdsOf(options: ClusterOptions): number[] {
  requireKnownOptions(options, OPTIONS, 'createCluster')
  const { nodes = 3, port = 0 } = options
  if (!Number.isInteger(nodes) || nodes < 2 || nodes > NODES_MAX)
    throw new RangeError(`nodes is ${nodes}, but must be a whole number from 2 to ${NODES_MAX}`)
  const optional = PORT_OPTIONS.map(name => [name, optionalPortOf(options, name) ?? 0] as const)
  const portMax = 65_536 - nodes
  for (const [name, value] of [['port', port] as const, ...optional]) {
    if (!Number.isInteger(value) || value < 0 || value > portMax)
      throw new RangeError(`${name} is ${value}, but must be a whole number from 0 to ${portMax}`)
  }
  return Array.from({ length: nodes }, (_, index) => index + 1)
}

/** Returns the ports with which a broker starts for the first time. */
export function firstPortsOf(options: ClusterOptions, nodeId: number): NodePorts {
  const countUp = (first: number | undefined) => first && first + nodeId - 1
  const services = Object.entries(servicePortsOf(options)).map(([name, first]) => [name, countUp(first)])
  return {
    clients: countUp(options.port) ?? 0,
    services: Object.fromEntries(services),
    http: countUp(optionalPortOf(options, 'console')),
  }
}

/** Returns the name of a broker's host in the network between the brokers. */
export function peerHostOf(nodeId: number): string {
  return `node-${nodeId}`
}

/** Returns the settings of one broker. */
export function nodeConfigOf(options: ClusterOptions, node: NodeStart, secrets?: SecretSources): Config {
  const { nodeId, nodeIds, ports, issued } = node
  const { dataDir, dev = dataDir === undefined } = options
  const { protocol, settings: security } = securityOf(options, issued)
  const own = { ...options.extraConfig, ...settingTextsOf(options.config ?? {}) }
  const secured = findSecuredListener({ flags: flagsOf(own) })
  if (secured)
    throw new TypeError(
      `${secured.text}, but a cluster configures its own listeners: remove the setting, and use the ` +
        'users and tls options to secure them',
    )
  const replicas = Math.min(3, nodeIds.length)
  const advertised = allPorts().flatMap(({ advertisedSetting }) => advertisedSetting ?? [])
  const settings = {
    'loggerhead.dev': dev,
    ...(dataDir === undefined && { 'loggerhead.offsets.engine': 'memory' }),
    ...httpSettingsOf(ports.http, options),
    ...closedPorts(),
    ...serviceListenersOf('localhost', ports.services),
    // The brokers have names in their own network, but clients find all of them on this machine.
    ...Object.fromEntries(advertised.map(name => [name, 'http://localhost:0'])),
    // Tests expect a partition to stay on the brokers where they have seen it.
    'loggerhead.balance.mode': 'leaders',
    'loggerhead.node.host': peerHostOf(nodeId),
    'default.replication.factor': replicas,
    // A record is then acknowledged when a majority has it, so it survives the end of any one broker.
    'min.insync.replicas': Math.floor(replicas / 2) + 1,
    // All replicas are in this process. With the usual 50 partitions, the first consumer and the first
    // transaction would have to wait until 150 of them are created.
    'offsets.topic.num.partitions': 3,
    'transaction.state.log.num.partitions': 3,
    'share.coordinator.state.topic.num.partitions': 3,
    ...security,
    ...fixedKeyOf(options, ports.services.s3),
    ...releaseSettingsOf(options),
    ...own,
    'node.id': nodeId,
    'log.dirs': `${dataDir ?? '/data'}/${nodeId}`,
    listeners: `${protocol}://localhost:${ports.clients},CONTROLLER://${peerHostOf(nodeId)}:${PEER_PORT}`,
    'listener.security.protocol.map': `${protocol}:${protocol},CONTROLLER:PLAINTEXT`,
    ...INTERNAL_LINKS,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': nodeIds.map(id => `${id}@${peerHostOf(id)}:${PEER_PORT}`).join(','),
    // The brokers have different hosts, and only accept those that know the secret. But nobody else can
    // reach this network.
    'loggerhead.cluster.secret': 'in this process',
  }
  const load = (all: object) => loadConfig({ flags: flagsOf(all), table: allSettings(), secrets })
  const config = load(settings)
  return nodeId > 1 && usesSource(config, 'acme') ? load({ ...settings, ...NO_CHALLENGE_PORT }) : config
}

function flagsOf(settings: object): SettingFlag[] {
  return Object.entries(settings).map(([name, value]) => ({
    name,
    text: String(value),
    flag: 'createCluster',
  }))
}
