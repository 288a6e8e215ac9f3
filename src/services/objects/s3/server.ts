/**
 * Answers the requests of the S3 API: parse, authenticate, route, authorize, handle.
 *
 * Invariants:
 * - Only a handler reads the body. So every refusal before it comes before `100 Continue`.
 * - A request without a signature can only read public objects, unless the port is open to its client.
 */
import type { HttpRequest, HttpResponse } from '../../../base/http/http.ts'
import type { CommandError } from '../../../blob-log/blob-log.ts'
import { parseEndpoint } from '../../endpoints.ts'
import type { BucketConfiguration, ConfigurationKind } from '../state/configuration.ts'
import { s3Error } from '../state/errors.ts'
import type { BucketLog } from '../state/machine.ts'
import { requireBucket } from '../store/buckets.ts'
import { type KeyLookup, keyLookupFor } from './auth/access-keys.ts'
import { authenticateS3, type VerifiedSignature } from './auth/authenticate.ts'
import { allows } from './auth/rights.ts'
import { S3_ANONYMOUS } from './auth/signing.ts'
import { corsHeadersOf, preflightOf } from './cors.ts'
import { isCrossSite, mayUseOpenPort, withSandboxHeaders } from './cross-site.ts'
import { errorResponse, toS3Error } from './error-response.ts'
import { withFaults } from './faults.ts'
import { S3Metrics } from './metrics.ts'
import type { S3Call, S3Context } from './operation.ts'
import { OPERATIONS } from './operations/index.ts'
import { openPayload, readPayload } from './payload/payload.ts'
import { isPublic } from './policy.ts'
import { parseRequest, type S3Request } from './request.ts'
import { routerOf } from './routing.ts'

/** The state of one request. The response to an error needs it too. */
interface Exchange {
  readonly http: HttpRequest
  readonly requestId: string
  operation?: string
  bucket?: BucketLog
  /** The headers of the CORS rule that allows the request. */
  cors?: Record<string, string> | undefined
}

const FOREIGN = 'Cross-origin requests are rejected unless the CORS rules of the bucket allow them.'

export class S3Server {
  readonly #context: S3Context
  readonly #metrics: S3Metrics
  readonly #route = routerOf(OPERATIONS)
  readonly #domains: readonly string[]
  readonly #idPrefix: string
  #requests = 0

  constructor(context: S3Context) {
    const { settings, random } = context.host
    const hosts = settings.value('loggerhead.s3.listeners').map(text => parseEndpoint(text).host)
    const names = ['localhost', ...hosts, ...settings.value('loggerhead.http.allowed.hosts')]
    this.#context = context
    this.#metrics = new S3Metrics(context)
    this.#domains = names.map(name => name.toLowerCase()).sort((a, b) => b.length - a.length)
    this.#idPrefix = random.bytes(4).toString('hex')
  }

  async respond(http: HttpRequest): Promise<HttpResponse> {
    const requestId = (this.#idPrefix + (this.#requests++).toString(16).padStart(8, '0')).toUpperCase()
    const exchange: Exchange = { http, requestId }
    const { clock } = this.#context.host
    const startedAt = clock.mono()
    let response: HttpResponse
    try {
      response = await this.#serve(parseRequest(http, this.#domains), exchange)
    } catch (error) {
      response = errorResponse(await this.#toS3Error(error, exchange), requestId)
    }
    this.#metrics.record(exchange.operation ?? 'Unknown', http, response, clock.mono() - startedAt)
    const headers = { vary: 'origin', ...response.headers, ...exchange.cors, 'x-amz-request-id': requestId }
    return { ...response, headers }
  }

  async #serve(request: S3Request, exchange: Exchange): Promise<HttpResponse> {
    const { host } = this.#context
    const { method, bucketName, key } = request
    if (request.headers.has('origin') && bucketName !== '')
      exchange.cors = corsHeadersOf(
        (await this.#settingOf(bucketName, 'cors')) ?? [],
        method,
        request.headers,
      )
    if (method === 'OPTIONS') return preflightOf(request.headers, exchange.cors !== undefined)
    const keys = keyLookupFor(host, exchange.http)
    const signed = authenticateS3(request, keys, host.clock.wall())
    const meant = signed ? { ...request, query: signed.query, headers: signed.headers } : request
    const operation = this.#route(meant)
    exchange.operation = operation.name
    const call = this.#callOf(request, exchange, keys, signed)
    const isDownload = operation.name === 'GetObject' || operation.name === 'HeadObject'
    const publicKey = isDownload && !call.query.has('versionId') ? key : undefined
    const { right } = operation
    if (right !== 'filtered' && right !== 'form') await call.authorize(right, bucketName, publicKey)
    else if (keys.isOpen && isCrossSite(request) && !exchange.cors) throw s3Error('AccessDenied', FOREIGN)
    const faults = host.testing.faultsFor(operation.name, bucketName)
    const handle = () => operation.handle(call)
    const response = await (faults?.length ? withFaults(faults, exchange.http, handle) : handle())
    return isDownload ? withSandboxHeaders(response, !keys.isOpen || isCrossSite(request)) : response
  }

  #callOf(
    request: S3Request,
    exchange: Exchange,
    keys: KeyLookup,
    signed: VerifiedSignature | undefined,
  ): S3Call {
    const { host, buckets } = this.#context
    const { http, requestId } = exchange
    const { bucketName, key } = request
    const { query, headers } = signed ?? request
    const principal = {
      user: signed?.user ?? S3_ANONYMOUS,
      userId: signed && host.auth.userIdOf(signed.user),
      host: http.clientHost,
    }
    const budget = host.backgroundWork
    const hasRight: S3Call['hasRight'] = (right, name) =>
      keys.isOpen
        ? mayUseOpenPort(request, exchange.cors !== undefined, right, name)
        : signed !== undefined && allows(host, principal, right, name, true)
    return {
      ...this.#context,
      bucketName,
      key,
      query,
      headers,
      keys,
      principal,
      isSigned: signed !== undefined,
      cause: { ...principal, requestId },
      signal: http.signal,
      bucket: async () => (exchange.bucket ??= await requireBucket(buckets, bucketName)),
      audit: ({ key: name = key, ...effect } = {}) =>
        host.auth.audit.record(principal, {
          action: exchange.operation!,
          target: name ? `${bucketName}/${name}` : bucketName,
          ...effect,
        }),
      hasRight,
      authorize: async (right, name, publicKey) => {
        if (hasRight(right, name)) return
        const mayBePublic = right === 'READ' && publicKey !== undefined
        if (mayBePublic && isPublic(await this.#settingOf(name, 'policy'), publicKey)) return
        if (keys.isOpen) throw s3Error('AccessDenied', FOREIGN)
        if (!signed) throw s3Error('AccessDenied', 'The request must be signed with an access key.')
        allows(host, principal, right, name) // only now is it a refusal for the log
        throw s3Error(
          'AccessDenied',
          `the user ${principal.user} needs the permission ${right} on the topic __bucket.${name}`,
        )
      },
      payload: algorithm => openPayload(borrowedParts(http), headers, signed, { budget, algorithm }),
      readBody: bytesMax =>
        readPayload(http.body, headers, signed, { budget, bytesMax, ignoresChecksum: query.has('uploadId') }),
    }
  }

  /** Returns undefined for a missing bucket too, because the caller may have no right to know of it. */
  async #settingOf<K extends ConfigurationKind>(
    bucketName: string,
    kind: K,
  ): Promise<BucketConfiguration[K] | undefined> {
    try {
      const bucket = await this.#context.buckets.find(bucketName)
      return (await bucket?.read('configuration', { kinds: [kind] }))?.[kind]
    } catch (error) {
      if (toS3Error(error, this.#context.host.logger).code === 'NoSuchBucket') return undefined
      throw error
    }
  }

  /** This broker may have used a deleted bucket, although its client has created the next one elsewhere. */
  async #toS3Error(error: unknown, { bucket }: Exchange): Promise<CommandError> {
    const { host, buckets } = this.#context
    const refusal = toS3Error(error, host.logger)
    if (refusal.code !== 'NoSuchBucket' || refusal.details.BucketName || !bucket) return refusal
    const { name, id } = bucket
    const isReplaced = await buckets.find(name, true).then(
      found => found !== undefined && found.id !== id,
      () => true,
    )
    return isReplaced
      ? s3Error('ServiceUnavailable')
      : s3Error('NoSuchBucket', undefined, { BucketName: name })
  }
}

/** Yields the parts of a body. Each is valid until the next one is asked for. */
async function* borrowedParts({ body, free }: HttpRequest): AsyncGenerator<Buffer> {
  for await (const part of body) {
    yield part
    free?.(part)
  }
}
