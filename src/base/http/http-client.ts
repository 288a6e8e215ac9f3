/**
 * Sends requests with HTTP/1.1 over a `Network`, so the same code runs on sockets and in a simulation. A
 * connection carries one request at a time, and is kept for the next one. The caller bounds the number of
 * requests in flight, and so that of the connections.
 *
 * Invariants:
 * - A connection goes only to an address that `resolve` has just returned. No second look-up can change it.
 * - One deadline covers the look-up, the connection, the request and the response.
 * - No redirect is followed, so a secret reaches only the server for which it is meant.
 */
import type { Clock, Timer } from '../clock.ts'
import {
  type Address,
  addressOfUrl,
  type Connection,
  type ConnectionEvents,
  type Network,
} from '../network.ts'
import type { TlsClient, TlsContext } from '../tls.ts'
import { isHeaderName } from './http.ts'
import { type IncomingResponse, ResponseParser } from './response-parser.ts'

/** A body whose pieces are made only as fast as the server reads them. It may be made twice. */
export interface StreamedBody {
  readonly length: number
  pieces(): AsyncIterable<Uint8Array>
}

export interface OutgoingRequest {
  /** Any but HEAD and CONNECT, whose responses follow other rules. */
  readonly method: string
  /** It has the scheme `http:` or `https:`. */
  readonly url: URL
  /** Path and query in place of those of the URL. They are sent as they are, also with a segment `..`. */
  readonly path?: string
  /** All but `host` and `content-length`. */
  readonly headers: readonly (readonly [name: string, value: string])[]
  readonly body: Uint8Array | StreamedBody
  /** Called when the request goes to a connection. If it fails before that, no server has seen it. */
  readonly onWrite?: () => void
}

export interface HttpClientOptions {
  readonly network: Pick<Network, 'connect' | 'lookUp'>
  readonly clock: Clock
  /** The certificates for `https:`. By default, the authorities of the machine are trusted. */
  readonly tls?: TlsClient | undefined
  /** The rest of a longer body is not read. */
  readonly bodyBytesMax: number
  /** Time for which a connection waits for another request. Meanwhile it keeps the process alive. */
  readonly idleMs?: number
  /** Returns the IP addresses that a new connection may try, or throws. The default is `network.lookUp`. */
  readonly resolve?: (server: Address) => Promise<readonly string[]>
}

/** Node's servers close an idle connection after 5 s. It is better if the client does so first. */
const IDLE_MS = 4_000
/** Age after which a connection is not used again, so that a busy client too follows a changed name. */
const AGE_MS_MAX = 60_000
const NO_BODY = new Uint8Array(0)
const USUAL_CONTEXT: TlsContext = { versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' } }
const USUAL_TLS: TlsClient = { context: () => USUAL_CONTEXT, checksName: true }

/** Returns whether a header can be sent. Above all, no line break may begin another header or request. */
export function isValidHeader(name: string, value: string): boolean {
  return isHeaderName(name) && !/[^\t\x20-\x7e\x80-\xff]/.test(value)
}

/** A request in flight. */
interface Exchange {
  readonly url: URL
  readonly head: Buffer
  body: OutgoingRequest['body']
  readonly onWrite: OutgoingRequest['onWrite']
  readonly deadlineMs: number
  readonly timer: Timer
  readonly parser: ResponseParser
  readonly outcome: PromiseWithResolvers<IncomingResponse>
  /** Ends the connection that is being opened, or that carries the request. */
  abort?: () => void
}

interface PooledConnection {
  readonly connection: Connection
  readonly origin: string
  readonly openedMs: number
  /** The time at which its last response ended. */
  idleSinceMs?: number
  exchange?: Exchange | undefined
  /** Whether the server may have closed it before the request arrived: it was idle, and is still silent. */
  mayBeStale?: boolean
  /** The part of a streamed body that has not gone to the connection yet. */
  unsentBytes?: number
}

export class HttpClient {
  readonly #options: HttpClientOptions
  readonly #exchanges = new Set<Exchange>()
  /** The connections without a request, the last used one at the end. */
  #idle: PooledConnection[] = []
  #sweeper: Timer | undefined
  #isClosed = false

  constructor(options: HttpClientOptions) {
    this.#options = options
  }

  /** The connections that are open, or are being opened. */
  get connections(): number {
    return this.#exchanges.size + this.#idle.length
  }

  /**
   * Returns the response. Rejects with a `TlsError`, with the error of `resolve`, or with one that has a code
   * such as ECONNREFUSED or ETIMEDOUT. If a kept connection ends without a response, the request is sent once
   * more on a new one. So a server may get it twice.
   */
  async send(request: OutgoingRequest, timeoutMs: number): Promise<IncomingResponse> {
    const { clock, bodyBytesMax } = this.#options
    if (this.#isClosed) throw closedError()
    const expire = () => this.#fail(exchange, errorOf('ETIMEDOUT', `no whole response in ${timeoutMs} ms`))
    const exchange: Exchange = {
      url: request.url,
      head: headOf(request),
      body: request.body,
      onWrite: request.onWrite,
      deadlineMs: clock.mono() + timeoutMs,
      timer: clock.after(timeoutMs, expire, 'http-client'),
      parser: new ResponseParser(bodyBytesMax),
      outcome: Promise.withResolvers(),
    }
    this.#exchanges.add(exchange)
    const { origin } = request.url
    const index = this.#idle.findLastIndex(pooled => pooled.origin === origin)
    if (index >= 0) this.#write(this.#idle.splice(index, 1)[0]!, exchange)
    else {
      // Otherwise the connections to earlier servers would add up beyond the caller's bound.
      if (this.#idle[0]) this.#discard(this.#idle[0])
      this.#open(exchange)
    }
    try {
      return await exchange.outcome.promise
    } finally {
      // The callbacks of a connection that is kept refer to the exchange that has opened it.
      exchange.body = NO_BODY
    }
  }

  /** Closes all connections. The requests in flight reject with the code ECANCELED. */
  close(): void {
    this.#isClosed = true
    this.#sweeper?.cancel()
    for (const exchange of this.#exchanges) this.#fail(exchange, closedError())
    for (const { connection } of this.#idle.splice(0)) connection.destroy()
  }

  #open(exchange: Exchange): void {
    this.#connect(exchange).catch(error => this.#fail(exchange, error))
  }

  /** Tries the addresses in turn. Each gets an equal share of the time that is left. */
  async #connect(exchange: Exchange): Promise<void> {
    const { network, clock, tls = USUAL_TLS, resolve = ({ host }) => network.lookUp(host) } = this.#options
    const { origin, protocol } = exchange.url
    const server = addressOfUrl(exchange.url)
    const ips = await resolve(server)
    const errors: unknown[] = []
    for (const [index, ip] of ips.entries()) {
      if (!this.#exchanges.has(exchange)) return
      const attempt = new AbortController()
      const abort = () => attempt.abort(errorOf('ETIMEDOUT', 'the server accepts no connection'))
      const timer = clock.after((exchange.deadlineMs - clock.mono()) / (ips.length - index), abort, 'connect')
      exchange.abort = abort
      let pooled: PooledConnection | undefined
      const begin = (connection: Connection) => {
        pooled = { connection, origin, openedMs: clock.mono() }
        return this.#eventsOf(pooled)
      }
      try {
        await network.connect(
          { ...server, ip },
          begin,
          attempt.signal,
          protocol === 'https:' ? tls : undefined,
        )
        return this.#exchanges.has(exchange) ? this.#write(pooled!, exchange) : pooled!.connection.destroy()
      } catch (error) {
        errors.push(error)
      } finally {
        timer.cancel()
      }
    }
    throw errors[0]
  }

  #write(pooled: PooledConnection, exchange: Exchange): void {
    pooled.exchange = exchange
    pooled.mayBeStale = pooled.idleSinceMs !== undefined
    exchange.abort = () => this.#discard(pooled)
    exchange.onWrite?.()
    const { head, body } = exchange
    if (!('pieces' in body)) pooled.connection.send([head, body])
    else this.#stream(pooled, exchange, body).catch(error => this.#fail(exchange, error))
  }

  async #stream(pooled: PooledConnection, exchange: Exchange, body: StreamedBody): Promise<void> {
    pooled.unsentBytes = body.length
    pooled.connection.send([exchange.head])
    for await (const piece of body.pieces()) {
      if (pooled.exchange !== exchange) return
      pooled.unsentBytes -= piece.length
      await new Promise<void>(resolve => pooled.connection.send([piece], resolve))
    }
  }

  #eventsOf(pooled: PooledConnection): ConnectionEvents {
    return {
      data: bytes => {
        const { exchange } = pooled
        if (!exchange) return this.#discard(pooled)
        pooled.mayBeStale = false
        try {
          const response = exchange.parser.push(bytes)
          if (response) this.#succeed(pooled, exchange, response)
        } catch (error) {
          this.#fail(exchange, error)
        }
      },
      drain() {},
      close: reason => {
        const { exchange } = pooled
        this.#discard(pooled)
        if (!exchange) return
        const response = exchange.parser.end()
        if (response) this.#succeed(pooled, exchange, response)
        else if (pooled.mayBeStale) this.#open(exchange)
        else this.#fail(exchange, reason ?? errorOf('ECONNRESET', 'the server has closed the connection'))
      },
    }
  }

  #succeed(pooled: PooledConnection, exchange: Exchange, response: IncomingResponse): void {
    const now = this.#options.clock.mono()
    this.#exchanges.delete(exchange)
    exchange.timer.cancel()
    exchange.outcome.resolve(response)
    // A server may respond before it has read the request, whose rest would then look like the next one.
    const isClean = exchange.parser.isReusable && pooled.connection.pendingBytes === 0 && !pooled.unsentBytes
    if (isClean && now - pooled.openedMs < AGE_MS_MAX) {
      pooled.exchange = undefined
      pooled.idleSinceMs = now
      this.#idle.push(pooled)
      if (!this.#sweeper) this.#sweep()
    } else this.#discard(pooled)
  }

  #fail(exchange: Exchange, error: unknown): void {
    if (!this.#exchanges.delete(exchange)) return
    exchange.timer.cancel()
    exchange.abort?.()
    exchange.outcome.reject(error)
  }

  #discard(pooled: PooledConnection): void {
    pooled.exchange = undefined
    this.#idle = this.#idle.filter(other => other !== pooled)
    pooled.connection.destroy()
  }

  /** Closes the connections that have been idle for too long, and waits for the next such one. */
  #sweep(): void {
    const { clock, idleMs = IDLE_MS } = this.#options
    const leftMs = () => this.#idle[0]!.idleSinceMs! + idleMs - clock.mono()
    while (this.#idle.length > 0 && leftMs() < 1) this.#discard(this.#idle[0]!)
    this.#sweeper =
      this.#idle.length > 0 ? clock.after(leftMs(), () => this.#sweep(), 'http-idle') : undefined
  }
}

function headOf({ method, url, path = url.pathname + url.search, headers, body }: OutgoingRequest): Buffer {
  if (/[^\x21-\x7e]/.test(path)) throw errorOf('EINVAL', 'the path has a character that must be escaped')
  let head = `${method} ${path} HTTP/1.1\r\nhost: ${url.host}\r\n`
  for (const [name, value] of headers) {
    // The value may be a secret, so the error does not show it.
    if (!isValidHeader(name, value))
      throw errorOf('EINVAL', `the header ${JSON.stringify(name)} is not valid`)
    head += `${name}: ${value}\r\n`
  }
  if (method !== 'GET') head += `content-length: ${body.length}\r\n`
  return Buffer.from(`${head}\r\n`, 'latin1')
}

function closedError(): Error {
  return errorOf('ECANCELED', 'the client is closed')
}

function errorOf(code: string, message: string): Error {
  return Object.assign(new Error(message), { code })
}
