/** Chooses the handler of a request by its method and path, and makes responses with JSON. */
import { HttpError, type HttpResponse } from '../base/http/http.ts'
import type { KafkaError } from '../protocol/errors.ts'

/** The parts of a request's URL that a route does not fix. */
export interface RouteMatch {
  /** The decoded segments at the places where the route has `:name`, by name. */
  readonly parameters: Readonly<Record<string, string>>
  readonly query: URLSearchParams
}

export type Routes<Handler> = Readonly<Record<`${string} /${string}`, Handler>>

/**
 * Returns a function that finds the route for a method and the segments of a path. A segment `:name` in a
 * route matches any one segment that is not empty. The first route that matches counts, and HEAD matches GET.
 * Without a match, the function returns the methods that the path has. It throws an `HttpError` with status
 * 400 for a parameter that cannot be decoded.
 */
export function routeFinder<Handler>(handlers: Routes<Handler>) {
  const routes = Object.entries(handlers).flatMap(([route, handler]) => {
    const [method, path] = route.split(' ') as [string, string]
    const methods = method === 'GET' ? ['GET', 'HEAD'] : [method]
    return methods.map(method => ({ method, pattern: path.split('/'), handler }))
  })
  return (
    method: string,
    segments: readonly string[],
  ): { handler: Handler; parameters: RouteMatch['parameters'] } | { methods: string[] } => {
    const route = routes.find(route => route.method === method && matches(route.pattern, segments))
    if (route) return { handler: route.handler, parameters: parametersOf(route.pattern, segments) }
    const matching = routes.filter(({ pattern }) => matches(pattern, segments))
    return { methods: [...new Set(matching.map(({ method }) => method))] }
  }
}

function matches(pattern: readonly string[], segments: readonly string[]): boolean {
  return (
    pattern.length === segments.length &&
    pattern.every((part, index) => (part.startsWith(':') ? segments[index] !== '' : segments[index] === part))
  )
}

function parametersOf(pattern: readonly string[], segments: readonly string[]): Record<string, string> {
  const parameters: Record<string, string> = {}
  for (const [index, part] of pattern.entries()) {
    try {
      if (part.startsWith(':')) parameters[part.slice(1)] = decodeURIComponent(segments[index]!)
    } catch {
      throw new HttpError(jsonResponse(400, { error: `${part} is not percent-encoded UTF-8` }))
    }
  }
  return parameters
}

export function jsonResponse(status: number, body: object, more: HttpResponse['headers'] = {}): HttpResponse {
  const headers = { 'content-type': 'application/json; charset=utf-8', ...more }
  return { status, headers, body: `${JSON.stringify(body)}\n` }
}

/** Returns the status that tells a client whether to try again after an error of the broker. */
export function httpStatusOfError({ error }: KafkaError): number {
  if (/_AUTHORIZATION_FAILED$|^SASL_AUTHENTICATION_FAILED$/.test(error)) return 403
  if (error === 'UNKNOWN_TOPIC_OR_PARTITION') return 404
  if (error === 'MESSAGE_TOO_LARGE' || error === 'RECORD_LIST_TOO_LARGE') return 413
  return error.startsWith('INVALID_') ? 400 : 503
}
