/**
 * The rules for a request and its response that do not depend on the version of HTTP.
 *
 * Invariants:
 * - No invalid status or header leaves. The client gets status 500 instead.
 * - The function of a body is called exactly once, even if nobody reads what it writes.
 * - A client never gets a complete response whose body has failed, or has another length than announced.
 */

import { isRestartRequired } from '../restart-required.ts'
import { SMALL_MESSAGE_BYTES } from '../rpc.ts'
import type { SchedulingGroup } from '../scheduling/scheduling-group.ts'
import {
  type HttpBody,
  HttpError,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  isHeaderName,
  type WritePart,
} from './http.ts'
import type { RequestLane } from './http-lanes.ts'

const NOTHING: Buffer = Buffer.alloc(0)
/** The syntax of values (RFC 9110 §5). HTTP/2 also forbids space around one. */
const INVALID_VALUE = /[^\t -~\x80-\xff]|^[\t ]|[\t ]$/
/** The headers that belong to the server, because they describe the connection (RFC 9113 §8.2.2). */
const CONNECTION_HEADER = /^(?:connection|keep-alive|proxy-connection|te|trailer|transfer-encoding|upgrade)$/

const REASONS = {
  400: 'the request is incomplete\n',
  408: 'the request body is arriving too slowly\n',
  413: 'the request body is too large\n',
  500: 'the server could not handle the request\n',
  503: 'the server has no memory available for this request: try again later\n',
}

/** Returns the response with which a server itself refuses a request. */
export function refusalOf(status: keyof typeof REASONS): HttpResponse {
  return { status, headers: { 'content-type': 'text/plain; charset=utf-8' }, body: REASONS[status] }
}

/** Returns the response for what a handler has thrown. Other errors may have secrets in their messages. */
export function responseTo(error: unknown): HttpResponse {
  if (isRestartRequired(error)) return { ...refusalOf(503), body: `${error.message}\n` }
  return error instanceof HttpError ? error.response : refusalOf(500)
}

/** Calls a handler after its request has waited, unless the request only reads and its client has gone. */
export function handleUnlessAbandoned(handler: HttpHandler, request: HttpRequest): Promise<HttpResponse> {
  const isAbandoned = request.signal.aborted && (request.method === 'GET' || request.method === 'HEAD')
  return isAbandoned ? Promise.resolve(refusalOf(503)) : handler(request)
}

/** The body of a request that is not read, so that its client needs no memory. */
export const NO_BODY: HttpBody = {
  read: async () => Buffer.alloc(0),
  async *[Symbol.asyncIterator]() {},
}

/** Returns a text or bytes as a buffer. Bytes are not copied. */
export function bufferOf(part: string | Uint8Array): Buffer {
  if (Buffer.isBuffer(part)) return part
  return typeof part === 'string' ? Buffer.from(part) : Buffer.from(part.buffer, part.byteOffset, part.length)
}

/** The body of a request, as one version of HTTP receives it. */
export interface BodySource {
  /** Length of the body, if the client has announced it. */
  readonly contentLength: number | undefined
  /** Tells a client with `Expect: 100-continue` to send the body. */
  invite(): void
  readWhole(bytesMax: number): Promise<Buffer>
  readParts(): AsyncIterator<Buffer>
}

/** Returns the body that a handler gets. */
export function bodyOf(source: BodySource, lane: RequestLane, gone: AbortSignal): HttpBody {
  let isUsed = false
  const begin = () => {
    // The rest of a body must not look like the whole.
    if (isUsed) throw new Error('the body of a request can be read only once')
    isUsed = true
    source.invite()
  }
  return {
    async read(bytesMax) {
      if ((source.contentLength ?? 0) > bytesMax) throw new HttpError(refusalOf(413))
      begin()
      const body = await source.readWhole(bytesMax)
      const turn = lane.recordBody(body.length)
      if (turn) await turn
      if (body.length <= SMALL_MESSAGE_BYTES) return body
      // The handler parses it next, and hundreds of bodies may have ended in this turn.
      await lane.transfer.yield()
      if (gone.aborted) throw new HttpError(refusalOf(400))
      return body
    },
    [Symbol.asyncIterator]() {
      begin()
      return source.readParts()
    },
  }
}

/** A valid response. */
export interface Reply {
  readonly status: number
  /** The names are in lower case. */
  readonly headers: Readonly<Record<string, string>>
  /** All bytes that follow the headers. Undefined if they are streamed. */
  readonly bytes: Buffer | undefined
}

/** Returns what to send for a response to a request with this method. */
export function replyOf(response: HttpResponse, method: string): Reply {
  try {
    return validReplyOf(response, method === 'HEAD')
  } catch (error) {
    response.onError?.(error)
    return replyOf(refusalOf(500), method)
  }
}

function validReplyOf({ status, headers: given = {}, body = NOTHING }: HttpResponse, isHead: boolean): Reply {
  if (!Number.isInteger(status) || status < 200 || status > 599)
    throw new Error(`a response has the invalid status ${status}`)
  const headers: Record<string, string> = {}
  for (const [name, value] of Object.entries(given)) {
    // The message leaves out the value, which may be a secret.
    if (!isValidHeader(name, value))
      throw new Error(`a response has an invalid header ${JSON.stringify(name)}`)
    headers[name.toLowerCase()] = value
  }
  if (status === 204) delete headers['content-length'] // RFC 9110 §8.6
  if (status === 204 || status === 304) return { status, headers, bytes: NOTHING }
  if (typeof body === 'function') return { status, headers, bytes: isHead ? NOTHING : undefined }
  const bytes = bufferOf(body)
  headers['content-length'] ??= `${bytes.length}`
  if (isHead) return { status, headers, bytes: NOTHING }
  const length = Number(headers['content-length'])
  if (length !== bytes.length) throw lengthError(bytes.length, length)
  return { status, headers, bytes }
}

function isValidHeader(name: string, value: unknown): boolean {
  if (!isHeaderName(name) || typeof value !== 'string') return false
  const lower = name.toLowerCase()
  if (lower === 'content-length') return /^\d{1,15}$/.test(value)
  return !CONNECTION_HEADER.test(lower) && !INVALID_VALUE.test(value)
}

function lengthError(bytes: number, announced: number): Error {
  return new Error(`the body of a response has ${bytes} bytes, but its content-length is ${announced}`)
}

/** Takes a streamed body, as one version of HTTP sends it. */
export interface BodySink {
  /** The signal of the request. When it is aborted, nobody reads. */
  readonly signal: AbortSignal
  readonly budget: SchedulingGroup
  /** Sends a part. Resolves when the client is ready for more, or has gone. */
  write(part: string | Buffer, onSent?: () => void): Promise<void>
  /** Runs `work` when there is memory for its pieces. Does nothing if nobody reads. */
  withRoom(work: () => Promise<void>): Promise<void>
  /** Ends the response so that the client gets an error, and aborts the signal. */
  abort(): void
}

/**
 * Calls the function of a body, if the response has one. Never rejects. If the reply is not streamed, the
 * caller must abort the signal first.
 */
export async function streamBody(
  { body, onError }: HttpResponse,
  reply: Reply,
  sink: BodySink,
): Promise<void> {
  if (typeof body !== 'function') return
  const { signal, budget } = sink
  const fail = (error: unknown) => {
    if (signal.aborted) return
    sink.abort()
    onError?.(error)
  }
  const length = reply.headers['content-length']
  const measured = length === undefined ? undefined : measuredWriter(sink, Number(length), fail)
  const send = async (part: string | Buffer, onSent?: () => void) => {
    if (!signal.aborted) await (measured ?? sink).write(part, onSent)
    return budget.pause()
  }
  const write: WritePart = async (part, onSent) => {
    if (typeof part === 'string') return send(part)
    if (!(Symbol.asyncIterator in part)) return send(bufferOf(part), onSent)
    await sink.withRoom(async () => {
      // Dozens of responses may get their room in one turn, and the first piece is often the costliest.
      await budget.yield()
      if (signal.aborted) return
      for await (const piece of part) {
        await send(bufferOf(piece))
        if (signal.aborted) return
      }
    })
    return budget.pause()
  }
  try {
    await body(write)
    if (!signal.aborted) await measured?.end()
  } catch (error) {
    fail(error)
  }
}

/**
 * Returns a writer for a body with an announced length. It keeps the last byte until the end, because with
 * that byte a client of HTTP/1.1 takes the response for complete.
 */
function measuredWriter(sink: BodySink, length: number, fail: (error: Error) => void) {
  let written = 0
  let last = NOTHING
  return {
    async write(part: string | Buffer, onSent?: () => void): Promise<void> {
      const bytes = bufferOf(part)
      written += bytes.length
      if (written > length) return fail(lengthError(written, length))
      if (written < length || bytes.length === 0) return sink.write(bytes, onSent)
      last = Buffer.of(bytes.at(-1)!)
      return sink.write(bytes.subarray(0, -1), onSent)
    },
    end: async () => (written === length ? sink.write(last) : fail(lengthError(written, length))),
  }
}
