/**
 * Determines where the key-value store is served, and where clients are told to find it. The settings have
 * addresses such as `http://localhost:2379`. Without a host, they mean all addresses of the machine.
 */
import type { Address } from '../../base/network.ts'
import { isLoopback } from './listeners.ts'
import type { Config } from './load.ts'
import { announcedAddress, areAllLocal, isWildcard, ownHost } from './quorum.ts'

/** An address of a port, with the first part of its URL: `http`, or `https` for TLS. */
export interface Endpoint extends Address {
  readonly scheme: 'http' | 'https'
}

/** Returns the scheme of the first address at which the store is served. */
export function storeScheme(config: Config): Endpoint['scheme'] {
  return parseEndpoint(config.value('loggerhead.kv.listeners')[0] ?? '').scheme
}

/** Returns `https` if the port for health and metrics has TLS. Otherwise returns `http`. */
export function httpScheme(config: Config): Endpoint['scheme'] {
  return config.value('loggerhead.http.tls') ? 'https' : 'http'
}

/** Returns the parts of an address in the settings. */
export function parseEndpoint(text: string): Endpoint {
  const scheme = text.startsWith('https:') ? 'https' : 'http'
  const usual = scheme === 'https' ? '443' : '80'
  const [, host = '', port = usual] = /^https?:\/\/(.*?)(?::(\d+))?\/?$/.exec(text) ?? []
  return { scheme, host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port) }
}

/**
 * Returns the addresses of the store that a broker announces to its own clients. `served` has the addresses
 * on which it listens, with the hosts of the setting. An empty host means the address to which the client has
 * connected.
 */
export function announcedStore(config: Config, served: readonly Endpoint[]): readonly Endpoint[] {
  const [first] = served
  if (!first) return []
  const advertised = config.value('loggerhead.kv.advertised.listeners').map(parseEndpoint)
  if (advertised.length > 0) return advertised.map(one => ({ ...one, port: one.port || first.port }))
  return served.map(one => ({ ...one, host: isWildcard(one.host) ? hostOf(config) : one.host }))
}

/**
 * Returns the addresses of the store that all brokers of the cluster announce. If they are on different
 * machines, a loopback address would lead clients to another broker. So it is left out, unless the settings
 * advertise it.
 */
export function registeredStore(config: Config, served: readonly Endpoint[]): readonly Endpoint[] {
  const announced = announcedStore(config, served)
  const isAdvertised = config.value('loggerhead.kv.advertised.listeners').length > 0
  if (isAdvertised || !config.quorum || areAllLocal(config.quorum)) return announced
  return announced.filter(({ host }) => !isLoopback(host))
}

/** Returns the host under which other nodes find this one, or else that for clients of Kafka. */
function hostOf({ quorum, nodeId, listeners }: Config): string {
  if (!quorum) return ''
  const [first] = listeners
  return ownHost(quorum.servers, nodeId) ?? announcedAddress(first!, { quorum, nodeId }, first!).host
}
