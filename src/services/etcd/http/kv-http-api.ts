/**
 * Answers the clients of the key-value store that do not use gRPC.
 *
 * The store starts with the first request for keys. Until then, health, version and metrics are answered
 * without it.
 */

import { HttpError, type HttpRequest, type HttpResponse, pathOf, queryOf } from '../../../base/http/http.ts'
import { SMALL_MESSAGE_BYTES } from '../../../base/rpc.ts'
import { ALL_RIGHTS } from '../../../kv/access/kv-authorizer.ts'
import { KvError, type KvErrorName } from '../../../kv/errors.ts'
import type { AuditLog } from '../../../security/audit-log.ts'
import { type RouteMatch, type Routes, routeFinder } from '../../router.ts'
import { KvOpener, type KvOpenerOptions, servicesWithoutStore } from '../grpc/kv-opener.ts'
import type { KvServingNode } from '../grpc/kv-serving-node.ts'
import type { EtcdServices } from '../grpc/method.ts'
import { serveGateway } from './gateway.ts'
import { serveHealth, serveProbe, serveVersion } from './health.ts'
import { HttpTransactions, type HttpTransactionsOptions } from './http-transactions.ts'
import { KEY_ROUTES, KEYS_PATH, type KeyRequest } from './keys.ts'
import { httpStatusOf, kvFailureOf, kvJsonResponse, kvTextResponse, RequestError } from './responses.ts'

interface KeyApiCall extends KeyRequest, RouteMatch {
  readonly transactions: HttpTransactions
}

export const KEY_API_ROUTES: Routes<(call: KeyApiCall) => HttpResponse | Promise<HttpResponse>> = {
  ...KEY_ROUTES,
  'POST /kv/v1/transactions': call => call.transactions.begin(call),
  'POST /kv/v1/transactions/:id/commit': call => call.transactions.commit(call.parameters.id!, call),
  'DELETE /kv/v1/transactions/:id': call => call.transactions.rollBack(call.parameters.id!, call.store),
}
const findRoute = routeFinder(KEY_API_ROUTES)

/** The parameters of the paths that begin with `/kv/v1/`. */
export const KEY_API_PARAMETERS =
  'after isolation lease limit prefix redirect revision serializable transaction wait'.split(' ')
const PATHS_WITHOUT_STORE = ['/v3/maintenance/status', '/v3/auth/status', '/v3/auth/authenticate']
/** The errors after which a client needs to log in. */
const LOGIN_ERRORS: ReadonlySet<KvErrorName> = new Set(['USER_EMPTY', 'INVALID_TOKEN', 'LOGIN_FAILED'])

export interface ServedKv {
  readonly node: KvServingNode
  readonly services: EtcdServices
}

export interface KvHttpApiOptions extends HttpTransactionsOptions, KvOpenerOptions {
  readonly audit: AuditLog
  /** Opens the store if necessary. */
  readonly open: () => Promise<ServedKv>
}

export class KvHttpApi {
  readonly #options: KvHttpApiOptions
  readonly #transactions: HttpTransactions
  readonly #opening: KvOpener<ServedKv>

  constructor(options: KvHttpApiOptions) {
    this.#options = options
    this.#transactions = new HttpTransactions(options)
    this.#opening = new KvOpener(options, options.open)
  }

  /** Ends all transactions. */
  close(): void {
    this.#transactions.close()
  }

  /** Returns the body of a request. A client that has not logged in may send only a small one. */
  async readBody({ method, url, header, body }: HttpRequest, bytesMax: number): Promise<Buffer> {
    const mayBeLarge =
      (method === 'POST' || method === 'PUT') &&
      Number(header('content-length') ?? Infinity) > SMALL_MESSAGE_BYTES
    if (!mayBeLarge) return body.read(SMALL_MESSAGE_BYTES)
    try {
      await this.#options.authorizer.requireLogin(header)
    } catch (error) {
      // Without a length, it may still be a small request that needs no login.
      return body.read(SMALL_MESSAGE_BYTES).catch(() => {
        throw new HttpError(responseToError(error, url))
      })
    }
    return body.read(bytesMax)
  }

  async answer(request: HttpRequest<Buffer>): Promise<HttpResponse> {
    const [target, query] = [pathOf(request.url), queryOf(request.url)]
    const path = target.replace(/^\/v3beta\//, '/v3/')
    if (path.startsWith('/v3/')) return serveGateway(path, request, () => this.#servicesFor(path, request))
    if (path.startsWith('/kv/v1/')) return this.#answerKeys(path, query, request)
    switch (path) {
      case '/health':
        return onlyGet(request) ?? serveHealth(query, this.#options)
      case '/version':
        return onlyGet(request) ?? serveVersion()
    }
    const probe = await serveProbe(path, query, this.#options)
    return probe ? (onlyGet(request) ?? probe) : kvTextResponse(404, '404 page not found\n')
  }

  async #servicesFor(path: string, { header, signal }: HttpRequest<Buffer>): Promise<EtcdServices> {
    const hasFallback = PATHS_WITHOUT_STORE.includes(path)
    try {
      return (await this.#opening.wait({ headers: header, signal }, hasFallback)).services
    } catch (error) {
      if (hasFallback) return servicesWithoutStore(this.#options)
      throw error
    }
  }

  async #answerKeys(
    path: string,
    query: URLSearchParams,
    request: HttpRequest<Buffer>,
  ): Promise<HttpResponse> {
    try {
      requireKnownParameters(query)
      const { authorizer, audit, clock } = this.#options
      const { node } = await this.#opening.wait({ headers: request.header, signal: request.signal })
      const rights = authorizer.isOpenTo(request.header)
        ? ALL_RIGHTS
        : await authorizer.rightsOf(request.header)
      rights.requireLogin()
      const leader = query.get('redirect') === 'true' ? addressOfLeader(node) : undefined
      if (leader !== undefined) return { status: 307, headers: { location: `${leader}${request.url}` } }
      const { store } = node
      const route = findRoute(request.method, segmentsOf(path))
      if (!('handler' in route)) return responseWithoutRoute(route.methods)
      const transactions = this.#transactions
      const id = path.startsWith(KEYS_PATH) ? query.get('transaction') : null
      const transaction = id === null ? undefined : transactions.use(id, store)
      const call = {
        request,
        query,
        store,
        clock,
        authorizer,
        audit,
        rights,
        transaction,
        transactions,
        parameters: route.parameters,
      }
      return await route.handler(call)
    } catch (error) {
      if (error instanceof HttpError) return error.response
      return responseToError(error, path)
    }
  }
}

/** A key may have slashes, and bytes that are no text, so the router sees a placeholder instead. */
function segmentsOf(path: string): string[] {
  const hasKey = path.startsWith(`${KEYS_PATH}/`) && path !== `${KEYS_PATH}/`
  return (hasKey ? `${KEYS_PATH}/:key` : path.replace(/\/$/, '')).split('/')
}

function responseWithoutRoute(methods: readonly string[]): HttpResponse {
  if (methods.length === 0) return kvJsonResponse(404, { message: 'there is no such path' })
  const allow = methods.join(', ')
  return kvJsonResponse(405, { message: `use ${allow}` }, { allow })
}

/** The gateway has etcd's statuses. Only the API for keys asks for a password. */
function responseToError(error: unknown, path: string): HttpResponse {
  const failure = kvFailureOf(error)
  if (path.startsWith('/kv/v1/') && error instanceof KvError && LOGIN_ERRORS.has(error.error))
    return kvJsonResponse(401, failure, { 'www-authenticate': 'Basic realm="loggerhead"' })
  return kvJsonResponse(httpStatusOf(failure.code), failure)
}

/** Throws if a parameter is unknown. A write with a misspelt `transaction` must not take effect at once. */
function requireKnownParameters(query: URLSearchParams): void {
  const unknown = [...query.keys()].find(name => !KEY_API_PARAMETERS.includes(name))
  if (unknown !== undefined)
    throw new RequestError(
      `${unknown.slice(0, 100)} is not a known parameter: use ${KEY_API_PARAMETERS.join(', ')}`,
    )
}

/** Returns where the leader of the store is, unless it is this broker. */
function addressOfLeader({ leaderId, memberId, members }: KvServingNode): string | undefined {
  if (BigInt(leaderId) === memberId) return undefined
  return members().find(({ id }) => id === leaderId)?.clientUrls[0]
}

function onlyGet({ method }: HttpRequest<Buffer>): HttpResponse | undefined {
  return method === 'GET' ? undefined : kvTextResponse(405, 'Method Not Allowed\n', { allow: 'GET' })
}
