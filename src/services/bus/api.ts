/** Serves `/events/v1` through `api/pipeline`: to the clients of the port, and to other services. */
import * as v from 'valibot'
import { HttpError, type HttpRequest, type HttpResponse } from '../../base/http/http.ts'
import { NO_BODY } from '../../base/http/http-exchange.ts'
import type { Principal } from '../../security/authorizer.ts'
import { apiError } from '../api/failure.ts'
import { RoutePipeline } from '../api/pipeline.ts'
import { jsonResponse, type Routes } from '../router.ts'
import type { BusAccess } from './contract.ts'
import type { Bus } from './core/context.ts'
import { type BusRoute, route } from './core/route.ts'

const BUS_API_PREFIX = '/events/v1'
/** Tools look for the OpenAPI document here, so it is also served without the prefix. */
const OPENAPI_PATH = '/openapi.json'

export class BusApi {
  readonly pipeline: RoutePipeline<BusRoute>

  constructor(bus: Bus, routes: Routes<BusRoute>) {
    const { host } = bus
    // Everybody may ask for the document, so all share one text.
    let documentResponse: HttpResponse | undefined
    const openApiRoute = route({
      summary: 'Returns this document.',
      responses: { 200: { description: 'The document.', schema: v.looseObject({ openapi: v.string() }) } },
      right: 'public',
      serve: async () => {
        const document = await this.pipeline.describe('Loggerhead event bus', BUS_API_PREFIX)
        documentResponse ??= jsonResponse(200, document)
        return documentResponse
      },
    })
    this.pipeline = new RoutePipeline<BusRoute>(host, {
      routes: { ...routes, [`GET ${OPENAPI_PATH}`]: openApiRoute },
      prefix: BUS_API_PREFIX,
      port: 'own',
      respond: ({ route, input, call: { principal, request }, body }) =>
        route.serve(input, { bus, host, principal, request }, body),
    })
  }

  serve(request: HttpRequest): Promise<HttpResponse> {
    const { url } = request
    return this.pipeline.serve(
      url.startsWith(OPENAPI_PATH) ? { ...request, url: BUS_API_PREFIX + url } : request,
    )
  }

  /** Returns the routes for another service, which has authenticated the principal. */
  accessFor(principal: Principal, signal: AbortSignal): BusAccess {
    const header = (name: string) => (name === 'content-type' ? 'application/json' : undefined)
    return {
      request: async (method, path, fields = {}) => {
        const read = async (bytesMax: number) => {
          const bytes = Buffer.from(JSON.stringify(fields))
          if (bytes.length <= bytesMax) return bytes
          throw apiError(413, 'REQUEST_TOO_LARGE', `the request exceeds ${bytesMax} bytes`)
        }
        const request = { method, url: BUS_API_PREFIX + path, clientHost: principal.host, header, signal }
        const response = await this.pipeline.serve({ ...request, body: { ...NO_BODY, read } }, principal)
        if (response.status >= 300) throw new HttpError(response)
        return response.body === undefined ? undefined : JSON.parse(String(response.body))
      },
    }
  }
}
