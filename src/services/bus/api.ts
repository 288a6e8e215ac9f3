/**
 * Serves `/events/v1`. Every request takes the same steps, whatever its route:
 *
 *     find the route ─► authenticate ─► check the path, the query and a JSON body ─► serve
 */
import { HttpError, type HttpRequest, type HttpResponse, pathOf } from '../../base/http/http.ts'
import { NO_BODY } from '../../base/http/http-exchange.ts'
import type { Principal } from '../../security/authorizer.ts'
import { failureOf, refusal, responseToFailure } from '../api/failure.ts'
import { checkInput, readJson, readQuery } from '../api/input.ts'
import type { BusAccess } from '../bus-access.ts'
import { type Routes, routeFinder } from '../router.ts'
import type { Bus } from './core/context.ts'
import type { Route } from './core/route.ts'

export const PREFIX = '/events/v1'
/** Tools look for the OpenAPI document here, so it is also served without the prefix. */
export const DOCUMENT_PATH = '/openapi.json'

export class Api {
  readonly #bus: Bus
  readonly #find: ReturnType<typeof routeFinder<Route>>

  constructor(bus: Bus, routes: Routes<Route>) {
    this.#bus = bus
    this.#find = routeFinder(routes)
  }

  /** Answers a request. With `given`, the caller has authenticated the client already. */
  async serve(request: HttpRequest, given?: Principal): Promise<HttpResponse> {
    const bus = this.#bus
    const { host } = bus
    let route: Route | undefined
    try {
      const { handler, parameters } = this.#routeOf(request)
      route = handler
      const principal = given ?? (await (route.authenticate?.(request, bus) ?? host.authenticate(request)))
      const input = checkInput({ ...readQuery(request.url, route.input), ...parameters }, route.input)
      const body = route.body && checkInput(await readJson(request, host.turnBudget), route.body)
      return await route.serve(input, { bus, host, principal, request }, body)
    } catch (error) {
      // A client that has gone makes its handler fail in many ways, and none of them is a bug.
      if (request.signal.aborted) throw error
      return route?.respondToFailure?.(failureOf(error, host), request, bus) ?? responseToFailure(error, host)
    }
  }

  /** Returns the routes for another service, which has authenticated the principal. */
  accessFor(principal: Principal, signal: AbortSignal): BusAccess {
    const header = (name: string) => (name === 'content-type' ? 'application/json' : undefined)
    return {
      request: async (method, path, fields = {}) => {
        const read = async (bytesMax: number) => {
          const bytes = Buffer.from(JSON.stringify(fields))
          if (bytes.length <= bytesMax) return bytes
          throw refusal(413, 'REQUEST_TOO_LARGE', `the request has more than ${bytesMax} bytes`)
        }
        const request = { method, url: PREFIX + path, clientHost: principal.host, header, signal }
        const response = await this.serve({ ...request, body: { ...NO_BODY, read } }, principal)
        if (response.status >= 300) throw new HttpError(response)
        return response.body === undefined ? undefined : JSON.parse(String(response.body))
      },
    }
  }

  #routeOf({ method, url }: HttpRequest) {
    const path = pathOf(url)
    const found = this.#find(method, (path === DOCUMENT_PATH ? path : path.slice(PREFIX.length)).split('/'))
    if ('handler' in found) return found
    const allow = found.methods.join(', ')
    if (allow) throw refusal(405, 'METHOD_NOT_ALLOWED', `this path supports only ${allow}`, { allow })
    throw refusal(404, 'NOT_FOUND', `there is no such route: ${PREFIX}/openapi.json lists them`)
  }
}
