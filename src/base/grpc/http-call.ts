/**
 * One request with HTTP/2 that does not use gRPC. It gets the same answer as with HTTP/1.1.
 *
 * The handler begins with the headers. The client's window grows only as the handler reads the body.
 *
 * If a body fails after its status is sent, the stream is reset. So the client cannot take a part of it for
 * the whole.
 */

import { constants } from 'node:http2'
import { HttpError, type HttpHandler, type HttpResponse } from '../http/http.ts'
import {
  type BodySource,
  bodyOf,
  bufferOf,
  refusalOf,
  replyOf,
  responseTo,
  streamBody,
} from '../http/http-exchange.ts'
import type { RequestLane } from '../http/http-lanes.ts'
import type { Connection } from '../network.ts'
import { CERTIFICATE_SUBJECT, CLIENT_HOST, CONNECTION_ID, connectionIdOf } from '../rpc.ts'
import { GrowingBuffer } from './grpc-messages.ts'
import {
  type Http2Stream,
  REQUEST_WINDOW,
  type RequestHeaders,
  SMALL_REQUEST_BYTES,
  type StreamEvents,
} from './http2-stream.ts'

/** Number of bytes by which a client may be ahead of a handler that reads part by part, if there is room. */
const READ_AHEAD_BYTES = 256 << 10

type Client = Pick<Connection, 'remote' | 'certificateSubject'>

export class HttpCall implements StreamEvents, BodySource {
  hasBegun = false
  readonly #stream: Http2Stream
  readonly #headers: RequestHeaders
  readonly #client: Client
  readonly #lane: RequestLane
  /** The bytes of the body that the handler has not taken yet. */
  #unread = new GrowingBuffer()
  #hasWholeBody = false
  #hasReserved = false
  /** Wakes the handler. Undefined unless it waits for the body. */
  #wake: (() => void) | undefined

  constructor(
    stream: Http2Stream,
    headers: RequestHeaders,
    handler: HttpHandler,
    client: Client,
    lane: RequestLane,
  ) {
    this.#lane = lane
    this.#stream = stream
    this.#headers = headers
    this.#client = client
    this.#run(handler).catch(error => this.#stream.failConnection(error))
  }

  get contentLength(): number | undefined {
    return this.#stream.contentLength
  }

  get awaitsRequest(): boolean {
    return this.#wake !== undefined
  }

  data(bytes: Buffer): void {
    this.#unread.append(bytes)
    this.#wake?.()
  }

  end(): void {
    this.#hasWholeBody = true
    this.#wake?.()
  }

  cancel(): void {
    this.#wake?.()
  }

  invite(): void {
    if (this.#headers.get('expect')?.toLowerCase() === '100-continue') this.#stream.sendContinue()
  }

  async readWhole(bytesMax: number): Promise<Buffer> {
    const stream = this.#stream
    for (; ; await this.#whenMoreArrives()) {
      const { length } = this.#unread.bytes
      if (length > bytesMax) throw new HttpError(refusalOf(413))
      if (this.#hasWholeBody) break
      if (length > REQUEST_WINDOW / 2)
        stream.expect(this.contentLength ?? (length < SMALL_REQUEST_BYTES ? SMALL_REQUEST_BYTES : bytesMax))
    }
    const body = this.#unread.bytes
    // An answer may take days, so the body makes room for other uploads.
    stream.use(body.length, body.length)
    await this.#reserve()
    return body
  }

  async *readParts(): AsyncGenerator<Buffer> {
    const stream = this.#stream
    // Until there is room, the body arrives through the first window.
    if (!this.#hasWholeBody) stream.expect(Math.min(this.contentLength ?? Infinity, READ_AHEAD_BYTES))
    for (;;) {
      const part = this.#unread.bytes
      if (part.length > 0) {
        this.#unread = new GrowingBuffer()
        stream.usePart(part.length)
        yield part
      } else if (this.#hasWholeBody) return stream.use(0, 0)
      else await this.#whenMoreArrives()
    }
  }

  async #whenMoreArrives(): Promise<void> {
    if (this.#stream.signal.aborted) throw new HttpError(refusalOf(400))
    await new Promise<void>(resolve => {
      this.#wake = resolve
    })
    this.#wake = undefined
  }

  /** Waits until there is room for an answer. The request must be complete, as `http2-memory` explains. */
  async #reserve(): Promise<void> {
    const stream = this.#stream
    const mustWait = stream.mustReserve && !this.#hasReserved
    this.#hasReserved = true
    if (stream.isCancelled || (mustWait && !(await stream.reserve()))) throw new HttpError(refusalOf(503))
  }

  #header(name: string): string | undefined {
    if (name === CLIENT_HOST) return this.#client.remote.host
    if (name === CONNECTION_ID) return connectionIdOf(this.#client)
    if (name === CERTIFICATE_SUBJECT) return this.#client.certificateSubject
    return (name === 'host' ? this.#headers.get(':authority') : undefined) ?? this.#headers.get(name)
  }

  async #run(handler: HttpHandler): Promise<void> {
    try {
      await this.#send(await this.#ask(handler).catch(responseTo))
      this.#stream.finish({})
    } catch {
      this.#stream.reset(constants.NGHTTP2_INTERNAL_ERROR)
    }
    this.#wake?.()
    this.#stream.release()
  }

  async #ask(handler: HttpHandler): Promise<HttpResponse> {
    // The frames that have arrived with the headers may complete the request, or cancel it.
    await Promise.resolve()
    if (this.#hasWholeBody || this.#stream.isCancelled) await this.#reserve()
    this.hasBegun = true
    const header = (name: string) => this.#header(name)
    const [method, url] = [header(':method')!, header(':path')!]
    const { signal } = this.#stream
    const headerNames = () => this.#headers.keys().filter(name => !name.startsWith(':'))
    const clientHost = this.#client.remote.host
    return handler({
      method,
      url,
      clientHost,
      header,
      headerNames,
      body: bodyOf(this, this.#lane, signal),
      signal,
    })
  }

  async #send(response: HttpResponse): Promise<void> {
    const stream = this.#stream
    const reply = replyOf(response, this.#header(':method')!)
    const { status, headers, bytes } = reply
    if (bytes && !stream.mayHold(bytes.length)) return this.#send(refusalOf(503))
    const head = { ':status': status, ...headers }
    if (bytes?.length === 0) stream.finish(head)
    else stream.sendHeaders(head)
    if (bytes) {
      stream.send(bytes)
      stream.finish({})
      this.#wake?.()
    }
    stream.stallMs = response.stallMs
    await streamBody(response, reply, {
      signal: stream.signal,
      budget: this.#lane.transfer,
      write(part) {
        stream.send(bufferOf(part))
        return stream.whenReady()
      },
      withRoom: work => stream.withRoom('long', work),
      abort: () => stream.reset(constants.NGHTTP2_INTERNAL_ERROR),
    })
  }
}
