/**
 * Passes each request to the handler of its API, and returns the encoded response.
 *
 * As in Kafka, the broker closes the connection if it cannot serve a request at all: the API is unknown, the
 * version is not supported, or the body is malformed. ApiVersions is the exception. If a client requests an
 * unsupported version of ApiVersions, it gets UNSUPPORTED_VERSION in the format of version 0. So a newer
 * client learns which versions the broker supports.
 *
 * If a client is limited to a release of Apache Kafka, the same happens to whatever that release lacks.
 */

import type { BufferRef } from '../../base/buffer-pool.ts'
import { Histogram, SECONDS_BOUNDS } from '../../base/metrics.ts'
import { decodeLeading } from '../../protocol/codec.ts'
import { ErrorCode, truncateName } from '../../protocol/errors.ts'
import { encodeResponse, type ReceivedHeader, readRequestHeader } from '../../protocol/header.ts'
import type { KafkaRelease } from '../../protocol/kafka-releases.ts'
import { type ApiVersion, ApiVersions } from '../../protocol/messages/api-versions.ts'
import { DECODE_LIMITS, type DecodeLimits, Reader } from '../../protocol/reader.ts'
import { isOwnApi } from '../../protocol/schema.ts'
import { refuseAll } from '../requests/refuse-all.ts'
import type { AnyBody, HeldMemory } from '../requests/request-context.ts'
import type { ClientSession } from '../requests/session.ts'
import type { WireError } from '../requests/wire-error.ts'
import type { BrokerContext } from './broker-context.ts'
import type { KafkaHandler } from './handler.ts'

/** An error that closes the connection, because the request's API or version is not supported. */
class RefusedRequest extends Error {
  override name = 'RefusedRequest'
}

/** An encoded response, or null if the client expects none. */
export type EncodedResponse = Buffer[] | null

/** Strings are decoded into the heap in one turn. The longest names of 30,000 topics have less than half. */
const TEXT_BYTES_MAX = 16 << 20
/** The largest such fields are the assignments of a group, for which Kafka has 1 MiB by default. */
const COPIED_BYTES_MAX = 16 << 20

/** The number of requests that were served for one API, and how long they took. */
export interface ApiTraffic {
  readonly api: string
  requests: number
  readonly seconds: Histogram
}

/** Serves the requests of a connection. */
export interface RequestDispatcher {
  /** Returns the handler for a frame. Decodes only the API key. */
  handlerOf(frame: Buffer): KafkaHandler | undefined
  /** Serves one request. Throws or rejects if the connection must be closed. */
  dispatch(
    frame: Buffer,
    session: ClientSession,
    ref: BufferRef | null,
    holder: HeldMemory,
  ): EncodedResponse | Promise<EncodedResponse>
  /** Counts a request that was answered `ms` milliseconds after its arrival. */
  record(handler: KafkaHandler | undefined, ms: number): void
}

/** Serves requests, and counts them for each API. */
export class Dispatcher implements RequestDispatcher {
  readonly #broker: BrokerContext
  readonly #decodeLimits: DecodeLimits
  // These arrays are sparse, and indexed by API key.
  readonly #handlers: (KafkaHandler | undefined)[] = []
  readonly #traffic: ApiTraffic[] = []
  readonly #flexibleSince: (number | undefined)[] = []

  constructor(broker: BrokerContext, handlers: readonly KafkaHandler[]) {
    this.#broker = broker
    const { config } = broker
    this.#decodeLimits = {
      elementsMax: config.value('loggerhead.request.elements.max'),
      heapRatio: DECODE_LIMITS.heapRatio,
      textBytesMax: TEXT_BYTES_MAX,
      copiedBytesMax: COPIED_BYTES_MAX,
    }
    for (const handler of handlers) {
      this.#handlers[handler.api.key] = handler
      this.#traffic[handler.api.key] = {
        api: handler.api.name,
        requests: 0,
        seconds: new Histogram(SECONDS_BOUNDS),
      }
      this.#flexibleSince[handler.api.key] = handler.api.flexibleSince
    }
  }

  get traffic(): ApiTraffic[] {
    return Object.values(this.#traffic)
  }

  record(handler: KafkaHandler | undefined, ms: number): void {
    const traffic = handler && this.#traffic[handler.api.key]
    if (!traffic) return
    traffic.requests++
    traffic.seconds.observe(ms / 1_000)
  }

  handlerOf(frame: Buffer): KafkaHandler | undefined {
    return this.#handlers[frame.readUInt16BE(0)]
  }

  dispatch(
    frame: Buffer,
    session: ClientSession,
    ref: BufferRef | null,
    holder: HeldMemory,
  ): EncodedResponse | Promise<EncodedResponse> {
    const reader = new Reader(frame, 0, frame.length, this.#decodeLimits)
    const header = readRequestHeader(reader, this.#flexibleSince)
    const { apiKey, apiVersion, correlationId, clientId } = header
    session.usage?.recordRequest(clientId, frame.length)
    const handler = this.#handlers[apiKey]
    if (!handler) throw new RefusedRequest(`API key ${apiKey} is not supported`)
    const refusal = session.release && this.#refuseOutside(session.release, handler, header, frame, session)
    if (refusal) return refusal
    if (apiVersion < handler.refusedBelow || apiVersion > handler.versions[1]) {
      if (handler.api.key === ApiVersions.key) return refuseApiVersions(correlationId, this.#broker.apis())
      throw new RefusedRequest(`${handler.api.name} version ${apiVersion} is not supported`)
    }
    return handler.serve(reader, {
      broker: this.#broker,
      session,
      version: apiVersion,
      correlationId,
      clientId,
      bytes: frame.length,
      ref,
      holder,
    })
  }

  /**
   * Answers a request with an error in the form of its API, without serving it. Throws if the API is unknown.
   */
  refuse(frame: Buffer, error: WireError): EncodedResponse {
    const reader = new Reader(frame, 0, frame.length, this.#decodeLimits)
    const { apiKey, apiVersion: version, correlationId } = readRequestHeader(reader, this.#flexibleSince)
    const handler = this.#handlers[apiKey]
    if (!handler || version < handler.refusedBelow || version > handler.versions[1])
      throw new RefusedRequest(`API key ${apiKey} version ${version} is not supported`)
    const { api } = handler
    const request = decodeLeading(reader, api.request, version) as AnyBody
    return encodeResponse(api, version, correlationId, refuseAll(api, request, { version }, error))
  }

  /** Refuses a request as the release does, with a response or by throwing. Returns null if it serves it. */
  #refuseOutside(
    release: KafkaRelease,
    { api }: KafkaHandler,
    { apiVersion, correlationId, clientId }: ReceivedHeader,
    frame: Buffer,
    { clientHost, usage }: ClientSession,
  ): EncodedResponse {
    const versions = release.apis.get(api.name)
    const isListed = versions !== undefined && apiVersion >= versions[0] && apiVersion <= versions[1]
    if (isListed && !release.disabled.has(api.name)) return null
    if (api.key === ApiVersions.key) {
      const apiKeys = this.#broker.apis(false, release).filter(({ apiKey }) => apiKey === api.key)
      return refuseApiVersions(correlationId, apiKeys)
    }
    const kafka = `Kafka ${release.name} (loggerhead.kafka.version)`
    if (!versions) throw new RefusedRequest(`${kafka} does not support ${api.name}`)
    if (!isListed) throw new RefusedRequest(`${kafka} does not support version ${apiVersion} of ${api.name}`)
    const errorCode = ErrorCode.UNSUPPORTED_VERSION
    const errorMessage = `${kafka} has ${api.name} disabled by default`
    const client = { client: clientHost, clientId: truncateName(clientId ?? '') }
    this.#broker.logger.limited(errorMessage, { event: 'api-disabled', ...client }, errorMessage)
    usage?.recordError(api.name, errorCode, undefined)
    return this.refuse(frame, { errorCode, errorMessage })
  }
}

function refuseApiVersions(correlationId: number, apiKeys: readonly ApiVersion[]): EncodedResponse {
  return encodeResponse(ApiVersions, 0, correlationId, { errorCode: ErrorCode.UNSUPPORTED_VERSION, apiKeys })
}

/** Returns the APIs that ApiVersions currently lists, in the order of their keys. */
export function advertisedApis(
  handlers: readonly KafkaHandler[],
  broker: BrokerContext,
  includeOwn = false,
  release?: KafkaRelease,
): ApiVersion[] {
  return handlers
    .filter(({ api, isAdvertised }) => isAdvertised(broker) && (includeOwn || !isOwnApi(api)))
    .flatMap(({ api, versions }) => {
      const limits = release ? release.apis.get(api.name) : versions
      if (!limits) return []
      const [minVersion, maxVersion] = [Math.max(versions[0], limits[0]), Math.min(versions[1], limits[1])]
      return { apiKey: api.key, minVersion, maxVersion }
    })
    .sort((a, b) => a.apiKey - b.apiKey)
}
