/**
 * Answers clients that use HTTP/1.1. The server does not listen itself: it is handed connections.
 *
 * Limits protect the process from its clients: the size of headers and bodies, the bytes of all bodies
 * together, the number of connections, and the time for sending a request and for reading an answer. A client
 * that sends its next request before it has the answer to the last one is disconnected, because answers that
 * nobody reads would fill the memory. The pieces of large answers are made only when there is room for them.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import type { Socket } from 'node:net'
import type { Clock } from '../clock.ts'
import { MemoryAccount, MemoryPool } from '../memory-pool.ts'
import { CLIENT_HOST, STREAMING_BYTES } from '../rpc.ts'
import { STALL_CHECK_MS, StallWatch } from '../stall-watch.ts'
import { lengthHeaderOf, refusalOf, type WebHandler, type WebResponse, type WritePart } from '../web.ts'
import { NodeClock } from './node-clock.ts'

export interface WebLimits {
  readonly connectionsMax: number
  /** Maximum size of the bodies of all requests that are under way. */
  readonly bodiesBytesMax: number
  /** Longest time in milliseconds that a client may take to send a request. */
  readonly requestMs: number
  /** Time in milliseconds until a client is disconnected if it neither reads nor sends. */
  readonly stalledMs: number
  /** Memory for answers that come in pieces. Each keeps room for one piece to its end. */
  readonly partsBytes: number
  /** The clock by which a client stalls in a streamed answer. */
  readonly clock: Clock
}

const HEADER_BYTES_MAX = 16 << 10
/** Size of the slices in which pieces are written. A client that takes one has made progress. */
const SLICE_BYTES = 128 << 10
const LIMITS: WebLimits = {
  connectionsMax: 1_000,
  bodiesBytesMax: 64 << 20,
  requestMs: 30_000,
  stalledMs: 75_000,
  partsBytes: 64 << 20,
  clock: new NodeClock(),
}

export class WebServer {
  readonly #answer: WebHandler
  readonly #bodyBytesMax: number
  readonly #limits: WebLimits
  readonly #parts: MemoryPool
  #opening: Promise<Server> | undefined
  #connections = 0
  #bodyBytes = 0

  /** `bodyBytesMax` is the maximum size of a request's body. */
  constructor(answer: WebHandler, bodyBytesMax: number, limits: Partial<WebLimits> = {}) {
    this.#answer = answer
    this.#bodyBytesMax = bodyBytesMax
    this.#limits = { ...LIMITS, ...limits }
    this.#parts = new MemoryPool(this.#limits.clock, 0.75 * this.#limits.partsBytes)
  }

  /** Serves a connection. Some of its bytes may have been read and put back. */
  async accept(socket: Socket): Promise<void> {
    if (this.#connections >= this.#limits.connectionsMax) return void socket.destroy()
    this.#connections++
    socket.once('close', () => this.#connections--)
    this.#opening ??= this.#open()
    const server = await this.#opening
    server.emit('connection', socket)
    socket.resume()
  }

  close(): void {
    void this.#opening?.then(server => {
      server.close()
      server.closeAllConnections()
    })
  }

  async #open(): Promise<Server> {
    const { createServer } = await import('node:http')
    const { requestMs, stalledMs } = this.#limits
    const busy = new WeakSet<object>()
    const server = createServer(
      {
        maxHeaderSize: HEADER_BYTES_MAX,
        headersTimeout: requestMs,
        requestTimeout: requestMs,
        keepAliveTimeout: stalledMs,
        connectionsCheckingInterval: Math.ceil(requestMs / 2),
      },
      (request, response) => {
        const { socket } = request
        if (busy.has(socket)) return void socket.destroy()
        busy.add(socket)
        response.once('finish', () => busy.delete(socket))
        void this.#serve(request, response)
      },
    )
    server.setTimeout(stalledMs)
    // Node begins to check the time limits of requests when a server listens, which this one never does.
    server.emit('listening')
    return server
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const gone = new AbortController()
    response.once('close', () => gone.abort())
    let held = 0
    const hold = (bytes: number) => {
      this.#bodyBytes += bytes
      held += bytes
    }
    try {
      const body = await this.#receive(request, hold)
      if (typeof body === 'number') return await refuse(response, body)
      // A lock may take any time, and so may the next change of a stream.
      response.setTimeout(0)
      const clientHost = request.socket.remoteAddress ?? ''
      const answer = await this.#answer({
        method: request.method ?? '',
        url: request.url ?? '',
        clientHost,
        header: name => (name === CLIENT_HOST ? clientHost : request.headers[name]?.toString()),
        body,
        signal: gone.signal,
      })
      if (typeof answer.body === 'function') {
        // A stream may last for days, and does not need the body any more.
        hold(-held)
      }
      const write = writerOf(response, new MemoryAccount(this.#parts), this.#limits.clock, gone.signal)
      await send(response, answer, write, this.#limits.stalledMs)
    } catch {
      // Either the client has gone, or the answer could not be made.
      if (response.headersSent) response.destroy()
      else await refuse(response, 500)
    } finally {
      hold(-held)
    }
  }

  /**
   * Returns the body of a request, or the status that refuses it. Calls `hold` with the bytes that it takes.
   */
  async #receive(request: IncomingMessage, hold: (bytes: number) => void): Promise<Buffer | Refusal> {
    const parts: Buffer[] = []
    let size = 0
    let refusal: Refusal | undefined
    for await (const part of request as AsyncIterable<Buffer>) {
      size += part.length
      if (size > this.#bodyBytesMax) refusal = 413
      else if (this.#bodyBytes + part.length > this.#limits.bodiesBytesMax) refusal ??= 503
      if (refusal === undefined) {
        hold(part.length)
        parts.push(part)
      } else {
        // Many clients read the answer only when they have sent everything.
        for (const one of parts.splice(0)) hold(-one.length)
      }
    }
    return refusal ?? Buffer.concat(parts)
  }
}

type Refusal = Parameters<typeof refusalOf>[0]

/** Answers with a reason, if there is one for the client, and disconnects it. */
async function refuse(response: ServerResponse, status: Refusal): Promise<void> {
  if (response.destroyed) return
  const { body } = refusalOf(status)
  response.writeHead(status, { 'content-length': body.length, connection: 'close' })
  response.end(body)
}

async function send(
  response: ServerResponse,
  { status, headers, body = '' }: WebResponse,
  write: WritePart,
  stalledMs: number,
): Promise<void> {
  // A function is called even if the client has gone, so that it can free what it holds.
  if (typeof body !== 'function') {
    if (response.destroyed) return
    response.setTimeout(stalledMs)
    const bytes = typeof body === 'string' ? Buffer.from(body) : body
    response.writeHead(status, { ...lengthHeaderOf(status, bytes.length), ...headers })
    response.end(response.req.method === 'HEAD' ? undefined : bytes)
    return
  }
  response.writeHead(status, headers)
  response.flushHeaders()
  await body(write)
  response.setTimeout(stalledMs)
  response.end()
}

/** Returns the function that writes a body. It disconnects a client that has stalled. */
function writerOf(
  response: ServerResponse,
  account: MemoryAccount,
  clock: Clock,
  gone: AbortSignal,
): WritePart {
  const writeChunk = (chunk: string | Buffer) =>
    new Promise<void>(resolve => {
      if (response.destroyed) return resolve()
      // Node joins what is written at the same time into one chunk. Clients such as etcd3gw take each chunk
      // for one message.
      if (response.write(chunk)) return process.nextTick(resolve)
      const stall = new StallWatch()
      const check = () => {
        stall.check(true, 0)
        if (stall.isDead || (stall.isStalled && account.isInTheWay)) response.destroy()
        else timer = clock.after(STALL_CHECK_MS, check, 'http-stall')
      }
      let timer = clock.after(STALL_CHECK_MS, check, 'http-stall')
      const goOn = () => {
        timer.cancel()
        response.off('drain', goOn).off('close', goOn)
        resolve()
      }
      response.on('drain', goOn).on('close', goOn)
    })
  return async part => {
    if (typeof part === 'string') return writeChunk(part)
    if (!(await account.take(2 * STREAMING_BYTES, gone))) return
    try {
      for await (const text of part) {
        const bytes = Buffer.from(text)
        for (let at = 0; at < bytes.length; at += SLICE_BYTES)
          await writeChunk(bytes.subarray(at, at + SLICE_BYTES))
        if (response.destroyed) return
      }
    } finally {
      account.add(-2 * STREAMING_BYTES)
    }
  }
}
