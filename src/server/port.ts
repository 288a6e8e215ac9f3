/**
 * Opens the ports that serve HTTP and gRPC. This is the one place that binds their addresses, sets up TLS,
 * admits their connections and keeps webhooks and the pages of web sites away. It knows a port only by its
 * description. `tcp-port` binds the other ports in the same way.
 *
 * A port is either open on all its endpoints or on none. If a default port is in use, for example by another
 * broker, the broker starts without it. A port that the user has chosen must be free.
 */

import { logListenerError } from '../base/connection-fault.ts'
import { hasCode } from '../base/disk.ts'
import {
  HTTP1_CONNECTIONS_MAX,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type HttpServer,
  pathOf,
  type ServeOptions,
} from '../base/http/http.ts'
import { listenOnAll } from '../base/listen-on-all.ts'
import type { Address, Listener } from '../base/network.ts'
import { DEFAULT_RPC_LIMITS, type RpcMethod } from '../base/rpc.ts'
import type { TlsServer } from '../base/tls.ts'
import type { ConnectionLimiter } from '../broker/connections/connection-limiter.ts'
import type { Certificates } from '../certificates/certificates.ts'
import type { ListenerTls, ListenerTlsOptions } from '../certificates/listener-tls.ts'
import { KeyStoreError } from '../security/key-store/key-store-error.ts'
import { type Endpoint, formatEndpoint, hasTls } from '../services/endpoints.ts'
import { type Port, type PortHandlers, WEBHOOK_HEADER } from '../services/port.ts'
import { jsonResponse } from '../services/router.ts'
import { bindHosts, isLoopback } from '../settings/listeners.ts'
import { type Config, ConfigError } from '../settings/load.ts'
import { switchOf } from '../settings/service-switches.ts'
import { checksScraperPasswords } from './authentication.ts'
import type { BrokerInstance } from './broker-instance.ts'
import { refuseCrossSite } from './cross-site.ts'

/** The status of gRPC after which a client tries another server. */
const UNAVAILABLE = 14
const METRICS_PATH = /^\/metrics(\?|$)/

/** Thrown if a port cannot be opened. The message says what to do. */
export class PortError extends Error {
  override name = 'PortError'
}

/** The parts that all ports of a broker share. */
export interface PortContext extends Pick<ListenerTlsOptions, 'clock' | 'logger'> {
  readonly config: Config
  readonly http: HttpServer
  readonly certificates: Pick<Certificates, 'openPort' | 'byListener' | 'byPort' | 'renewer'>
  readonly limiter: Pick<ConnectionLimiter, 'admitTo' | 'admitFromReserve' | 'fitReserve'>
  /** The names that clients may have in `Host`, from `hostNamesOf`. */
  readonly hostNames: readonly string[]
  /** Answers a request for `/metrics` that has come to the port with this name. */
  readonly metrics: (request: HttpRequest, port: string) => Promise<HttpResponse>
  readonly instance?: BrokerInstance
}

export interface OpenPort {
  /** The bound addresses. Empty if the port has no endpoints, or if its default port is in use. */
  readonly addresses: readonly Address[]
  /** The endpoints of the description that are served, with the ports that were chosen for port 0. */
  readonly endpoints: readonly Endpoint[]
  /** Returns the memory that requests hold, on a port without HTTP. */
  heldBytes?(): number
  /** Stops listening, and closes all connections. */
  close(): Promise<void>
}

/** The sentences in which the log and errors speak of a port. */
export interface PortTexts {
  /** The setting that asks for TLS. */
  readonly tlsSetting: string
  readonly notServed: string
  readonly isOpen: ((port: number) => string) | undefined
  isInUse(endpoint: Endpoint): string
  cannotListen(endpoint: Endpoint, error: unknown): string
}

/**
 * Opens the port of a service. Throws a `PortError` if it cannot listen, and a `ConfigError` if it has no
 * certificate.
 *
 * `load` is called whenever a client needs the handlers, and the client waits for it.
 */
export function openPort(
  context: PortContext,
  port: Port,
  load: () => Promise<PortHandlers>,
): Promise<OpenPort> {
  const { config, limiter, hostNames, metrics, instance } = context
  const serve: HttpHandler = async request =>
    port.servesMetrics && METRICS_PATH.test(request.url)
      ? metrics(request, port.name)
      : (await load()).http(request)
  // Below the name of a bucket, every path is the key of an object.
  const handler = instance && !port.hasSubdomains ? instance.identifying(serve) : serve
  const isMonitoringPath = (path: string) =>
    path === '/metrics' ? port.servesMetrics === true : port.healthPaths?.test(path) === true
  const setting = port.originsSetting
  const streams = port.streamsSetting === undefined ? 0 : (config.anyValue(port.streamsSetting) as number)
  // Below a name without a dot, such as `app`, may be the names of web sites.
  const domains = port.hasSubdomains ? hostNames.filter(name => name.includes('.')) : []
  return bindPort(context, port, textsOf(port, config), {
    admit: limiter.admitTo(port.name, streams),
    http1: { connectionsMax: HTTP1_CONNECTIONS_MAX + streams },
    handler: refuseCrossSite(handler, {
      hostNames: [...hostNames, ...domains.map(name => `*.${name}`)],
      checksOrigins: port.checksOrigins,
      needsLogin: async () => (await load()).needsLogin?.() ?? false,
      isMonitoringPath,
      checksScraperPasswords: checksScraperPasswords(config),
      origins: setting === undefined ? undefined : { setting, allowed: config.anyValue(setting) as string[] },
    }),
    isUrgent: url => [port.healthPaths, port.heartbeatPaths].some(paths => paths?.test(pathOf(url))),
    carriesHeartbeats: port.heartbeatPaths !== undefined,
    async http2() {
      const { grpc = new Map(), limits } = await load()
      const wanted = config.value('connections.max.idle.ms')
      const idleMs = wanted < 0 ? Number.POSITIVE_INFINITY : wanted
      return { methods: grpc, limits: { ...DEFAULT_RPC_LIMITS, idleMs, ...limits } }
    },
  })
}

/** Serves HTTP on all endpoints of a port. Throws like `openPort`. */
export function bindPort(
  context: PortContext,
  port: Pick<Port, 'name' | 'setting' | 'endpoints'>,
  texts: PortTexts,
  options: ServeOptions,
): Promise<OpenPort> {
  return bindEndpoints(context, port, texts, (address, tls) =>
    context.http.serve(address, {
      ...options,
      handler: refuseWebhooks(options.handler),
      tls,
      failed: error => logListenerError(context.logger, error),
    }),
  )
}

/** Calls `listen` for each address of a port. Throws like `openPort`. */
export async function bindEndpoints(
  context: PortContext,
  { name, setting, endpoints }: Pick<Port, 'name' | 'setting' | 'endpoints'>,
  texts: PortTexts,
  listen: (address: Address, tls: TlsServer | undefined) => Promise<Listener>,
): Promise<OpenPort> {
  const { config, logger } = context
  const tls = endpoints.some(hasTls) ? await openTls(context, name, texts.tlsSetting) : undefined
  const listeners: Listener[] = []
  const served: Endpoint[] = []
  const close = async () => {
    tls?.close()
    await Promise.all(listeners.map(listener => listener.close()))
  }
  for (const endpoint of endpoints) {
    const serve = (address: Address) => listen(address, hasTls(endpoint) ? tls : undefined)
    try {
      listeners.push(...(await listenOnAll(bindHosts(endpoint.host), endpoint.port, serve)))
      served.push({ ...endpoint, port: listeners.at(-1)!.address.port })
    } catch (error) {
      await close()
      if (!hasCode(error, 'EADDRINUSE')) throw new PortError(texts.cannotListen(endpoint, error))
      const problem = texts.isInUse(endpoint)
      if (config.isChosen(setting)) throw new PortError(problem)
      logger.warn({ event: `${name}-port-taken`, port: endpoint.port }, `${texts.notServed}: ${problem}`)
      return { addresses: [], endpoints: [], close: async () => {} }
    }
  }
  if (texts.isOpen && config.value('authorizer.class.name') === '') {
    for (const { host, port } of served)
      if (!isLoopback(host)) logger.info({ event: `${name}-open`, host, port }, texts.isOpen(port))
  }
  return { addresses: listeners.map(({ address }) => address), endpoints: served, close }
}

/** A port may trust the machines of the cluster. A subscription would lend this trust to its creator. */
function refuseWebhooks(handler: HttpHandler): HttpHandler {
  const refusal = jsonResponse(403, {
    error: 'SINK_IS_BROKER',
    message: 'a Loggerhead port cannot be used as a sink',
  })
  return request =>
    request.header(WEBHOOK_HEADER) === undefined ? handler(request) : Promise.resolve(refusal)
}

async function openTls(context: PortContext, name: string, setting: string): Promise<ListenerTls> {
  try {
    return await context.certificates.openPort(
      name,
      context.hostNames.filter(host => !host.startsWith('*')),
    )
  } catch (error) {
    if (!(error instanceof KeyStoreError)) throw error
    throw new ConfigError([`${setting} requires TLS: ${error.message}`])
  }
}

export function textsOf(port: Port, config: Config): PortTexts {
  const { title, setting, clients = 'clients', protection = 'authorizer.class.name is set' } = port
  const origin = config.isChosen(setting) ? ` (${config.origin(setting)})` : ''
  const remedy = `or set ${switchOf(port.name)}=false to stop serving ${clients}`
  return {
    tlsSetting: setting,
    notServed: `${title} is disabled`,
    isOpen: port =>
      `${title} on port ${port} is open to every client that can reach it, unless ${protection}`,
    isInUse(endpoint) {
      const step = endpoint.port > 50_000 ? -10_000 : 10_000
      const other = formatEndpoint({ ...endpoint, port: endpoint.port + step })
      return `${setting}=${formatEndpoint(endpoint)}${origin} is in use: stop the program that uses the port, choose another one such as ${other}, ${remedy}`
    },
    cannotListen: (endpoint, error) =>
      `cannot listen on ${setting}=${formatEndpoint(endpoint)}${origin} (${String(error)}): choose another address, ${remedy}`,
  }
}

/** Returns the handlers that take the place of a service: status 503, or UNAVAILABLE with gRPC. */
export function unavailable(text: string, own?: Port['unavailable']): PortHandlers {
  const refuse: RpcMethod = {
    stream: () => Promise.reject(Object.assign(new Error(text), { code: UNAVAILABLE })),
  }
  return {
    http: async () =>
      own
        ? { status: 503, headers: { 'content-type': own.contentType }, body: own.body }
        : jsonResponse(503, { error: text }),
    grpc: { get: () => refuse, keys: () => new Map().keys() },
  }
}
