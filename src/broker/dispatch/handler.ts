/**
 * Defines how an API is served. All handlers are listed in `handlers/index.ts`, and only there: ApiVersions,
 * the documentation and the tests read that list.
 */

import { isPromise } from '../../base/built-ins.ts'
import { decodeLeading, encode } from '../../protocol/codec.ts'
import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { encodeResponse } from '../../protocol/header.ts'
import { RESPONSE_LIMITS, Reader } from '../../protocol/reader.ts'
import type { AnyApi, AnyField, Api, Decoded, Encodable, Fields } from '../../protocol/schema.ts'
import { Writer } from '../../protocol/writer.ts'
import { hasRules } from '../requests/access.ts'
import { audit, isAudited } from '../requests/audited-requests.ts'
import { authorize } from '../requests/authorize.ts'
import { forwardToController, serveConfirmed } from '../requests/forward.ts'
import { budgetOf, MeteredRequest } from '../requests/metered-request.ts'
import { measureStrings } from '../requests/oversized-strings.ts'
import { cachedResponseShape, refuseAll } from '../requests/refuse-all.ts'
import { type AnyBody, memoryOf, type PendingResponse } from '../requests/request-context.ts'
import { REQUEST_ENTRY_BYTES } from '../requests/request-resources.ts'
import { findFailed, topicOfEntry } from '../requests/response-shape.ts'
import { ALWAYS_CHECKED, type ApiWithRight, rightOf } from '../requests/rights.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import type { BrokerContext, HandlerContext } from './broker-context.ts'

/** An encoded response, or null if the client expects none. */
type PendingFrame = Buffer[] | null | Promise<Buffer[] | null>

/** The handler of one API. */
export interface KafkaHandler {
  readonly api: AnyApi
  /** The first and the last version that ApiVersions lists. */
  readonly versions: readonly [number, number]
  /**
   * Returns whether ApiVersions currently lists this API. Its requests are served even if it is not listed.
   */
  isAdvertised(broker: BrokerContext): boolean
  /**
   * The first version that the broker serves. ApiVersions can also list lower versions, although the broker
   * refuses them. If they were missing from the list, some clients would draw wrong conclusions (see
   * `handlers/produce.ts`).
   */
  readonly refusedBelow: number
  /** Remarks for docs/reference/apis.md, which say what is missing or differs from Kafka. */
  readonly notes: string
  /**
   * Whether requests of this API may overlap on a connection. If so, the next one can start while an earlier
   * one still waits for the disk.
   */
  readonly overlaps: boolean
  /**
   * Whether the handler may read the request's frame until it has responded or the connection has closed.
   * This is true if the request has a field of type `records`, because such a field is a slice of the frame.
   * All other fields are copied when they are decoded.
   */
  readonly keepsFrame: boolean
  /** Whether a request may wait for other clients, as long as its own client chooses. */
  readonly waits: boolean
  /** Decodes a request, serves it, and encodes the response. */
  serve(reader: Reader, context: HandlerContext): PendingFrame
}

interface HandlerParts<Request, Response> {
  versions: readonly [number, number]
  isAdvertised?(broker: BrokerContext): boolean
  refusedBelow?: number
  notes?: string
  overlaps?: boolean
  /**
   * How a request is counted towards the broker's memory (`metered-request`). By default, a large request has
   * its memory until it is answered.
   *
   * - `query`: its response is counted too. It may be served twice, so it must be idempotent.
   * - `poll`: the client chooses how long it waits. It must end early if others wait for its memory.
   * - `dialog`: it waits for other clients or for a login, so it is not counted, and must keep nothing large.
   */
  kind?: 'query' | 'poll' | 'dialog'
  /** Returns the number of entries that a request has without naming them, such as those of its session. */
  impliedEntries?(request: Request, context: HandlerContext): number
  /** Whether the response has an `EncodedArray`. An interceptor gets it decoded. */
  encodesParts?: boolean
  /** Whether only the controller can serve this API, or a request. Other brokers pass such requests on. */
  isForController?: boolean | ((request: Request, context: HandlerContext) => boolean)
  /** Checks what the controller cannot. If it rejects, the whole request is refused. */
  beforeForward?(request: Request, context: HandlerContext): Promise<void>
  handle(request: Request, context: HandlerContext): Response | null | Promise<Response | null>
}

/** An API with the parts of its handler. Only these need the types of its messages. */
type ServedApi = HandlerParts<AnyBody, AnyBody> & { readonly api: AnyApi }

/**
 * Creates the handler of an API. TypeScript derives the types of the request and the response from the
 * schema. An API that is missing in the table of rights is a type error.
 */
export function handler<Request extends Fields, Response extends Fields>(
  api: Api<Request, Response, ApiWithRight>,
  declared: HandlerParts<Decoded<Request>, Encodable<Response>>,
): KafkaHandler {
  const plain = { ...declared, api } as ServedApi
  const parts = isAudited(api) ? withAudit(plain) : plain
  const keepsFrame = Object.values(api.request.fields).some(hasRecords)
  return {
    api,
    versions: parts.versions,
    isAdvertised: parts.isAdvertised ?? (() => true),
    refusedBelow: parts.refusedBelow ?? parts.versions[0],
    notes: parts.notes ?? '',
    overlaps: parts.overlaps ?? false,
    keepsFrame,
    waits: rightOf(api.name).waits === true,
    serve(reader, context) {
      const { position } = reader
      const request = decodeLeading(reader, api.request, context.version)
      const joinedLength = measureStrings(request, reader)
      if (joinedLength instanceof KafkaError) return refuse(api, request, context, joinedLength)
      const entries = reader.elements + (parts.impliedEntries?.(request, context) ?? 0)
      // Strings and bytes are copied out of the frame, and many of them again into keys and the response.
      const copiedBytes = Math.max(joinedLength, keepsFrame ? reader.textBytes : context.bytes)
      const requestBytes = entries * REQUEST_ENTRY_BYTES + 2 * copiedBytes
      const isSmall = requestBytes <= memoryOf(context).resources.smallBytesMax
      if (parts.kind === 'dialog' || (isSmall && parts.kind !== 'query'))
        return serveDecoded(parts, request, context)
      return serveMetered(parts, { request, requestBytes, reader, position }, context)
    },
  }
}

function withAudit(parts: ServedApi): ServedApi {
  return {
    ...parts,
    async handle(request, context) {
      const response = await parts.handle(request, context)
      if (response) audit(parts.api, request, response, context)
      return response
    },
  }
}

function serveMetered(
  parts: ServedApi,
  received: { request: AnyBody | undefined; requestBytes: number; reader: Reader; position: number },
  context: HandlerContext,
): Promise<Buffer[] | null> {
  const { api } = parts
  const { reader, position, requestBytes } = received
  const { polling, serving } = memoryOf(context).resources
  const decoded = () =>
    (received.request ??= decodeLeading(reader.from(position), api.request, context.version))
  const work = {
    api: api.name,
    isQuery: parts.kind === 'query',
    overlaps: parts.overlaps ?? false,
    expectsResponse: expectsResponse(decoded()),
    memory: parts.kind === 'poll' ? polling : serving,
    requestBytes,
    forget: () => (received.request = undefined),
    decode: decoded,
    serve: () => serveDecoded(parts, decoded(), context),
    refuse: (error: KafkaError) => refuse(api, decoded(), context, error),
  }
  return new MeteredRequest(work, context).serve()
}

function serveDecoded(parts: ServedApi, request: AnyBody, context: HandlerContext): PendingFrame {
  if (context.broker.throttle.countsTime) return serveTimed(parts, request, context)
  const { api } = parts
  const answer = answerTo(parts, request, context)
  if (context.budget) return respondAfterPause(api, answer, context, parts.kind === 'query')
  if (isPromise(answer)) return answer.then(response => response && respond(api, response, context))
  return answer && respond(api, answer, context)
}

/** A response that took long to build takes long to encode, so it gets a turn of its own for that. */
async function respondAfterPause(
  api: AnyApi,
  answer: PendingResponse,
  context: HandlerContext,
  isQuery: boolean,
): Promise<Buffer[] | null> {
  const response = await answer
  const budget = budgetOf(context)
  // A listing that was not counted must not stay on the heap while it waits behind hundreds like it.
  if (!isQuery || budget.responseBytes > 0) await budget.pause()
  return response && respond(api, response, context)
}

/**
 * Answers a whole request with an error. Throws, and so closes the connection, if the client would miss it.
 */
function refuse(api: AnyApi, request: AnyBody, context: HandlerContext, error: KafkaError): Buffer[] {
  const writer = new Writer(true)
  const refusal = refuseAll(api, request, context, wireErrorOf(error, context.broker))
  const response = respond(api, refusal, context, writer)
  if (writer.firstErrorCode !== ErrorCode.NONE && expectsResponse(request)) return response
  throw new Error(`${error.message} ${api.name} is not served`)
}

/** Only Produce has the field. */
const expectsResponse = (request: AnyBody) => request.acks !== 0

/** Returns whether the field, or any field inside it, is of type `records`. */
function hasRecords({ kind, element, fields }: AnyField): boolean {
  if (kind === 'records') return true
  return (element !== undefined && hasRecords(element)) || Object.values(fields ?? {}).some(hasRecords)
}

function answerTo(parts: ServedApi, request: AnyBody, context: HandlerContext): PendingResponse {
  const { interceptor } = context.broker
  if (interceptor === undefined) return serveHere(parts, request, context)
  const { api } = parts
  const handle = (body: AnyBody) => serveHere(parts, body, context)
  const handlePlainly = async (body: AnyBody) => {
    const bytes = encode(api.response, context.version, (await handle(body))!)
    return decodeLeading(new Reader(bytes, 0, bytes.length, RESPONSE_LIMITS), api.response, context.version)
  }
  const call = { api, request, context, handle: parts.encodesParts ? handlePlainly : handle }
  return interceptor.serve(call)
}

/** Serves a request, as far as the client has the rights. */
function serveHere(parts: ServedApi, request: AnyBody, context: HandlerContext): PendingResponse {
  if (!hasRules(context.broker) && !ALWAYS_CHECKED.has(parts.api.name))
    return serveAllowed(parts, request, context)
  return authorize(parts.api, request, context, body => serveAllowed(parts, body, context))
}

/** Serves a request on this broker, or lets the controller serve it. */
function serveAllowed(parts: ServedApi, request: AnyBody, context: HandlerContext): PendingResponse {
  const { cluster } = context.broker
  const { api, isForController = false } = parts
  const isControllers =
    typeof isForController === 'function' ? isForController(request, context) : isForController
  if (!isControllers || !cluster.hasOthers) return parts.handle(request, context)
  const handle = async () => parts.handle(request, context)
  return cluster.isController
    ? serveConfirmed(api, request, context, handle)
    : forwardToController(api, request, context, () => parts.beforeForward?.(request, context))
}

/**
 * Serves a request and counts its time towards the client's quota. Used while any client has a quota on
 * request time. Only the time until the handler first waits is counted.
 */
function serveTimed(parts: ServedApi, request: AnyBody, context: HandlerContext): PendingFrame {
  const { broker } = context
  const begun = broker.clock.mono()
  const answer = answerTo(parts, request, context)
  const busyMs = broker.clock.mono() - begun
  const finish = (response: AnyBody | null) => {
    const throttleTimeMs = broker.throttle.worked(context, busyMs)
    return response && respond(parts.api, withThrottleTime(response, throttleTimeMs), context)
  }
  return isPromise(answer) ? answer.then(finish) : finish(answer)
}

/** Returns the response with the longer of two throttle times: the response's own one and the given one. */
function withThrottleTime(response: AnyBody, throttleTimeMs: number): AnyBody {
  const own = typeof response.throttleTimeMs === 'number' ? response.throttleTimeMs : 0
  return throttleTimeMs > own ? { ...response, throttleTimeMs } : response
}

/**
 * Encodes a response, and notes its first error for the console's list of clients.
 *
 * Hot path: the encoder visits every error code anyway, so a success is not searched for errors.
 */
function respond(
  api: AnyApi,
  response: AnyBody,
  context: HandlerContext,
  writer = new Writer(true),
): Buffer[] {
  const parts = encodeResponse(api, context.version, context.correlationId, response, writer)
  const code = writer.firstErrorCode
  // Every member of a group gets MEMBER_ID_REQUIRED once, as the first step of joining.
  if (code !== ErrorCode.NONE && code !== ErrorCode.MEMBER_ID_REQUIRED)
    context.session.usage?.recordError(api.name, code, failedTopicOf(api, response, code, context))
  return parts
}

function failedTopicOf(api: AnyApi, response: AnyBody, code: number, { broker, version }: HandlerContext) {
  const { levels } = cachedResponseShape(api, version)
  const failed = levels[0]?.subject === 'topic' ? findFailed(response, levels, code) : undefined
  return failed && topicOfEntry(failed, id => broker.cluster.metadata.findTopicById(id)?.name)
}
