/**
 * The HTTP endpoints of a broker:
 *
 *     /health/live    200 while the process works; 503 if only a restart can help
 *     /health/ready   200 if the broker serves clients normally; otherwise 503 with the reasons
 *     /metrics        all metrics in the text format of Prometheus; `authentication` has who may read them
 *
 * A service may answer further paths; see `PortDescription.healthPaths` and `ServiceDefinition.httpPaths`.
 */
import { withoutReasons } from '../base/health-check.ts'
import { type HttpRequest, type HttpResponse, pathOf } from '../base/http/http.ts'
import { NO_BODY } from '../base/http/http-exchange.ts'
import type { Broker } from '../broker/broker.ts'
import { MONITORING_ONLY_FAILURE } from '../services/http-port-texts.ts'
import { jsonResponse } from '../services/router.ts'
import { authorizeMetrics, mayReadReasons } from './authentication.ts'
import { hideNames } from './hidden-names.ts'
import type { HostedService } from './hosted-service.ts'
import { notServedText } from './port-access.ts'

const PROMETHEUS_TEXT = 'text/plain; version=0.0.4; charset=utf-8'

/** Answers in every phase of the broker, also while it starts or stops. */
export class HealthRoutes {
  readonly #handlers = new Map<string, (request: HttpRequest, port: string) => Promise<HttpResponse>>([
    [
      '/health/live',
      async () => jsonResponse(this.#hasFailed ? 503 : 200, { status: this.#health().status }),
    ],
    ['/health/ready', request => this.#serveReadiness(request)],
    ['/metrics', (request, port) => this.#serveMetrics(request, port)],
  ])
  /** Scrapes that overlap share their text, and all get it in the same turn. */
  readonly #metricsWithNames = new WeakMap<Promise<string>, Promise<Buffer>>()
  readonly #metricsWithAliases = new WeakMap<Promise<string>, Promise<Buffer>>()
  readonly #services: readonly HostedService[]
  readonly #isOnlyForMonitoring: boolean
  #broker: Broker | undefined
  #hasFailed = false
  #waitsFor: () => string | undefined = () => undefined
  isStopping = false

  constructor(services: readonly HostedService[], isOnlyForMonitoring: boolean) {
    this.#isOnlyForMonitoring = isOnlyForMonitoring
    this.#services = services
  }

  get context(): Broker['context'] | undefined {
    return this.#broker?.context
  }

  join(reason: () => string | undefined): void {
    this.#waitsFor = () => (this.#broker ? undefined : reason())
  }

  begin(broker: Broker): void {
    this.#broker = broker
    void broker.failed.then(() => {
      this.#hasFailed = true
    })
  }

  /** `port` is the one that has verified the client's certificate. */
  readonly serve = (request: HttpRequest, port = 'http') =>
    this.#askService(request) ?? this.#serveOwn(request, port)

  async #serveOwn(request: HttpRequest, port: string): Promise<HttpResponse> {
    const path = pathOf(request.url)
    const handler = this.#handlers.get(path)
    if (!handler) return jsonResponse(404, { error: 'not found', paths: [...this.#handlers.keys()] })
    if (request.method === 'GET' || request.method === 'HEAD') return handler(request, port)
    return jsonResponse(405, { error: `${path} supports only GET and HEAD` }, { allow: 'GET, HEAD' })
  }

  #health() {
    const reason = this.#waitsFor()
    const ofStart = reason === undefined ? [] : [{ name: 'cluster', ok: false, reason }]
    const checks = this.#broker?.health() ?? ofStart
    const isReady = this.#isRunning && checks.every(({ ok }) => ok)
    return { status: this.#status(isReady), isReady, checks }
  }

  async #serveReadiness(request: HttpRequest): Promise<HttpResponse> {
    const { status, isReady, checks } = this.#health()
    const hasReasons = checks.some(({ reason }) => reason)
    const isHidden = hasReasons && this.#broker && !(await mayReadReasons(request, this.#broker))
    return jsonResponse(isReady ? 200 : 503, { status, checks: isHidden ? withoutReasons(checks) : checks })
  }

  async #serveMetrics(request: HttpRequest, port: string): Promise<HttpResponse> {
    if (!this.#broker) return jsonResponse(503, { error: 'the broker is starting' })
    const hasNames = await authorizeMetrics(request, this.#broker, port)
    const { cluster, random, backgroundWork } = this.#broker.context
    const encode = async (rendering: Promise<string>) => {
      if (hasNames) return Buffer.from(await rendering)
      // Without a key, a stranger could confirm a guessed name. All brokers have the cluster's UUID.
      const key = cluster.clusterUuid ? Buffer.from(cluster.clusterUuid) : random.bytes(16)
      return Buffer.from(await hideNames(await rendering, key, () => backgroundWork.yield()))
    }
    const encoded = hasNames ? this.#metricsWithNames : this.#metricsWithAliases
    const body = await encoded.getOrInsertComputed(this.#broker.metrics(), encode)
    return { status: 200, headers: { 'content-type': PROMETHEUS_TEXT }, body }
  }

  /** Returns the response of the service that has the path. Returns undefined if none has it. */
  #askService(request: HttpRequest): Promise<HttpResponse> | undefined {
    const path = pathOf(request.url)
    const prober = this.#services.find(({ port }) => port?.healthPaths?.test(path))
    const service = prober ?? this.#services.find(({ definition }) => definition.httpPaths?.test(path))
    if (!service) return undefined
    if (!prober && this.#isOnlyForMonitoring)
      return Promise.resolve(jsonResponse(404, MONITORING_ONLY_FAILURE))
    if (!prober && service.port?.endpoints.length === 0)
      return Promise.resolve(
        jsonResponse(403, { error: 'PORT_NOT_REACHABLE', message: notServedText(service.port) }),
      )
    if (!this.#isRunning) {
      const status = this.#status(false)
      return (
        service.serveFallback(request, status, this.#waitsFor()) ??
        Promise.resolve(jsonResponse(503, { status }))
      )
    }
    return service.load().then(({ http }) => http(prober ? { ...request, body: NO_BODY } : request))
  }

  get #isRunning(): boolean {
    return this.#broker !== undefined && !this.#hasFailed && !this.isStopping
  }

  #status(isReady: boolean): string {
    if (this.#hasFailed) return 'failed'
    if (this.isStopping) return 'stopping'
    if (this.#broker === undefined) return 'starting'
    return isReady ? 'ready' : 'not ready'
  }
}
