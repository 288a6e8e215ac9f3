/**
 * Determines where a service is served, and where clients are told to find it. The settings have addresses
 * such as `http://localhost:2379`. Without a host, they mean all addresses of the machine.
 */
import { type Address, formatAddress } from '../base/network.ts'
import { isLoopback } from '../broker/settings/listeners.ts'
import type { Config } from '../broker/settings/load.ts'
import { announcedAddress, areAllLocal, isWildcard, ownHost } from '../broker/settings/quorum.ts'
import { list, type Setting } from '../broker/settings/setting.ts'

/** An address of a port, with the first part of its URL: `http`, or `https` for TLS. */
export interface Endpoint extends Address {
  readonly scheme: 'http' | 'https'
}

/** The addresses at which a port listens, and those that its settings tell clients instead. */
interface ServedPort {
  readonly endpoints: readonly Endpoint[]
  readonly advertised?: readonly Endpoint[]
}

const URL_PATTERN = /^https?:\/\/([\w.-]*|\[[0-9a-fA-F:.]+\])(:\d{1,5})?\/?$/

/**
 * Defines a setting with the URLs of a port. Its default must be empty or on `localhost`. Nobody outside a
 * container can reach that, so `inContainer` may have another default. A port that is closed by default may
 * have a `devPort`, on which it listens in development mode.
 */
export function endpoints(
  fallback: string,
  {
    doc,
    inContainer,
    devPort,
  }: { doc: string; inContainer?: string; devPort?: number; scheme?: 'nbd' | 'nfs' },
): Setting<readonly string[]> {
  const port = fallback ? parseEndpoint(fallback).port : (devPort ?? 2379)
  const allowed = `a list of addresses such as http://localhost:${port} or https://:${port}, separated by commas`
  return {
    ...list(fallback, { pattern: { test: URL_PATTERN, allowed }, doc }),
    ...(inContainer && { containerDefault: inContainer }),
    ...(devPort && { devDefault: { plain: `http://localhost:${port}`, inContainer: `http://:${port}` } }),
  }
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

export function formatEndpoint(endpoint: Endpoint): string {
  return `${endpoint.scheme}://${formatAddress(endpoint)}`
}

/**
 * Returns the addresses of a port that a broker announces to its own clients. An empty host means the address
 * to which the client has connected.
 */
export function announcedEndpoints(config: Config, port: ServedPort): readonly Endpoint[] {
  const { endpoints: served, advertised = [] } = port
  const [first] = served
  if (!first) return []
  if (advertised.length > 0) return advertised.map(one => ({ ...one, port: one.port || first.port }))
  return served.map(one => ({ ...one, host: isWildcard(one.host) ? hostOf(config) : one.host }))
}

/**
 * Returns the addresses of a port that all brokers of the cluster announce. If they are on different
 * machines, a loopback address would lead clients to another broker. So it is left out, unless the settings
 * advertise it.
 */
export function registeredEndpoints(config: Config, port: ServedPort): readonly Endpoint[] {
  const announced = announcedEndpoints(config, port)
  if (port.advertised?.length || !config.quorum || areAllLocal(config.quorum)) return announced
  return announced.filter(({ host }) => !isLoopback(host))
}

/** Returns the host under which other nodes find this one, or else that for clients of Kafka. */
function hostOf({ quorum, nodeId, listeners }: Config): string {
  if (!quorum) return ''
  const [first] = listeners
  return ownHost(quorum.servers, nodeId) ?? announcedAddress(first!, { quorum, nodeId }, first!).host
}

/** Returns the URL at which a browser on this machine finds the console. Undefined if that is off. */
export function consoleUrlOf({ host, port }: Address, config: Config): string | undefined {
  if (config.anyValue('loggerhead.console.mode') === 'off') return undefined
  // Browsers refuse the addresses that stand for all of them.
  return `${httpScheme(config)}://${formatAddress({ host: isWildcard(host) ? 'localhost' : host, port })}`
}
