/**
 * Answers clients that use HTTP/1.1. The server does not listen itself: it is handed connections.
 *
 * Limits protect the process from its clients: the size of headers, the bytes of all whole bodies
 * together, the number of connections, and the time for sending a request and for reading an answer. A client
 * gets one answer at a time, because answers that nobody reads would fill the memory. One more request may
 * wait while that answer is sent; any other early request disconnects the client. The pieces of large answers
 * are made only when there is room for them.
 *
 * If the port is full, a new connection waits. The other connections of its address make room for it: they
 * close after their next answer, or if they are idle.
 */

import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import { freeNow } from '../../buffer-pool.ts'
import type { Clock } from '../../clock.ts'
import { runGuarded } from '../../connection-fault.ts'
import { ConnectionQueue } from '../../connection-queue.ts'
import {
  HTTP1_CONNECTIONS_MAX,
  type Http1Limits,
  HttpError,
  type HttpHandler,
  type HttpResponse,
  type ServeOptions,
} from '../../http/http.ts'
import {
  type BodySink,
  bodyOf,
  handleUnlessAbandoned,
  type Reply,
  refusalOf,
  replyOf,
  responseTo,
  streamBody,
} from '../../http/http-exchange.ts'
import { HttpLanes } from '../../http/http-lanes.ts'
import { MemoryAccount, MemoryPool } from '../../memory-pool.ts'
import {
  CERTIFICATE_SUBJECT,
  CLIENT_HOST,
  CONNECTION_ID,
  connectionIdOf,
  STREAMING_BYTES,
} from '../../rpc.ts'
import { runsOnNode } from '../../runtime.ts'
import type { SchedulingGroup } from '../../scheduling/scheduling-group.ts'
import { Semaphore } from '../../semaphore.ts'
import { STALL_CHECK_MS, StallMonitor } from '../../stall-monitor.ts'
import { NodeClock } from '../node-clock.ts'
import { faultHandlerOf, guardEmitter } from '../socket-guard.ts'
import { afterTick } from '../time/real-time.ts'
import { certificateSubjectOf } from '../tls-acceptor.ts'
import { ChunkFloodLimiter } from './chunk-flood-limiter.ts'
import { contentLengthOf, type Http1Bodies, Http1Body } from './http1-body.ts'
import { PaddingLimit } from './padding-limit.ts'
import { declineUpgrade, keepParsing, keepPaused, requireWholeReads } from './parser-hooks.ts'
import { UnreadResponses } from './unread-responses.ts'

export interface Http1ServerLimits extends Http1Limits {
  /** Maximum size of the whole bodies of all requests that are under way. */
  readonly bodiesBytesMax: number
  /** Time in milliseconds until a client is disconnected if it neither reads nor sends. */
  readonly stalledMs: number
  /** Memory for answers that come in pieces. Each keeps room for one piece to its end. */
  readonly partsBytes: number
  /** Memory for whole answers that clients have not read yet. */
  readonly unreadBytesMax: number
  /** Returns whether a request is served however many others are under way, as a health check is. */
  readonly prefers?: (url: string) => boolean
  readonly isUrgent?: ServeOptions['isUrgent']
  /** The clock by which a client is late with a body, or stalls in one. */
  readonly clock: Clock
}

/** The newest request of a connection. */
export interface LastRequest {
  readonly url: string
  /** Undefined when the request is answered. */
  response: ServerResponse | undefined
  /** When the answer was complete. */
  answeredMs: number
  /** Serves the request that waits for this answer. */
  next: (() => void) | undefined
}

/** Time after an answer from which a connection is idle. Earlier, its next request may be on the way. */
const IDLE_MS = 1_000
const HEADER_BYTES_MAX = 16 << 10
/** Number of parts of refused bodies that are read in one turn of the event loop. Each has up to 128 KiB. */
const DROPS_PER_TURN = 16
/** The number by which the requests under way may exceed the connections. */
const ABANDONED_MAX = 100
/** Size of the slices in which pieces are written. A client that takes one has made progress. */
const SLICE_BYTES = 128 << 10
const LIMITS: Http1ServerLimits = {
  connectionsMax: HTTP1_CONNECTIONS_MAX,
  bodiesBytesMax: 64 << 20,
  requestMs: 30_000,
  stalledMs: 75_000, // longer than the usual interval between two requests for metrics
  partsBytes: 64 << 20,
  unreadBytesMax: 256 << 20, // a small download of S3 for each connection
  clock: new NodeClock(),
}

export class Http1Server {
  readonly #handler: HttpHandler
  readonly #limits: Http1ServerLimits
  readonly #bodies: Http1Bodies
  readonly #parts: MemoryPool
  readonly #unread: UnreadResponses
  readonly #lanes: HttpLanes
  readonly #lastRequests = new WeakMap<Socket, LastRequest>()
  readonly #paddings = new WeakMap<Socket, PaddingLimit>()
  readonly #pieces: ChunkFloodLimiter
  /** The connections of each address, the oldest first. */
  readonly #byAddress = new Map<string | undefined, Set<Socket>>()
  readonly #waiting: ConnectionQueue
  #server: Server | undefined
  #connections = 0
  /** The requests whose handler has not returned, including those whose client has gone. */
  readonly #requests = { urgent: 0, undecided: 0, ordinary: 0 }

  constructor(handler: HttpHandler, limits: Partial<Http1ServerLimits>) {
    this.#handler = handler
    this.#limits = { ...LIMITS, ...limits }
    const { clock, requestMs, bodiesBytesMax, partsBytes } = this.#limits
    this.#bodies = { clock, requestMs, drops: new Semaphore(DROPS_PER_TURN), freeBytes: bodiesBytesMax }
    this.#parts = new MemoryPool(clock, 0.75 * partsBytes)
    this.#unread = new UnreadResponses(this.#limits.unreadBytesMax)
    this.#waiting = new ConnectionQueue(clock)
    this.#lanes = new HttpLanes(clock, this.#limits.isUrgent)
    this.#pieces = new ChunkFloodLimiter(clock, () => [...this.#byAddress.values()].flatMap(own => [...own]))
  }

  get connectionsMax(): number {
    return this.#limits.connectionsMax
  }

  /** Whether a burst of connections would still be served. Some are accepted, but not handed over yet. */
  get hasRoom(): boolean {
    return this.#connections < 0.9 * this.connectionsMax
  }

  lastRequestOf(socket: Socket): Readonly<LastRequest> | undefined {
    return this.#lastRequests.get(socket)
  }

  /** Serves a connection. Some of its bytes may have been read and put back. */
  accept(socket: Socket): void {
    if (this.#pieces.isFlooded)
      return void this.#pieces.later(
        'connections',
        () => socket.destroyed || runGuarded(() => this.accept(socket), faultHandlerOf(socket)),
      )
    if (this.#findRoom(socket)) return void this.#begin(socket)
    const cancel = this.#waiting.add(socket.remoteAddress ?? '', {
      tryAdmit: () => {
        if (socket.destroyed) return true
        if (this.#pieces.isFlooded || !this.#findRoom(socket)) return false
        runGuarded(() => this.#begin(socket), faultHandlerOf(socket))
        return true
      },
      drop: () => void socket.destroy(),
      heldBytes: () => socket.readableLength,
    })
    socket.once('close', cancel)
  }

  #begin(socket: Socket): void {
    const address = socket.remoteAddress
    const own = this.#byAddress.get(address) ?? new Set()
    this.#connections++
    this.#byAddress.set(address, own.add(socket))
    socket.once('close', () => {
      this.#connections--
      if (own.delete(socket) && own.size === 0) this.#byAddress.delete(address)
    })
    this.#server ??= this.#open()
    this.#server.emit('connection', socket)
    this.#paddings.set(socket, new PaddingLimit(socket, this.#pieces))
    keepParsing(socket)
    keepPaused(socket)
    requireWholeReads(socket)
    socket.resume()
  }

  close(): void {
    this.#server?.close()
    this.#server?.closeAllConnections()
  }

  /**
   * Returns whether a new connection can be served. On a full port, closes a connection of the address that
   * has most, so that one machine cannot keep all others out, or else an idle one of the same address.
   */
  #findRoom({ remoteAddress }: Socket): boolean {
    if (this.#connections < this.connectionsMax) return true
    const own = this.#byAddress.get(remoteAddress) ?? new Set()
    const most = this.#byAddress.values().reduce((a, b) => (b.size > a.size ? b : a), own)
    if (most.size > own.size + 1) return most.delete(most.values().next().value!.destroy())
    const idleSinceMs = this.#limits.clock.mono() - IDLE_MS
    const idle = own.values().find(socket => {
      const last = this.#lastRequests.get(socket)
      return last !== undefined && !last.response && last.answeredMs <= idleSinceMs
    })
    return idle !== undefined && own.delete(idle.destroy())
  }

  #open(): Server {
    const { requestMs, stalledMs } = this.#limits
    const server = process.getBuiltinModule('node:http').createServer({
      maxHeaderSize: HEADER_BYTES_MAX,
      headersTimeout: requestMs,
      requestTimeout: 0, // `Http1Body` has the time limits of bodies
      requireHostHeader: false, // Node's own refusal would pass by the limits on pieces
      keepAliveTimeout: stalledMs,
      shouldUpgradeCallback: declineUpgrade,
      connectionsCheckingInterval: Math.ceil(requestMs / 2),
    })
    const begin = (isAsking: boolean) => (request: IncomingMessage, response: ServerResponse) => {
      // Node's parser reads from the socket's handle, and so passes by the guard of the socket.
      const onFault = faultHandlerOf(request.socket)
      guardEmitter(request, onFault)
      guardEmitter(response, onFault)
      try {
        start(request, response, isAsking)
      } catch (error) {
        onFault(error)
      }
    }
    const start = (request: IncomingMessage, response: ServerResponse, isAsking: boolean) => {
      const { socket } = request
      if (socket.destroyed) return
      const last = this.#lastRequests.get(socket)
      const isTooEarly = last?.response && (last.next || !mayHaveArrived(last.response))
      if (isTooEarly) return void this.#pieces.disconnect(socket)
      const padding = this.#paddings.get(socket)
      const contentLength = contentLengthOf(request)
      padding?.expect(contentLength)
      if (contentLength === undefined) this.#pieces.watch(request, chunk => padding?.recordChunk(chunk))
      const serve = () => {
        this.#track(request, response)
        const body = new Http1Body(request, response, this.#bodies, isAsking)
        this.#serve(request, response, body).catch(faultHandlerOf(socket))
      }
      if (last?.response) last.next = serve
      else serve()
    }
    server.on('request', begin(false)).on('checkContinue', begin(true)).setTimeout(stalledMs)
    // Node would answer any other `Expect` with 417, even an empty one. S3 ignores it.
    server.on('checkExpectation', begin(false))
    // Node begins to check the time limits of requests when a server listens, which this one never does.
    server.emit('listening')
    // Deno closes each connection after one response unless the server says that it listens.
    Object.defineProperty(server, 'listening', { value: true })
    return server
  }

  #track({ socket, url = '' }: IncomingMessage, response: ServerResponse): void {
    const last: LastRequest = { url, response, answeredMs: 0, next: undefined }
    this.#lastRequests.set(socket, last)
    response.once('finish', () => {
      last.response = undefined
      last.answeredMs = this.#limits.clock.mono()
      if (socket.writable) last.next?.()
    })
  }

  async #serve(request: IncomingMessage, response: ServerResponse, body: Http1Body): Promise<void> {
    const gone = new AbortController()
    response.once('close', () => gone.abort(closedReason()))
    // A lock may take any time, and so may the next change of a stream.
    response.setTimeout(0)
    const clientHost = request.socket.remoteAddress ?? ''
    const lane = this.#lanes.laneOf(request.url ?? '', body.contentLength)
    let answer: HttpResponse
    // A body without a length may turn out large, and must not take the place of an urgent request then.
    const kind = !lane.isUrgent ? 'ordinary' : body.contentLength === undefined ? 'undecided' : 'urgent'
    const isOverLimit = ++this.#requests[kind] > this.connectionsMax + ABANDONED_MAX
    try {
      // Otherwise a client that hangs up after each request could queue any amount of work.
      if (isOverLimit && !this.#limits.prefers?.(request.url ?? '')) throw new HttpError(refusalOf(503))
      await lane.start.wait()
      if (request.httpVersion === '1.1' && request.headers.host === undefined) {
        response.shouldKeepAlive = false
        throw new HttpError(refusalOf(400))
      }
      answer = await handleUnlessAbandoned(this.#handler, {
        method: request.method ?? '',
        url: request.url ?? '',
        clientHost,
        header: name => {
          if (name === CONNECTION_ID) return connectionIdOf(request.socket)
          if (name === CERTIFICATE_SUBJECT) return certificateSubjectOf(request.socket)
          return name === CLIENT_HOST ? clientHost : request.headers[name]?.toString()
        },
        headerNames: () => Object.keys(request.headers),
        body: bodyOf(body, lane, gone.signal),
        signal: gone.signal,
        free: freeOwn,
        disconnect: () => void response.destroy(),
      })
    } catch (error) {
      answer = responseTo(error)
    }
    this.#requests[kind]--
    // A stream may last for days, and does not need the body any more.
    body.release()
    if (!lane.isUrgent && this.#waiting.has(clientHost)) response.shouldKeepAlive = false
    try {
      await this.#send(response, answer, body, lane.transfer, gone)
    } catch {
      response.destroy()
    }
    body.release()
  }

  async #send(
    response: ServerResponse,
    answer: HttpResponse,
    received: Http1Body,
    budget: SchedulingGroup,
    gone: AbortController,
  ): Promise<void> {
    const { socket, method = '' } = response.req
    const { clock, stalledMs } = this.#limits
    const reply = replyOf(answer, method)
    const stream = () => {
      const pacing = { clock, budget, stallMs: answer.stallMs }
      return streamBody(answer, reply, sinkOf(response, new MemoryAccount(this.#parts), pacing, gone))
    }
    if (reply.bytes) {
      if (typeof answer.body === 'function') {
        gone.abort()
        stream().catch(faultHandlerOf(socket))
      }
      return this.#sendWhole(response, reply, reply.bytes, received)
    }
    flushHead(writeHead(response, reply.status, reply.headers))
    if (!response.chunkedEncoding && !('content-length' in reply.headers)) resetUnlessEnded(response)
    await stream()
    if (response.destroyed) return
    response.setTimeout(stalledMs).end()
    if (!(await received.discard())) socket.destroySoon()
  }

  async #sendWhole(
    response: ServerResponse,
    { status, headers }: Reply,
    bytes: Buffer,
    received: Http1Body,
  ): Promise<void> {
    if (response.destroyed) return
    response.setTimeout(this.#limits.stalledMs)
    this.#unread.add(response, bytes.length)
    if (received.hasEnded) return void writeHead(response, status, headers).end(bytes)
    // If the connection closed while the client still sends, a reset could overtake the response.
    flushHead(writeHead(response, status, { ...headers, connection: 'close' }))
    response.write(bytes)
    await received.discard()
    response.end()
  }
}

/** Returns whether a client may have the whole response. With TLS, Node reports its end some turns later. */
function mayHaveArrived(response: ServerResponse): boolean {
  return response.writableEnded || (response.headersSent && !response.chunkedEncoding)
}

/**
 * Lets whatever breaks off a connection reset it. HTTP/1.0, which proxies such as nginx use, has no chunks.
 * So after an orderly close, its client would take a part of a body for the whole.
 */
function resetUnlessEnded(response: ServerResponse): void {
  if (!runsOnNode()) return
  const socket: Socket & { readonly _parent?: Socket | null } = response.req.socket
  const tcp = socket._parent ?? socket
  const { destroy } = tcp
  tcp.destroy = error => {
    tcp.destroy = destroy
    return socket.writableEnded || tcp.destroyed ? tcp.destroy(error) : tcp.resetAndDestroy()
  }
  // If the client closes its half, Node would end the other one in the middle of the body.
  socket.prependOnceListener('end', () => response.writableEnded || tcp.destroy())
}

const FREED_BYTES_MIN = 16 << 10

/** Frees a large buffer, unless it shares its memory with others. */
function freeOwn(part: Buffer): void {
  if (part.length >= FREED_BYTES_MIN && part.length === part.buffer.byteLength) freeNow(part)
}

function writeHead(response: ServerResponse, status: number, headers: Reply['headers']): ServerResponse {
  // After Content-Length, Node would decode the bytes of this header as UTF-8, and lose some.
  const value = headers['content-disposition']
  return response.writeHead(status, value ? { 'content-disposition': value, ...headers } : headers)
}

/** Sends the headers now. `flushHeaders` alone would send them as UTF-8, and not as Latin-1. */
function flushHead(response: ServerResponse): void {
  response.write(Buffer.alloc(0))
  response.flushHeaders() // a response without a body ignores the write
  response.socket?.uncork()
}

/** Returns what takes a streamed body. It disconnects a client that has stalled. */
function sinkOf(
  response: ServerResponse,
  account: MemoryAccount,
  { clock, budget, stallMs }: { clock: Clock; budget: SchedulingGroup; stallMs: number | undefined },
  gone: AbortController,
): BodySink {
  const writeChunk = (chunk: string | Buffer, onSent?: () => void) =>
    new Promise<void>(resolve => {
      if (response.destroyed || response.writableEnded) return resolve()
      const framed = response.chunkedEncoding && !onSent ? sharedChunkOf(chunk) : undefined
      const target = framed ? response.req.socket : response
      const onWritten = onSent && ((error?: Error | null) => error || response.destroyed || onSent())
      // Node joins what is written at the same time into one chunk. Clients such as etcd3gw take each chunk
      // for one message.
      if (target.write(framed ?? chunk, onWritten)) return framed ? resolve() : afterTick(resolve)
      const stall = new StallMonitor()
      const check = () => {
        stall.check(true, 0)
        if (stall.isDead(stallMs) || (stall.isStalled && account.isInTheWay)) response.destroy()
        else timer = clock.after(STALL_CHECK_MS, check, 'http-stall')
      }
      let timer = clock.after(STALL_CHECK_MS, check, 'http-stall')
      const goOn = () => {
        timer.cancel()
        target.off('drain', goOn).off('close', goOn)
        resolve()
      }
      target.on('drain', goOn).on('close', goOn)
    })
  const writeSlices = async (bytes: Buffer, onSent?: () => void) => {
    for (let at = 0; at < bytes.length; at += SLICE_BYTES) {
      if (at > 0) await budget.pause()
      await writeChunk(
        bytes.subarray(at, at + SLICE_BYTES),
        at + SLICE_BYTES < bytes.length ? undefined : onSent,
      )
    }
  }
  return {
    signal: gone.signal,
    budget,
    write: (part, onSent) =>
      typeof part === 'string' || part.length <= SLICE_BYTES
        ? writeChunk(part, onSent)
        : writeSlices(part, onSent),
    async withRoom(work) {
      if (!(await account.take(2 * STREAMING_BYTES, gone.signal))) return
      await work().finally(() => account.add(-2 * STREAMING_BYTES))
    },
    abort() {
      response.destroy()
      gone.abort()
    },
  }
}

/** The parts that have been written, each with its chunk once it was written twice. */
const chunks = new WeakMap<Buffer, Buffer | undefined>()

/**
 * Returns a part as a chunk of HTTP/1.1, if it has gone to another client before. Node would write each copy
 * as four pieces, which doubles the cost of a broadcast.
 */
function sharedChunkOf(part: string | Buffer): Buffer | undefined {
  if (typeof part === 'string' || part.length === 0) return undefined
  let chunk = chunks.get(part)
  if (chunk) return chunk
  if (chunks.has(part))
    chunk = Buffer.concat([Buffer.from(`${part.length.toString(16)}\r\n`), part, Buffer.from('\r\n')])
  chunks.set(part, chunk)
  return chunk
}

let reason: unknown

/**
 * Returns the reason of every signal whose response has closed. A new one would cost a tenth of a request.
 */
function closedReason(): unknown {
  reason ??= AbortSignal.abort().reason
  return reason
}
