/**
 * The HTTP endpoints of a broker:
 *
 *     /health/live    200 while the process works; 503 if only a restart can help
 *     /health/ready   200 if the broker serves clients normally; otherwise 503 with the reasons
 *     /metrics        all metrics in the text format of Prometheus; `authentication` has who may read them
 *
 * A service may answer further paths; see `PortDescription.healthPaths` and `ServiceDefinition.httpPaths`.
 */
import { ensureEntry } from '../base/collections/maps.ts'
import { type HealthCheck, withoutReasons } from '../base/health-check.ts'
import type { HttpHandler, HttpRequest, HttpResponse } from '../base/http/http.ts'
import { jsonResponse, router } from '../services/router.ts'

/** The health of a broker. */
export interface HealthReport {
  /** A summary for people: starting, ready, not ready, stopping or failed. */
  readonly status: string
  readonly isLive: boolean
  readonly isReady: boolean
  readonly checks: readonly HealthCheck[]
}

/** The functions that provide the health and the metrics of the broker. */
export interface MonitoringSources {
  health(): HealthReport
  /** Returns all metrics as text, or undefined while the broker is starting. */
  metrics(): Promise<string> | undefined
  /** Throws an `HttpError` if the client may not read the metrics. */
  authorize(request: HttpRequest): Promise<void>
  mayReadReasons(request: HttpRequest): Promise<boolean>
  /** Returns the response of the service that has the path. Returns undefined if none has it. */
  askService(request: HttpRequest): Promise<HttpResponse> | undefined
}

const PROMETHEUS_TEXT = 'text/plain; version=0.0.4; charset=utf-8'

/** Returns the handler of all these paths. */
export function healthRoutes(sources: MonitoringSources): HttpHandler {
  // Scrapes that overlap share their text, and all get it in the same turn.
  const encoded = new WeakMap<Promise<string>, Buffer>()
  const own = router({
    async 'GET /health/live'() {
      const { status, isLive } = sources.health()
      return jsonResponse(isLive ? 200 : 503, { status })
    },
    async 'GET /health/ready'(request) {
      const { status, isReady, checks } = sources.health()
      const isHidden = checks.some(({ reason }) => reason) && !(await sources.mayReadReasons(request))
      return jsonResponse(isReady ? 200 : 503, { status, checks: isHidden ? withoutReasons(checks) : checks })
    },
    async 'GET /metrics'(request) {
      await sources.authorize(request)
      const rendering = sources.metrics()
      if (!rendering) return jsonResponse(503, { error: 'the broker is starting' })
      const text = await rendering
      const body = ensureEntry(encoded, rendering, () => Buffer.from(text))
      return { status: 200, headers: { 'content-type': PROMETHEUS_TEXT }, body }
    },
  })
  return request => sources.askService(request) ?? own(request)
}
