/**
 * Determines from the settings which nodes form the cluster, and how this node and the others reach each
 * other. The settings are those of Kafka (KRaft), so the files or variables that start a cluster of Apache
 * Kafka also start a cluster of Loggerhead.
 *
 * - The nodes that the settings list found the cluster. For any other node, they are seeds.
 * - If the settings name only this node, it runs alone and has no quorum. With a secret, it is a cluster of
 * one
 *   node instead, which others can join while it runs.
 */
import type { Address } from '../base/network.ts'
import { advertisedAddress, hasSasl, isLoopback, type ListenerConfig } from './listeners.ts'
import { SettingError } from './setting.ts'

/** A node that takes part in the elections of the cluster. */
export interface QuorumServer {
  /** The id of the node. Null if only `controller.quorum.bootstrap.servers` names it. */
  readonly nodeId: number | null
  readonly host: string
  readonly port: number
}

export interface QuorumConfig {
  /** The first voters, or the seeds of a node that joins, in the order of the setting. */
  readonly servers: readonly QuorumServer[]
  /** The bootstrap servers, if the settings list voters too. They found no cluster. */
  readonly seeds: readonly Address[]
  /** False if the settings show that this node is not one of the first voters. */
  readonly mayFound: boolean
  /** Where the other nodes connect to this one. An empty host and port 0 are known only after the start. */
  readonly address: Address
  /** The listener on which this node accepts connections of the other nodes. */
  readonly listener: ListenerConfig
  /**
   * The secret that other nodes must prove to know. If it is null, only nodes on this machine are accepted.
   */
  readonly secret: string | null
}

/** The values of the settings that name the nodes of a cluster. */
export interface QuorumTexts {
  /** The value of `controller.quorum.voters`. */
  voters: readonly string[]
  /** The value of `controller.quorum.bootstrap.servers`. */
  bootstrapServers: readonly string[]
  /** The value of `process.roles`. */
  roles: readonly string[]
  /** The id of this node. Null if no setting contains it. */
  nodeId: number | null
  /** The listener for controllers that `listeners` has, if any. */
  controller: Address | undefined
  /** The hosts that this node's listeners name or advertise. */
  ownHosts: readonly string[]
  hasSecret: boolean
}

/** Returns the name of the setting that lists the nodes. */
export function quorumSettingOf({ voters }: Pick<QuorumTexts, 'voters'>) {
  return voters.length > 0 ? 'controller.quorum.voters' : 'controller.quorum.bootstrap.servers'
}

/**
 * Returns the nodes that the settings list, or undefined if this node runs alone. Throws `SettingError` if
 * this node cannot be part of a cluster.
 */
export function parseQuorumServers(
  texts: QuorumTexts,
): Pick<QuorumConfig, 'servers' | 'seeds' | 'mayFound'> | undefined {
  const { voters, bootstrapServers, roles, nodeId, controller } = texts
  const setting = quorumSettingOf(texts)
  if (roles.length === 0) throw new SettingError('process.roles', 'is empty: set it to broker,controller')
  if (isAlone(texts)) {
    if (roles.includes('broker')) return undefined
    const text =
      'is controller, but no cluster is configured: add the broker role, or set controller.quorum.voters'
    throw new SettingError('process.roles', text)
  }
  const bootstrap = () =>
    bootstrapServers.map(entry => parseServer('controller.quorum.bootstrap.servers', entry))
  const servers = voters.length > 0 ? voters.map(entry => parseServer(setting, entry)) : bootstrap()
  requireDistinct(setting, servers)
  if (nodeId === null)
    throw new SettingError('node.id', 'must be set in a cluster, to a different number on each node')
  const isListed = servers.some(server => server.nodeId === nodeId)
  if (isListed && !roles.includes('controller')) {
    const text =
      `is ${roles.join(',')}, but ${setting} lists this node: add the controller role, or use a ` +
      'different node.id'
    throw new SettingError('process.roles', text)
  }
  // Without ids, only the answers of the servers show whether this node is one of them.
  const mayBeListed = voters.length === 0 && (servers.length > 1 || controller !== undefined)
  const mayFound = isListed || (mayBeListed && roles.includes('controller'))
  return { servers, seeds: voters.length > 0 ? bootstrap() : [], mayFound }
}

/** Returns whether the settings name no other node, and let none join. */
function isAlone(texts: QuorumTexts): boolean {
  const { voters, bootstrapServers, roles, controller, hasSecret } = texts
  const [only, second] = voters.length > 0 ? voters : bootstrapServers
  if (only === undefined || second !== undefined) return only === undefined
  const port = listedPortOf(texts)
  const isOwn = port !== undefined && (voters.length > 0 || port === controller?.port)
  const awaitsOthers =
    controller !== undefined && roles.includes('controller') && (hasSecret || !roles.includes('broker'))
  return isOwn && !awaitsOthers
}

/** Returns the port of the first server in the list that may be this node, by its id or else by its host. */
export function listedPortOf(
  texts: Pick<QuorumTexts, 'voters' | 'bootstrapServers' | 'nodeId' | 'ownHosts'>,
): number | undefined {
  const { voters, bootstrapServers, nodeId, ownHosts } = texts
  const isOwn = ({ nodeId: id, host }: QuorumServer) =>
    id === null ? isLoopback(host) || isWildcard(host) || ownHosts.includes(host) : id === (nodeId ?? id)
  const entries = voters.length > 0 ? voters : bootstrapServers
  return entries.map(entry => parseServer(quorumSettingOf(texts), entry)).find(isOwn)?.port
}

/**
 * Returns where the other nodes connect to this one. `clientHost` is the host that the listener between
 * brokers advertises. If no setting has a host, the node takes the IP address with which it reaches the
 * others.
 */
export function peerAddressOf(
  listener: ListenerConfig,
  { servers }: Pick<QuorumConfig, 'servers'>,
  nodeId: number,
  clientHost = '',
): Address {
  const listed = servers.find(server => server.nodeId === nodeId && !isWildcard(server.host))
  const unlisted = isWildcard(listener.host) ? (isLoopback(clientHost) ? '' : clientHost) : listener.host
  return advertisedAddress(listener, { host: listed?.host ?? unlisted, port: listed?.port ?? listener.port })
}

function parseServer(setting: string, text: string): QuorumServer {
  const hasId = setting === 'controller.quorum.voters'
  const [, id, bracketed, plain = '', digits = ''] =
    /^(?:(\d{1,10})@)?(?:\[([0-9a-fA-F:.]+(?:%\w+)?)\]|([\w.-]+)):(\d{1,5})$/.exec(text) ?? []
  const port = Number(digits)
  const nodeId = id === undefined ? null : Number(id)
  if (port < 1 || port > 65_535 || hasId !== (nodeId !== null) || (nodeId ?? 0) > 2_147_483_647) {
    const allowed = hasId ? 'ID@HOST:PORT, such as 1@kafka-1:9093' : 'HOST:PORT, such as kafka-1:9093'
    throw new SettingError(setting, `contains ${text}: must be ${allowed}`)
  }
  return { nodeId, host: bracketed ?? plain, port }
}

function requireDistinct(setting: string, servers: readonly QuorumServer[]): void {
  const seen = new Set<string>()
  for (const { nodeId, host, port } of servers) {
    const place = `${host}:${port}`
    for (const what of nodeId === null ? [place] : [`id ${nodeId}`, place]) {
      if (seen.has(what)) throw new SettingError(setting, `contains ${what} twice: list every node once`)
      seen.add(what)
    }
  }
}

/**
 * Throws `SettingError` if the listener for the other nodes promises a login, but there is no secret. The
 * nodes do not speak SASL with each other, and the proof of the secret takes its place
 * (docs/decisions/security.md).
 */
export function requireSecretForLogin({ listener: { name, protocol }, secret }: QuorumConfig): void {
  if (secret !== null || !hasSasl({ protocol })) return
  throw new SettingError(
    'listener.security.protocol.map',
    `contains ${name}:${protocol}, but nodes authenticate to each other with a shared secret, not as ` +
      'users: set loggerhead.cluster.secret (LOGGERHEAD_CLUSTER_SECRET) to the same long random value on ' +
      'every node',
  )
}

/** Returns whether every node is on this machine, according to the addresses in the settings. */
export function areAllLocal({ servers }: Pick<QuorumConfig, 'servers'>): boolean {
  return servers.every(({ host }) => isLoopback(host))
}

/**
 * Returns the host under which the other nodes find this one, according to `controller.quorum.voters`.
 * Returns undefined if the setting does not say it.
 */
export function ownHost(servers: readonly QuorumServer[], nodeId: number): string | undefined {
  const host = servers.find(server => server.nodeId === nodeId)?.host
  return host === undefined || isWildcard(host) ? undefined : host
}

/**
 * Returns the address of a listener that all nodes of the cluster announce to clients.
 *
 * A node that runs alone can announce the address to which the client has connected. In a cluster, other
 * nodes announce this address too, so it must be the same for all clients. Throws `SettingError` if the
 * settings contain no such address.
 */
export function registeredAddress(
  listener: ListenerConfig,
  quorum: Pick<QuorumConfig, 'servers'>,
  nodeId: number,
  boundPort: number,
): Address {
  const { advertised } = listener
  const bound = isWildcard(listener.host) ? undefined : listener.host
  const host = advertised?.host || bound || ownHost(quorum.servers, nodeId)
  if (host) return { host, port: advertised?.port || boundPort }
  throw new SettingError(
    'advertised.listeners',
    `has no address for the listener ${listener.name}, and no other setting tells clients how to reach ` +
      `this node: add ${listener.name}://HOST:PORT`,
  )
}

/**
 * Returns the address of a listener that this node announces to a client. Without others, that can be the
 * address to which the client has connected, `own`, because the client can evidently reach it.
 */
export function announcedAddress(
  listener: ListenerConfig,
  { quorum, nodeId }: { readonly quorum: QuorumConfig | null; readonly nodeId: number },
  own: Address,
): Address {
  return quorum ? registeredAddress(listener, quorum, nodeId, own.port) : advertisedAddress(listener, own)
}

/** Returns whether a listener with this host listens on all addresses of the machine. */
export function isWildcard(host: string): boolean {
  return host === '' || host === '0.0.0.0' || host === '::'
}

/**
 * Returns the cluster id that all nodes derive from the list of nodes, so that nobody has to choose one. It
 * is a hash of the sorted addresses, in the form of Kafka's ids.
 */
export function derivedClusterId({ servers }: Pick<QuorumConfig, 'servers'>): string {
  const places = servers.map(({ host, port }) => `${host.toLowerCase()}:${port}`).sort()
  const bytes = Buffer.from(fnv128(places.join(',')).toString(16).padStart(32, '0'), 'hex')
  // As in Kafka, an id never begins with a dash, because a command line would mistake it for an option.
  bytes[0]! &= 0x7f
  return bytes.toString('base64url')
}

/** Returns the 128-bit FNV-1a hash of a text. The cluster id is no secret, so a simple hash is enough. */
function fnv128(text: string): bigint {
  let hash = 0x6c62272e07bb014262b821756295c58dn
  for (const byte of Buffer.from(text)) {
    hash = BigInt.asUintN(128, (hash ^ BigInt(byte)) * 0x0000000001000000000000000000013bn)
  }
  return hash
}

/** Returns the listeners for clients, and the one for other brokers if there is a quorum. */
export function allListenersOf(config: {
  listeners: readonly ListenerConfig[]
  quorum: QuorumConfig | null
}) {
  return config.quorum ? [...config.listeners, config.quorum.listener] : config.listeners
}
