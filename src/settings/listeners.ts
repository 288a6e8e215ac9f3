/**
 * Determines from the settings on which addresses the broker listens, and which addresses it advertises to
 * clients.
 *
 * - A listener whose protocol is not supported is an error. Otherwise the broker might open a listener
 *   without the protection that its protocol promises.
 * - A node that runs alone does not open the listeners for controllers. In a cluster, the nodes connect to
 *   the first of them. Kafka's brokers have no such listener, because only they dial. Our nodes all dial each
 *   other, so a node that joins without one gets it on a free port.
 */
import { type Address, formatAddress } from '../base/network.ts'
import { SettingError, splitCommaList } from './setting.ts'

/**
 * The listener name of the clients with which services act for their users. No real listener can have it,
 * because of the parentheses.
 */
export const SERVICE_LISTENER = '(services)'

/** How the clients of a listener log in, and whether others can read what they send. */
export type SecurityProtocol = (typeof knownProtocols)[number]

/** A listener of the broker. */
export interface ListenerConfig {
  name: string
  protocol: SecurityProtocol
  /** The host from the setting. An empty host means all addresses. */
  host: string
  /**
   * The addresses on which the broker listens. `localhost` means both loopback addresses, although some
   * machines have only one of them.
   */
  bindHosts: readonly string[]
  /** The port on which the broker listens, for all `bindHosts`. Port 0 means any free port. */
  port: number
  /**
   * The address that the broker advertises to clients. An empty host means the address to which the client
   * has connected, and port 0 means the port to which it has connected. Null has the same effect as an empty
   * host and port 0.
   */
  advertised: { host: string; port: number } | null
}

export function hasSasl({ protocol }: Pick<ListenerConfig, 'protocol'>): boolean {
  return protocol.startsWith('SASL')
}

export function hasTls({ protocol }: Pick<ListenerConfig, 'protocol'>): boolean {
  return protocol.endsWith('SSL')
}

/** Returns the advertised address of a listener. `own` replaces the parts that the settings leave open. */
export function advertisedAddress({ advertised }: ListenerConfig, own: Address): Address {
  return { host: advertised?.host || own.host, port: advertised?.port || own.port }
}

/** The values of all settings about listeners. */
export interface ListenerTexts {
  /** The value of `listeners`. */
  listeners: readonly string[]
  /** The value of `advertised.listeners`. */
  advertised: readonly string[] | null
  /**
   * The value of `loggerhead.advertised.host`. If `advertised` is null, listeners without a host name
   * advertise this host.
   */
  advertisedHost: string | null
  /** The value of `listener.security.protocol.map`. */
  protocolMap: string
  /** The value of `controller.listener.names`. */
  controllerNames: readonly string[]
  /** The value of `inter.broker.listener.name`. */
  interBrokerName: string | null
  /** Returns whether the clients of a listener must show a certificate, if it has TLS. */
  needsCertificate: (name: string) => boolean
  /** Returns whether the listener for other nodes has TLS, if the map of protocols does not say. */
  encryptsLinks?: (name: string) => boolean
  /** Whether this node serves clients. */
  isBroker: boolean
  /**
   * This node's part in a cluster; null if it runs alone. One that may found it needs a port that others
   * know.
   */
  cluster: { readonly mayFound: boolean } | null
}

export interface ParsedListeners {
  listeners: readonly ListenerConfig[]
  /** The listener for the other nodes of the cluster. Null if this node runs alone. */
  controller: ListenerConfig | null
  /** Messages that the broker logs when it starts. */
  notices: readonly string[]
}

interface Endpoint {
  name: string
  host: string
  port: number
  text: string
}

const knownProtocols = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'] as const

/** Checks the settings about listeners. Throws `SettingError` if one of them is invalid. */
export function parseListeners(texts: ListenerTexts): ParsedListeners {
  const protocols = parseProtocolMap(texts.protocolMap)
  const forControllers = new Set(texts.controllerNames.map(name => name.toUpperCase()))
  const all = texts.listeners.map(text => parseListener('listeners', text))
  requireDistinct(all)
  const served = all.filter(({ name }) => !forControllers.has(name))
  if (!texts.isBroker && served.length > 0)
    throw new SettingError(
      'listeners',
      `contains ${served[0]!.text}, but a controller-only node does not serve clients: list only the ` +
        'listener in controller.listener.names, or add broker to process.roles',
    )
  if (texts.isBroker && served.length === 0)
    throw new SettingError('listeners', 'has no listener for clients, such as PLAINTEXT://localhost:9092')
  for (const endpoint of served) requireProtocol(endpoint, protocols)
  const advertised = parseAdvertised(
    texts.advertised,
    new Set([...all.map(({ name }) => name), ...forControllers]),
  )
  const advertisedHost = texts.advertised === null ? texts.advertisedHost : null
  const interBroker = texts.interBrokerName?.toUpperCase()
  if (texts.isBroker && interBroker && !served.some(({ name }) => name === interBroker)) {
    throw new SettingError(
      'inter.broker.listener.name',
      `must be one of ${served.map(({ name }) => name).join(', ')}`,
    )
  }
  const listeners = served.map(({ name, host, port }) => ({
    name,
    protocol: protocols.get(name)!,
    host,
    port,
    bindHosts: bindHosts(host),
    advertised: advertised.get(name) ?? advertisedPlace(isNamedHost(host) ? host : advertisedHost, port),
  }))
  const forBrokers = served.find(({ name }) => name === interBroker) ?? served[0]
  const free = texts.cluster?.mayFound === false ? forBrokers : undefined
  const ofControllers =
    texts.cluster && (findController(texts) ?? freeController(texts.controllerNames, free))
  // As in Kafka, a listener for controllers needs no entry in the map of protocols.
  const controller = ofControllers && {
    name: ofControllers.name,
    protocol:
      protocols.get(ofControllers.name) ?? (texts.encryptsLinks?.(ofControllers.name) ? 'SSL' : 'PLAINTEXT'),
    host: ofControllers.host,
    port: ofControllers.port,
    bindHosts: bindHosts(ofControllers.host),
    advertised: advertised.get(ofControllers.name) ?? null,
  }
  const skipped = all.filter(({ name }) => forControllers.has(name) && name !== controller?.name)
  const notices = [
    ...skipped.map(endpoint => skippedNotice(endpoint, controller)),
    ...served.filter(endpoint => isOpen(endpoint, protocols.get(endpoint.name)!, texts)).map(openNotice),
  ]
  return { listeners, controller, notices }
}

/** The values of the settings that show which listener is meant for controllers. */
export interface ControllerTexts
  extends Pick<ListenerTexts, 'listeners' | 'controllerNames' | 'protocolMap'> {
  /** The port under which the list of the cluster's nodes names this one. */
  listedPort: number | undefined
  /** The node's roles, if the settings are made for KRaft. */
  kraftRoles: readonly string[] | undefined
  /** Whether `zookeeper.connect` is set. Without KRaft, no listener is then for controllers. */
  namesZooKeeper: boolean
}

/**
 * Returns the names of the listeners for controllers. Such a listener often has no login, so it must not be
 * mistaken for one that serves clients. Throws `SettingError` if there may be one that no name matches.
 *
 * Kafka refuses every controller that lacks such a listener. Here it may be missing where a mistake would
 * give clients no further rights, because `--port` and the variables of Confluent's image leave it out.
 */
export function controllerNamesOf(texts: ControllerTexts): readonly string[] {
  const { controllerNames: given, listedPort, kraftRoles } = texts
  if (texts.namesZooKeeper && !kraftRoles) return []
  const all = texts.listeners.map(text => parseListener('listeners', text))
  const protocols = parseProtocolMap(texts.protocolMap)
  // Files for Bitnami's image rely on this default.
  const names = given.length > 0 ? given.map(name => name.toUpperCase()) : ['CONTROLLER']
  const missing = names.find(name => !all.some(one => one.name === name))
  const served = all.filter(({ name }) => !names.includes(name))
  const isUneven = mayDifferInAccess(served, protocols)
  const refusal = (listener: string, remedy: string) =>
    new SettingError(
      'controller.listener.names',
      `${given.length > 0 ? `is ${given.join(',')}` : 'is not set'}, so clients could use ${listener}: ${remedy}`,
    )
  // The other names must stay, or their listeners would serve clients.
  const putIn = (name: string) =>
    given.length > 0 && missing ? `replace ${missing} with ${name}` : `add ${name} to this setting`
  const likely =
    served.find(({ name }) => name === 'CONTROLLER') ??
    (served.length > 1 && served.find(({ port }) => port === listedPort))
  if (likely && (missing || isUneven))
    throw refusal(
      `${likely.text}, which appears to be meant for controllers`,
      `${putIn(likely.name)}, or give the controller listener a name and port that no client listener ` +
        'uses',
    )
  // As in Kafka, a node that is only a broker shows by the map of protocols that the name is intended.
  if (missing && isUneven && kraftRoles && (kraftRoles.includes('controller') || !protocols.has(missing)))
    throw refusal(
      'the controller listener',
      `if it is one of ${served.map(({ name }) => name).join(', ')}, ${putIn('its name')}; otherwise ` +
        `add a listener named ${missing} to listeners`,
    )
  return missing ? given : names
}

/** Returns whether one of the listeners may admit a client that another one keeps out. */
function mayDifferInAccess(
  [first, ...others]: readonly Endpoint[],
  protocols: ReadonlyMap<string, SecurityProtocol>,
): boolean {
  const protocol = first && protocols.get(first.name)
  // With SSL, each listener decides by itself whether clients need a certificate.
  return others.some(
    ({ name, host }) => protocol === 'SSL' || protocols.get(name) !== protocol || host !== first!.host,
  )
}

/** Returns the first listener for controllers that this node has. */
export function findController({
  listeners,
  controllerNames,
}: Pick<ListenerTexts, 'listeners' | 'controllerNames'>): Endpoint | undefined {
  const all = listeners.map(text => parseListener('listeners', text))
  return controllerNames.flatMap(name => all.find(one => one.name === name.toUpperCase()) ?? [])[0]
}

/**
 * Returns a listener for controllers on the host of `beside`, with any free port. Throws if there is no
 * `beside`.
 */
function freeController(names: readonly string[], beside: Endpoint | undefined): Omit<Endpoint, 'text'> {
  const name = names[0]?.toUpperCase() ?? 'CONTROLLER'
  if (beside) return { name, host: beside.host, port: 0 }
  throw new SettingError(
    'controller.listener.names',
    names.length === 0
      ? 'must be set in a cluster, to the name of the listener that nodes use to reach each other, such ' +
          'as CONTROLLER'
      : `is ${names.join(',')}, but listeners does not define that name: add ${name}://:9093 to it`,
  )
}

/** Returns the hosts in the entries of `listeners` or `advertised.listeners`. */
export function hostsIn(setting: string, texts: readonly string[] | null): string[] {
  return (texts ?? []).map(text => parseListener(setting, text).host)
}

/**
 * Returns each advertised loopback address on which the broker does not listen, and the entry that
 * `listeners` would need for it.
 */
export function unservedEndpoints(
  listeners: readonly ListenerConfig[],
): readonly { advertised: string; listener: string }[] {
  const ports = new Set(listeners.map(({ port }) => port))
  if (ports.has(0)) return []
  return listeners.flatMap(({ name, host, advertised }) => {
    if (!advertised || !isLoopback(advertised.host) || advertised.port === 0 || ports.has(advertised.port))
      return []
    const { port } = advertised
    return [{ advertised: formatAddress(advertised), listener: `${name}://${formatAddress({ host, port })}` }]
  })
}

/** Returns whether only this machine can connect to the host. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || /^127\.\d+\.\d+\.\d+$/.test(host)
}

function parseListener(setting: string, text: string): Endpoint {
  const [, name = '', bracketed, plain = '', digits = ''] =
    /^([\w.-]+):\/\/(?:\[([0-9a-fA-F:.]+(?:%\w+)?)\]|([\w.-]*)):(\d{1,5})$/.exec(text) ?? []
  const port = Number(digits)
  if (name !== '' && port > 65535)
    throw new SettingError(setting, `contains ${text}: the port must not exceed 65535`)
  if (name === '') {
    throw new SettingError(
      setting,
      `contains ${text}: must be NAME://HOST:PORT, such as PLAINTEXT://localhost:9092`,
    )
  }
  return { name: name.toUpperCase(), host: bracketed ?? plain, port, text }
}

/** Returns the protocols of `listener.security.protocol.map`, by listener. */
export function parseProtocolMap(text: string): Map<string, SecurityProtocol> {
  return new Map(
    splitCommaList(text).map(pair => {
      const [name = '', protocol = ''] = pair.split(':').map(part => part.trim().toUpperCase())
      const known = knownProtocols.find(one => one === protocol)
      if (name !== '' && known) return [name, known]
      const allowed = `NAME:PROTOCOL, where PROTOCOL is one of ${knownProtocols.join(', ')}`
      throw new SettingError('listener.security.protocol.map', `contains ${pair}: must be ${allowed}`)
    }),
  )
}

function requireDistinct(endpoints: readonly Endpoint[]): void {
  const names = new Set<string>()
  const places = new Set<string>()
  for (const { name, host, port } of endpoints) {
    if (names.has(name))
      throw new SettingError('listeners', `contains two listeners named ${name}: names must be unique`)
    if (port !== 0 && places.has(`${host} ${port}`)) {
      throw new SettingError('listeners', `uses port ${port} twice for the same host: ports must be unique`)
    }
    names.add(name)
    places.add(`${host} ${port}`)
  }
}

function requireProtocol({ name, text }: Endpoint, protocols: ReadonlyMap<string, SecurityProtocol>): void {
  if (protocols.has(name)) return
  const hint = `add ${name}:PLAINTEXT to listener.security.protocol.map`
  throw new SettingError('listeners', `contains ${text}, whose name has no security protocol: ${hint}`)
}

function parseAdvertised(texts: readonly string[] | null, names: ReadonlySet<string>) {
  const advertised = new Map<string, { host: string; port: number }>()
  for (const text of texts ?? []) {
    const { name, host, port } = parseListener('advertised.listeners', text)
    const refusal = (problem: string) =>
      new SettingError('advertised.listeners', `contains ${text}: ${problem}`)
    if (!names.has(name)) throw refusal('listeners does not define that name')
    if (host === '0.0.0.0' || host === '::')
      throw refusal('clients cannot connect to that address; use one they can reach')
    advertised.set(name, { host, port })
  }
  return advertised
}

/** Returns the addresses on which the broker must listen for a host. */
export function bindHosts(host: string): readonly string[] {
  // For an empty host, the operating system chooses the addresses. If the broker listened on `::` instead, it
  // would fail on machines without IPv6.
  if (host === '') return ['']
  return host === 'localhost' ? ['127.0.0.1', '::1'] : [host]
}

function advertisedPlace(host: string | null, port: number): ListenerConfig['advertised'] {
  return host === null ? null : { host, port }
}

/**
 * Returns whether the host of a listener is a name other than `localhost`. The broker advertises only such a
 * name to clients. In all other cases, clients get the address to which they have connected, unless a setting
 * says otherwise.
 */
function isNamedHost(host: string): boolean {
  return host !== '' && host !== 'localhost' && !host.includes(':') && !/^[\d.]+$/.test(host)
}

/** Returns whether everyone in the network can use a listener without proving who they are. */
function isOpen(
  { name, host }: Endpoint,
  protocol: SecurityProtocol,
  { needsCertificate }: ListenerTexts,
): boolean {
  if (isLoopback(host) || hasSasl({ protocol })) return false
  return protocol === 'PLAINTEXT' || !needsCertificate(name)
}

function openNotice({ text }: Endpoint): string {
  return `${text} is open to everyone who can reach it: it does not require authentication`
}

function skippedNotice({ text }: Endpoint, controller: ListenerConfig | null): string {
  const why = controller
    ? `the other nodes use ${controller.name}`
    : 'this node runs alone. To let others join it, set loggerhead.cluster.secret and controller.quorum.voters'
  return `${text} is a controller listener and is not opened: ${why}`
}
