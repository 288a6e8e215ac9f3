/**
 * Serves the API of Confluent's REST Proxy: v2, and of v3 the cluster, its topics and produce.
 * docs/reference/rest-proxy.md lists the guarantees and the differences.
 */
import { HttpError, type HttpHandler, pathOf } from '../../../base/http/http.ts'
import { apiError } from '../../api/failure.ts'
import { requireRouteRight } from '../../api/rights.ts'
import { type Routes, routeFinder } from '../../router.ts'
import type { Bus } from '../core/context.ts'
import { delegatedRoute, type ProxyRoute, ProxyTotals, proxyErrorOf, V2, V3 } from './call.ts'
import { ConsumerInstances } from './consumer-instances.ts'
import { CONSUMER_ROUTES } from './consumer-routes.ts'
import { METADATA_ROUTES } from './metadata.ts'
import { produceV2 } from './produce.ts'
import { produceStream } from './produce-stream.ts'

export const PROXY_ROUTES: Routes<ProxyRoute> = {
  'POST /topics/:topic': delegatedRoute(produceV2),
  'POST /topics/:topic/partitions/:partition': delegatedRoute(produceV2),
  'POST /v3/clusters/:cluster/topics/:topic/records': delegatedRoute(produceStream),
  ...CONSUMER_ROUTES,
  ...METADATA_ROUTES,
}
const findRoute = routeFinder(PROXY_ROUTES)

export function openProxy(bus: Bus): HttpHandler {
  const { host } = bus
  const [totals, instances] = [bus.part(ProxyTotals), bus.part(ConsumerInstances)]
  const { metrics } = host
  metrics.counter(
    'loggerhead_events_proxy_produced_total',
    'Records produced through the REST Proxy.',
    () => totals.produced,
  )
  metrics.counter(
    'loggerhead_events_proxy_polled_total',
    'Records returned by REST Proxy consumer instances.',
    () => totals.polled,
  )
  metrics.gauge(
    'loggerhead_events_proxy_consumers',
    'REST Proxy consumer instances on this broker.',
    () => instances.size,
  )

  return async request => {
    const path = pathOf(request.url).replace(/(?<=.)\/$/, '')
    try {
      const found = findRoute(request.method, path.split('/'))
      if (!('handler' in found)) throw unknownRoute(found.methods)
      const principal = await host.auth.authenticate(request)
      requireRouteRight(found.handler.right, { host, principal }, found.parameters)
      return await found.handler.serve({ bus, principal, request, parameters: found.parameters })
    } catch (error) {
      if (request.signal.aborted) throw error
      const { status, body } = proxyErrorOf(error, host)
      const given = error instanceof HttpError && error.response.headers
      const headers = { ...given, 'content-type': path.startsWith('/v3/') ? V3 : V2 }
      return { status, headers, body: JSON.stringify(body) }
    }
  }
}

function unknownRoute(methods: readonly string[]): HttpError {
  const allow = methods.join(', ')
  if (allow) return apiError(405, 'METHOD_NOT_ALLOWED', `this path supports only ${allow}`, { allow })
  return apiError(404, 'NOT_FOUND', 'the REST Proxy has no such route; the event bus is under /events/v1')
}
