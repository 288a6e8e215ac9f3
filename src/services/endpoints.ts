/**
 * Determines where a service is served, and where clients are told to find it. The settings have addresses
 * such as `http://localhost:2379`. Without a host, they mean all addresses of the machine.
 */
import { type Address, formatAddress } from '../base/network.ts'
import { isLoopback } from '../settings/listeners.ts'
import type { Config } from '../settings/load.ts'
import { announcedAddress, areAllLocal, isWildcard, ownHost } from '../settings/quorum.ts'
import { list, type Setting } from '../settings/setting.ts'

/** The port of a URL that names none, by its scheme. */
const USUAL_PORTS = { http: 80, https: 443, nbd: 10_809, nbds: 10_809, nfs: 2049 }

/** An address of a port, with the first part of its URL. */
export interface Endpoint extends Address {
  readonly scheme: keyof typeof USUAL_PORTS
}

/** The addresses at which a port listens, and those that its settings tell clients instead. */
interface ServedPort {
  readonly endpoints: readonly Endpoint[]
  readonly advertised?: readonly Endpoint[]
}

const AFTER_SCHEME = /:\/\/([\w.-]*|\[[0-9a-fA-F:.]+\])(:\d{1,5})?\/?$/.source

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
    scheme = 'http',
  }: { doc: string; inContainer?: string; devPort?: number; scheme?: 'http' | 'nbd' | 'nfs' },
): Setting<readonly string[]> {
  const port = fallback
    ? parseEndpoint(fallback).port
    : (devPort ?? (scheme === 'http' ? 2379 : USUAL_PORTS[scheme]))
  const secure = `${scheme}s` in USUAL_PORTS ? `${scheme}s` : scheme
  const test = new RegExp(`^(?:${scheme}|${secure})${AFTER_SCHEME}`)
  const allowed = `a comma-separated list of addresses such as ${scheme}://localhost:${port} or ${secure}://:${port}`
  const usualAddress = { plain: `${scheme}://localhost:${port}`, inContainer: `${scheme}://:${port}` }
  return {
    usualAddress,
    ...list(fallback, { pattern: { test, allowed }, doc }),
    ...(secure !== scheme && { tlsScheme: secure }),
    ...(inContainer && { containerDefault: inContainer }),
    ...(devPort && { devDefault: usualAddress }),
  }
}

/** Returns `https` if the port for health and metrics has TLS. Otherwise returns `http`. */
export function httpScheme(config: Config): 'http' | 'https' {
  return config.value('loggerhead.http.tls.enable') ? 'https' : 'http'
}

/** Returns the port for health and metrics, or -1 if it is switched off. */
export function servedHttpPort(config: Config): number {
  return config.value('loggerhead.http.enable') ? config.value('loggerhead.http.port') : -1
}

/** Returns the parts of an address in the settings. */
export function parseEndpoint(text: string): Endpoint {
  const [, name = 'http', host = '', port] = /^(\w+):\/\/(.*?)(?::(\d+))?\/?$/.exec(text) ?? []
  const scheme = name as Endpoint['scheme']
  return { scheme, host: host.replace(/^\[(.*)\]$/, '$1'), port: Number(port ?? USUAL_PORTS[scheme]) }
}

export function isHttp({ scheme }: Endpoint): boolean {
  return scheme === 'http' || scheme === 'https'
}

export function hasTls({ scheme }: Endpoint): boolean {
  return scheme === 'https' || scheme === 'nbds'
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
  if (!config.value('loggerhead.console.enable')) return undefined
  // Browsers refuse the addresses that stand for all of them.
  return `${httpScheme(config)}://${formatAddress({ host: isWildcard(host) ? 'localhost' : host, port })}`
}
