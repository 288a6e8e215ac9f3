/**
 * Serves the routes of our own JSON APIs: the console, the event bus, the exports and the certificates. Every
 * request takes the same steps:
 *
 *     find the route ─► authenticate ─► refuse changes in read-only mode ─► check the input ─► check the right
 *                    ─► serve ─► audit
 *
 * Invariants:
 * - No handler runs before the permission that its route declares is checked.
 * - Only a public route reads the body of a caller who has not authenticated.
 */
import { type HttpRequest, type HttpResponse, pathOf } from '../../base/http/http.ts'
import type { Principal } from '../../security/authorizer.ts'
import { READ_ONLY_PORT_TEXT } from '../http-port-texts.ts'
import { type Routes, routeFinder } from '../router.ts'
import type { Caller, HostAuth, ServiceHost } from '../service.ts'
import { apiError, apiFailureOf, responseToFailure } from './failure.ts'
import { checkInput, readJsonBody, readQuery } from './input.ts'
import { requireRouteRight } from './rights.ts'
import type { ApiCall, ApiRoute } from './route.ts'

export interface AuthorizedRequest<Route> {
  /** The route's key in its table. */
  readonly name: string
  readonly route: Route
  readonly input: unknown
  readonly body: unknown
  readonly isChange: boolean
  readonly call: ApiCall
}

export interface JsonApi<Route extends ApiRoute> {
  readonly routes: Routes<Route>
  /** What precedes the paths of the routes. */
  readonly prefix?: string
  /** The service's own port, or `loggerhead.http.port`, where the console's settings apply. */
  readonly port: 'own' | 'http'
  /** Whether methods other than GET send their `input` as a JSON object, and not in the URL. */
  readonly hasInputInBody?: boolean
  /** Replaces `host.auth.authenticate`, for an API with sessions. */
  authenticate?(request: HttpRequest, auth: HostAuth): Promise<Caller>
  /** Runs the route's handler, and turns its output into a response. */
  respond(authorized: AuthorizedRequest<Route>): Promise<HttpResponse>
}

export class RoutePipeline<Route extends ApiRoute> {
  /** The routes by their method and full path. */
  readonly routes: Routes<Route & { readonly name: string }>
  readonly #host: ServiceHost
  readonly #api: JsonApi<Route>
  readonly #findRoute
  #document: Promise<object> | undefined

  constructor(host: ServiceHost, api: JsonApi<Route>) {
    const { routes, prefix = '' } = api
    this.#host = host
    this.#api = api
    this.routes = Object.fromEntries(
      Object.entries(routes).map(([name, route]) => [name.replace(' ', ` ${prefix}`), { ...route, name }]),
    )
    this.#findRoute = routeFinder(this.routes)
  }

  /** Answers a request. Another service that has authenticated the client passes it as `caller`. */
  async serve(request: HttpRequest, caller?: Principal): Promise<HttpResponse> {
    const host = this.#host
    const api = this.#api
    let found: Route | undefined
    try {
      const { handler: route, parameters } = this.find(request.method, pathOf(request.url))
      found = route
      const principal = caller ?? (await this.#authenticate(route, request))
      const isGet = route.name.startsWith('GET ')
      const isChange = !isGet && !route.isSafe
      if (isChange && api.port === 'http' && host.auth.isHttpPortReadOnly)
        throw apiError(403, 'READ_ONLY', READ_ONLY_PORT_TEXT)
      const readBody = () => readJsonBody(request, host.backgroundWork, route.bodyBytesMax)
      const given =
        api.hasInputInBody && !isGet
          ? await readBody()
          : { ...readQuery(request.url, route.input), ...parameters }
      const input = checkInput(given, route.input)
      const body = route.body && checkInput(await readBody(), route.body)
      const call = { host, principal, request }
      requireRouteRight(route.right, call, input, body)
      const response = await api.respond({ name: route.name, route, input, body, isChange, call })
      if (route.isAudited ?? request.method === 'DELETE')
        host.auth.audit.record(principal, {
          action: route.name,
          target: fieldsOf(input),
          detail: fieldsOf(body),
        })
      return response
    } catch (error) {
      // A client that has gone makes its handler fail in many ways, and none of them is a bug.
      if (request.signal.aborted) throw error
      return (
        found?.respondToFailure?.(apiFailureOf(error, host), request, host) ?? responseToFailure(error, host)
      )
    }
  }

  /** The routes that this broker has, by their keys in the API's table. */
  get existingRoutes(): Routes<ApiRoute> {
    const all = Object.entries(this.#api.routes)
    return Object.fromEntries(all.filter(([, { exists }]) => exists?.(this.#host) !== false))
  }

  /** Returns the OpenAPI document. Everybody may ask for it, so it is made only once. */
  describe(title: string, url: string): Promise<object> {
    this.#document ??= import('./openapi.ts').then(({ openApiDocumentOf }) =>
      openApiDocumentOf(title, url, this.existingRoutes, this.#api.hasInputInBody),
    )
    return this.#document
  }

  /** Returns the route for a full path. Throws a refusal with status 404 or 405. */
  find(method: string, path: string) {
    const found = this.#findRoute(method, path.split('/'))
    if ('handler' in found && found.handler.exists?.(this.#host) !== false) return found
    const allow = 'methods' in found && found.methods.join(', ')
    if (allow) throw apiError(405, 'METHOD_NOT_ALLOWED', `this path supports only ${allow}`, { allow })
    const { routes, prefix } = this.#api
    const remedy =
      'GET /openapi.json' in routes
        ? `${prefix}/openapi.json lists them`
        : `use ${Object.keys(this.routes).join(', ')}`
    throw apiError(404, 'NOT_FOUND', `there is no route ${method} ${path.slice(0, 200)}: ${remedy}`)
  }

  #authenticate(route: Route, request: HttpRequest): Promise<Principal> | Caller {
    if (route.right === 'public') return { user: '', host: request.clientHost, proof: 'none' }
    const authenticate = route.authenticate ?? this.#api.authenticate
    if (authenticate) return authenticate(request, this.#host.auth)
    return this.#host.auth.authenticate(request, this.#api.port === 'http' ? 'http' : undefined)
  }
}

function fieldsOf(input: unknown): string {
  return Object.entries(input ?? {})
    .map(([name, value]) => `${name}=${typeof value === 'object' ? JSON.stringify(value) : value}`)
    .join(' ')
}
