/** Describes the routes of `/events/v1` as an OpenAPI 3.1 document. */
import * as v from 'valibot'
import type { HttpResponse } from '../../base/http/http.ts'
import { json, type Routes } from '../router.ts'
import { DOCUMENT_PATH, PREFIX } from './api.ts'
import { type Route, route } from './core/route.ts'

/** Returns some routes, and one that describes them all. */
export function withDocument(others: Routes<Route>): Routes<Route> {
  let response: Promise<HttpResponse> | undefined
  const routes = {
    ...others,
    [`GET ${DOCUMENT_PATH}`]: route({
      summary: 'Returns this document.',
      input: v.strictObject({}),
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

async function describe(routes: Routes<Route>): Promise<HttpResponse> {
  const { documentOf } = await import('../api/openapi.ts')
  return json(200, documentOf('The event bus of Loggerhead', PREFIX, { routes }))
}
