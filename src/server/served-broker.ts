/**
 * Starts a broker together with its HTTP server and the server of the key-value store.
 *
 * The HTTP server opens as soon as the broker has locked its data folders, and closes after the broker has
 * stopped. Health checks are therefore answered even during a long recovery, and while the broker stops. The
 * server of the store opens at the same time, so that the broker knows its port before it registers itself.
 * Its clients wait until the broker is ready.
 */
import type { HttpRequest, HttpResponse } from '../base/http.ts'
import type { Address } from '../base/network.ts'
import { type Broker, type StartOptions, startBroker } from '../broker/broker.ts'
import type { ConnectionLimiter } from '../broker/connections/connection-limiter.ts'
import { bodyBytesOf, type KeyValueStore } from '../broker/kv/key-value-store.ts'
import type { Config } from '../broker/settings/load.ts'
import { type Port, type PortHandlers, parseEndpoint } from '../services/port.ts'
import { authorizeMetrics } from './authentication.ts'
import { hostNamesOf } from './cross-site.ts'
import { openHealthPort } from './health-port.ts'
import { type OpenPort, openPort } from './port.ts'
import { type HealthReport, route, type Sources } from './routes.ts'

/** A running broker with its HTTP server. */
export interface ServedBroker {
  readonly broker: Broker
  /** The addresses of the HTTP server. Empty if the server is disabled. */
  readonly http: readonly Address[]
  /** The addresses of the key-value store. Empty if it is not served. */
  readonly store: readonly Address[]
  close(): Promise<void>
}

/** Starts a broker with its servers. If the broker cannot start, they are closed again. */
export async function startServedBroker(options: StartOptions): Promise<ServedBroker> {
  const phase = new Phase()
  const keys = Promise.withResolvers<KeyValueStore>()
  keys.promise.catch(() => {}) // there may be no clients that wait
  let server: OpenPort | undefined
  let store: OpenPort | undefined
  const onLocked = async (limiter: ConnectionLimiter) => {
    const { config } = options
    const port = storePortOf(config)
    const metrics = (request: HttpRequest) => route(request, phase)
    const context = { ...options, limiter, hostNames: hostNamesOf(config, [port]), metrics }
    server = await openHealthPort(context, metrics)
    store = await openPort(context, port, async () => storeHandlersOf(await keys.promise, config))
    return store.endpoints
  }
  try {
    const broker = await startBroker({ ...options, onLocked })
    phase.begin(broker)
    keys.resolve(broker.context.store)
    return {
      broker,
      http: server?.addresses ?? [],
      store: store?.addresses ?? [],
      async close() {
        phase.isStopping = true
        await store?.close()
        await broker.close().finally(() => server?.close())
      },
    }
  } catch (error) {
    keys.reject(error)
    await Promise.all([store?.close(), server?.close()])
    throw error
  }
}

function storePortOf(config: Config): Port {
  return {
    name: 'kv',
    title: 'the key-value store',
    setting: 'loggerhead.kv.listeners',
    endpoints: config.value('loggerhead.kv.listeners').map(parseEndpoint),
    advertised: config.value('loggerhead.kv.advertised.listeners').map(parseEndpoint),
    clients: 'clients of etcd',
    protection: 'a login is enabled (docs/guides/kv.md)',
    servesMetrics: true,
  }
}

async function storeHandlersOf(store: KeyValueStore, config: Config): Promise<PortHandlers> {
  const bodyBytesMax = bodyBytesOf(config)
  return {
    http: async request => store.answer({ ...request, body: await request.body.read(bodyBytesMax) }),
    grpc: await store.methods(),
    needsLogin: () => store.needsLogin(),
    limits: store.rpcLimits,
  }
}

/** The current phase of the broker, such as starting or stopping. The health endpoints report this phase. */
class Phase implements Sources {
  #broker: Broker | undefined
  #hasFailed = false
  isStopping = false

  begin(broker: Broker): void {
    this.#broker = broker
    void broker.failed.then(() => {
      this.#hasFailed = true
    })
  }

  health(): HealthReport {
    const checks = this.#broker?.health() ?? []
    const isRunning = this.#broker !== undefined && !this.#hasFailed && !this.isStopping
    const isReady = isRunning && checks.every(({ ok }) => ok)
    return { status: this.#status(isReady), isLive: !this.#hasFailed, isReady, checks }
  }

  metrics(): Promise<string> | undefined {
    return this.#broker?.metrics()
  }

  async authorize(request: HttpRequest): Promise<void> {
    if (this.#broker) await authorizeMetrics(request, this.#broker.context)
  }

  async answerAsEtcd(request: HttpRequest): Promise<HttpResponse | undefined> {
    if (this.isStopping || this.#hasFailed) return undefined
    return this.#broker?.context.store.answer({ ...request, body: Buffer.alloc(0) })
  }

  #status(isReady: boolean): string {
    if (this.#hasFailed) return 'failed'
    if (this.isStopping) return 'stopping'
    if (this.#broker === undefined) return 'starting'
    return isReady ? 'ready' : 'not ready'
  }
}
