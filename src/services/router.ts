/** Chooses the handler of a request by its method and path, and makes responses with JSON. */
import type { HttpHandler, HttpResponse } from '../base/http.ts'

/**
 * Returns a handler for fixed routes. It ignores the query, answers HEAD like GET, an unknown path with 404,
 * and a wrong method with 405.
 *
 * @example
 * router({ 'GET /version': async () => json(200, { version: 1 }) })
 */
export function router(routes: Readonly<Record<`${string} /${string}`, HttpHandler>>): HttpHandler {
  const byPath = new Map<string, Map<string, HttpHandler>>()
  for (const [route, handler] of Object.entries(routes)) {
    const [method, path] = route.split(' ') as [string, string]
    const byMethod = byPath.get(path) ?? new Map<string, HttpHandler>()
    byPath.set(path, byMethod.set(method, handler))
    if (method === 'GET' && !byMethod.has('HEAD')) byMethod.set('HEAD', handler)
  }
  return async request => {
    const path = request.url.split('?', 1)[0]!
    const byMethod = byPath.get(path)
    if (!byMethod) return json(404, { error: 'not found', paths: [...byPath.keys()] })
    const handler = byMethod.get(request.method)
    if (handler) return handler(request)
    const methods = [...byMethod.keys()]
    return json(
      405,
      { error: `${path} supports only ${methods.join(' and ')}` },
      { allow: methods.join(', ') },
    )
  }
}

export function json(status: number, body: object, more: HttpResponse['headers'] = {}): HttpResponse {
  const headers = { 'content-type': 'application/json; charset=utf-8', ...more }
  return { status, headers, body: `${JSON.stringify(body)}\n` }
}
