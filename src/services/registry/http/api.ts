/**
 * Serves the REST API of Confluent's registry: finds the route of a request, and turns its result or its
 * error into a response. Every error is `{"error_code":N,"message":"…"}`.
 */
import {
  HttpError,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  pathOf,
  queryOf,
} from '../../../base/http/http.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import { type Routes, routeFinder } from '../../router.ts'
import type { HostAuth } from '../../service.ts'
import { RegistryError } from '../state/errors.ts'
import { RawText, RegistryCall, type RegistryContext, type RegistryRoute, route } from './call.ts'
import { DEFAULT_TYPE, responseTypeOf } from './media.ts'
import { RegistryRights } from './rights.ts'
import { schemaRoutes } from './schemas.ts'
import { contextNamed, scopeRoutes } from './scopes.ts'
import { subjectRoutes } from './subjects.ts'

/** The version of Confluent's registry whose responses this one has. */
const API_VERSION = '8.3.1'

const otherRoutes: Routes<RegistryRoute> = {
  'GET /': route('filtered', () => ({})),
  'POST /': route('filtered', () => ({})),
  'GET /v1/metadata/id': route('filtered', (_, { clusterId }) => ({
    scope: {
      path: [],
      clusters: { 'kafka-cluster': clusterId(), 'schema-registry-cluster': 'schema-registry' },
    },
  })),
  'GET /v1/metadata/version': route('filtered', () => ({ version: API_VERSION, commitId: 'loggerhead' })),
  'GET /v1/metadata/deployment': route('filtered', () => ({ attributes: [] })),
  // Serializers ask these first, and use the name of the topic if they find none.
  'GET /associations/resources/:namespace/:name': route('filtered', () => []),
  'GET /associations/resources/:id': route('filtered', () => []),
  'GET /associations/subjects/:subject': route('filtered', () => []),
}

export const REGISTRY_ROUTES = { ...schemaRoutes, ...subjectRoutes, ...scopeRoutes, ...otherRoutes }
const findRoute = routeFinder(REGISTRY_ROUTES)

/** Size of the parts in which a long list is sent. */
const PART_BYTES = 64 << 10

/** `onResponse` hears of each response, with its error if it has one. */
export function registryApi(
  auth: HostAuth,
  parts: RegistryContext,
  onResponse: (status: number, error?: RegistryError) => void,
): HttpHandler {
  return async request => {
    let type = DEFAULT_TYPE
    try {
      const rights = new RegistryRights(auth, await auth.authenticate(request))
      const route = routeOf(request)
      type = responseTypeOf(request.header('accept'))
      const response = responseOf(await callRoute(request, rights, parts, route), type)
      onResponse(response.status)
      return response
    } catch (thrown) {
      const error = registryErrorOf(thrown)
      onResponse(error.status, error)
      const headers = { ...(thrown instanceof HttpError && thrown.response.headers), 'content-type': type }
      return {
        status: error.status,
        headers,
        body: JSON.stringify({ error_code: error.code, message: error.message }),
      }
    }
  }
}

/** Returns the result of the route that a request names. */
export async function callRoute(
  request: Omit<HttpRequest, 'clientHost'>,
  rights: RegistryRights,
  parts: RegistryContext,
  { handler: { right, serve }, ...match } = routeOf(request),
): Promise<unknown> {
  const call = new RegistryCall(request, parts, { rights, right, ...match })
  try {
    if (typeof right === 'function') right(call)
    const result = await serve(call, parts)
    const detail = match.query.get('permanent') === 'true' ? 'permanent' : undefined
    if (request.method === 'DELETE')
      rights.audit({ action: 'DELETE in the registry', target: pathOf(request.url), detail })
    return result
  } finally {
    call.end()
  }
}

/** Finds the route of a request. `/contexts/NAME` may precede any path, and a slash may follow it. */
function routeOf({ method, url }: Pick<HttpRequest, 'method' | 'url'>) {
  const path = pathOf(url)
  const segments = path.split('/').filter(Boolean)
  const hasContext = segments[0] === 'contexts' && segments.length > 2
  const [, named] = hasContext ? segments.splice(0, 2) : []
  const found = findRoute(method, ['', ...(segments.length > 0 ? segments : [''])])
  if ('methods' in found) {
    if (found.methods.length === 0) throw new RegistryError('NOT_FOUND', `the registry has no path ${path}`)
    throw new RegistryError('METHOD_NOT_ALLOWED', `${path} supports only ${found.methods.join(', ')}`)
  }
  const context = named === undefined ? undefined : contextNamed(decode(named))
  return { ...found, context, query: queryOf(url) }
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment)
  } catch {
    throw new RegistryError('BAD_REQUEST', `${segment} is not percent-encoded UTF-8`)
  }
}

function responseOf(result: unknown, type: string): HttpResponse {
  if (result === null) return { status: 204 }
  const headers = { 'content-type': type }
  if (result instanceof RawText) return { status: 200, headers, body: result.text }
  if (!Array.isArray(result) || isShort(result)) return { status: 200, headers, body: JSON.stringify(result) }
  // The server makes the parts only while it has room, so clients that do not read cannot fill the memory.
  return { status: 200, headers, body: write => write(partsOf(result)) }
}

function isShort(entries: readonly unknown[]): boolean {
  let bytes = 0
  return entries.every(entry => {
    bytes += JSON.stringify(entry).length
    return bytes < PART_BYTES
  })
}

async function* partsOf(entries: readonly unknown[]): AsyncGenerator<string> {
  let part = '['
  for (const [index, entry] of entries.entries()) {
    part += (index > 0 ? ',' : '') + JSON.stringify(entry)
    if (part.length < PART_BYTES) continue
    yield part
    part = ''
  }
  yield `${part}]`
}

/** Returns the error that the client gets. Throws a bug again, which the server then logs. */
export function registryErrorOf(error: unknown): RegistryError {
  if (error instanceof RegistryError) return error
  if (error instanceof HttpError) {
    const { status, body } = error.response
    const text = String(body ?? error.message).trim()
    const message = text.startsWith('{') ? (JSON.parse(text) as { error: string }).error : text
    if (status !== 413) return new RegistryError(status, message)
    return new RegistryError(
      'SCHEMA_TOO_LARGE',
      `${message}: see loggerhead.schemas.schema.max.bytes`,
      'schemaBytesMax',
    )
  }
  if (!(error instanceof KafkaError)) throw error
  if (error.error === 'LEADER_NOT_AVAILABLE')
    return new RegistryError('NO_LEADER', `${error.message}: try again`)
  if (error.error === 'REQUEST_TIMED_OUT') return new RegistryError('TIMEOUT', `${error.message}: try again`)
  return new RegistryError('STORE_ERROR', `the topic _schemas cannot be used: ${error.message}`)
}
