/** Describes the routes of `/events/v1` as an OpenAPI 3.1 document. */
import * as v from 'valibot'
import type { HttpResponse } from '../../base/http/http.ts'
import { jsonResponse, type Routes } from '../router.ts'
import { BUS_API_PREFIX, OPENAPI_PATH } from './api.ts'
import { type BusRoute, route } from './core/route.ts'

/** Returns some routes, and one that describes them all. */
export function withOpenApiRoute(others: Routes<BusRoute>): Routes<BusRoute> {
  let response: Promise<HttpResponse> | undefined
  const routes = {
    ...others,
    [`GET ${OPENAPI_PATH}`]: route({
      summary: 'Returns this document.',
      responses: { 200: { description: 'The document.', schema: v.looseObject({ openapi: v.string() }) } },
      right: 'public',
      serve() {
        // Everybody may ask for it, so it is made only once.
        response ??= describe(routes)
        return response
      },
    }),
  }
  return routes
}

async function describe(routes: Routes<BusRoute>): Promise<HttpResponse> {
  const { openApiDocumentOf } = await import('../api/openapi.ts')
  return jsonResponse(200, openApiDocumentOf('The event bus of Loggerhead', BUS_API_PREFIX, { routes }))
}
