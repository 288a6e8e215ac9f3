/**
 * The HTTP endpoints of a broker:
 *
 *     /health/live    200 while the process works; 503 if only a restart can help
 *     /health/ready   200 if the broker serves clients normally; otherwise 503 with the reasons
 *     /metrics        all metrics in the text format of Prometheus; `authentication` has who may read them
 *
 * `/health`, `/livez` and `/readyz` are those of the key-value store, because etcd has them beside its
 * metrics.
 */
import type { HttpRequest, HttpResponse } from '../base/http.ts'
import type { HealthCheck } from '../broker/metrics/health.ts'

/** The health of a broker. */
export interface HealthReport {
  /** A summary for people: starting, ready, not ready, stopping or failed. */
  readonly status: string
  readonly isLive: boolean
  readonly isReady: boolean
  readonly checks: readonly HealthCheck[]
}

/** The functions that provide the health and the metrics of the broker. */
export interface Sources {
  health(): HealthReport
  /** Returns all metrics as text, or undefined while the broker is starting. */
  metrics(): Promise<string> | undefined
  /** Throws an `HttpError` if the client may not read the metrics. */
  authorize(request: HttpRequest): Promise<void>
  /** Returns the answer of the key-value store to a probe, or undefined unless the broker runs. */
  answerAsEtcd(request: HttpRequest): Promise<HttpResponse | undefined>
}

const PATHS = ['/health/live', '/health/ready', '/metrics'] as const
const ETCD_PROBE = /^\/(?:health|(?:livez|readyz)(?:\/\w+)?)$/
const PROMETHEUS_TEXT = 'text/plain; version=0.0.4; charset=utf-8'

/** Answers one HTTP request. */
export async function route(request: HttpRequest, sources: Sources): Promise<HttpResponse> {
  const { method, url } = request
  const path = url.split('?', 1)[0]!
  if (ETCD_PROBE.test(path))
    return (await sources.answerAsEtcd(request)) ?? json(503, { status: sources.health().status })
  if (!(PATHS as readonly string[]).includes(path)) return json(404, { error: 'not found', paths: PATHS })
  if (method !== 'GET' && method !== 'HEAD') {
    return json(405, { error: `${path} supports only GET and HEAD` }, { allow: 'GET, HEAD' })
  }
  if (path === '/metrics') {
    await sources.authorize(request)
    const text = await sources.metrics()
    return text === undefined
      ? json(503, { error: 'the broker is starting' })
      : { status: 200, headers: { 'content-type': PROMETHEUS_TEXT }, body: text }
  }
  const { status, isLive, isReady, checks } = sources.health()
  const ok = path === '/health/live' ? isLive : isReady
  return json(ok ? 200 : 503, path === '/health/live' ? { status } : { status, checks })
}

export function json(status: number, body: object, more: HttpResponse['headers'] = {}): HttpResponse {
  const headers = { 'content-type': 'application/json; charset=utf-8', ...more }
  return { status, headers, body: `${JSON.stringify(body)}\n` }
}
