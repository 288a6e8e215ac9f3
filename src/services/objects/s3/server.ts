/**
 * Answers the requests of the S3 API: parse, authenticate, route, authorize, handle.
 *
 * Invariant: only a handler reads the body. So every refusal before it comes before `100 Continue`.
 */
import type { HttpRequest, HttpResponse } from '../../../base/http.ts'
import type { Refusal } from '../../../blob-log/blob-log.ts'
import { parseEndpoint } from '../../endpoints.ts'
import { s3Error } from '../state/errors.ts'
import type { Bucket } from '../state/machine.ts'
import { requireBucket } from '../store/buckets.ts'
import { keyLookupFor } from './auth/access-keys.ts'
import { authenticate } from './auth/authenticate.ts'
import { ANONYMOUS } from './auth/signing.ts'
import { errorResponse, refusalFor } from './error-response.ts'
import type { S3Call, S3Context } from './operation.ts'
import { OPERATIONS } from './operations/index.ts'
import { openPayload, readPayload } from './payload/payload.ts'
import { parseRequest, type S3Request } from './request.ts'
import { routerOf } from './routing.ts'

/** What a request has found so far. An error needs it too. */
interface Exchange {
  readonly http: HttpRequest
  readonly requestId: string
  bucket?: Bucket
}

export class S3Server {
  readonly #context: S3Context
  readonly #route = routerOf(OPERATIONS)
  readonly #domains: readonly string[]
  readonly #idPrefix: string
  #requests = 0

  constructor(context: S3Context) {
    const { settings, random } = context.host
    const hosts = settings.value('loggerhead.s3.listeners').map(text => parseEndpoint(text).host)
    const names = ['localhost', ...hosts, ...settings.value('loggerhead.http.names')]
    this.#context = context
    this.#domains = names.map(name => name.toLowerCase()).sort((a, b) => b.length - a.length)
    this.#idPrefix = random.bytes(4).toString('hex')
  }

  async respond(http: HttpRequest): Promise<HttpResponse> {
    const requestId = (this.#idPrefix + (this.#requests++).toString(16).padStart(8, '0')).toUpperCase()
    const exchange: Exchange = { http, requestId }
    let response: HttpResponse
    try {
      response = await this.#serve(parseRequest(http, this.#domains), exchange)
    } catch (error) {
      response = errorResponse(await this.#refusalFor(error, exchange), requestId)
    }
    return { ...response, headers: { ...response.headers, 'x-amz-request-id': requestId } }
  }

  async #serve(request: S3Request, exchange: Exchange): Promise<HttpResponse> {
    const { http, requestId } = exchange
    const { host } = this.#context
    const { bucketName, key } = request
    const signed = authenticate(request, keyLookupFor(host, http), host.clock.wall())
    const { query, headers } = signed ?? request
    const operation = this.#route(request, headers)
    const principal = { user: signed?.user ?? ANONYMOUS, host: http.clientHost }
    const reading = { budget: host.turnBudget, ignoresChecksum: operation.name === 'CompleteMultipartUpload' }
    const call: S3Call = {
      ...this.#context,
      bucketName,
      key,
      query,
      headers,
      principal,
      isSigned: signed !== undefined,
      cause: { ...principal, requestId },
      signal: http.signal,
      bucket: async () => (exchange.bucket ??= await requireBucket(this.#context.buckets, bucketName)),
      authorize: async () => {},
      payload: algorithm => openPayload(http.body, headers, signed, { ...reading, algorithm }),
      readBody: bytesMax => readPayload(http.body, headers, signed, { ...reading, bytesMax }),
    }
    if (operation.right) await call.authorize(operation.right, bucketName, key || undefined)
    return operation.handle(call)
  }

  /** This broker may have used a deleted bucket, although its client has created the next one elsewhere. */
  async #refusalFor(error: unknown, { bucket }: Exchange): Promise<Refusal> {
    const { host, buckets } = this.#context
    const refusal = refusalFor(error, host.logger)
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
