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
import { type Address, addressOfUrl, type Connection, type Network } from '../network.ts'
import type { TlsClient, TlsContext } from '../tls.ts'
import { isHeaderName } from './http.ts'
import {
  HttpClientStream,
  httpRoundTrip,
  type IncomingResponse,
  type OutgoingRequest,
} from './http-round-trip.ts'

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
const USUAL_CONTEXT: TlsContext = { versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' } }
const USUAL_TLS: TlsClient = { context: () => USUAL_CONTEXT, checksName: true }

/** Returns whether a header can be sent. Above all, no line break may begin another header or request. */
export function isValidHeader(name: string, value: string): boolean {
  return isHeaderName(name) && !/[^\t\x20-\x7e\x80-\xff]/.test(value)
}

/** A request in flight. */
interface Exchange {
  readonly deadlineMs: number
  readonly timer: Timer
  readonly reject: (error: unknown) => void
  /** Ends the connection that is being opened, or that carries the request. */
  abort?: () => void
}

interface PooledConnection {
  readonly stream: HttpClientStream
  readonly origin: string
  readonly openedMs: number
  /** The time at which its last response ended. */
  idleSinceMs?: number
  state: 'idle' | 'waiting' | 'receiving'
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
    const { clock } = this.#options
    if (this.#isClosed) throw closedError()
    checkHead(request)
    const { promise, resolve, reject } = Promise.withResolvers<IncomingResponse>()
    const expire = () =>
      this.#fail(exchange, errorOf('ETIMEDOUT', `no complete response within ${timeoutMs} ms`))
    const timer = clock.after(timeoutMs, expire, 'http-client')
    const exchange: Exchange = { deadlineMs: clock.mono() + timeoutMs, timer, reject }
    this.#exchanges.add(exchange)
    this.#run(request, exchange).then(resolve, error => this.#fail(exchange, error))
    return promise
  }

  /** Closes all connections. The requests in flight reject with the code ECANCELED. */
  close(): void {
    this.#isClosed = true
    this.#sweeper?.cancel()
    for (const exchange of this.#exchanges) this.#fail(exchange, closedError())
    for (const { stream } of this.#idle.splice(0)) stream.destroy()
  }

  async #run(request: OutgoingRequest, exchange: Exchange): Promise<IncomingResponse> {
    const { url } = request
    const kept = this.#idle.findLast(({ origin, stream }) => origin === url.origin && stream.readable)
    if (kept) {
      this.#idle.splice(this.#idle.indexOf(kept), 1)
      try {
        return await this.#roundTrip(kept, request, exchange)
      } catch (error) {
        // A server that has sent nothing may have closed the connection before the request arrived.
        if (kept.state !== 'waiting' || !this.#exchanges.has(exchange)) throw error
        this.#discard(kept)
      }
    } else if (this.#idle[0]) {
      // Otherwise the connections to earlier servers would add up beyond the caller's bound.
      this.#discard(this.#idle[0])
    }
    return this.#roundTrip(await this.#connect(url, exchange), request, exchange)
  }

  /** Tries the addresses in turn. Each gets an equal share of the time that is left. */
  async #connect(url: URL, exchange: Exchange): Promise<PooledConnection> {
    const { network, clock, tls = USUAL_TLS, resolve = ({ host }) => network.lookUp(host) } = this.#options
    const server = addressOfUrl(url)
    const ips = await resolve(server)
    const errors: unknown[] = []
    for (const [index, ip] of ips.entries()) {
      if (!this.#exchanges.has(exchange)) break
      const attempt = new AbortController()
      const abort = () => attempt.abort(errorOf('ETIMEDOUT', 'timed out connecting to the server'))
      const timer = clock.after((exchange.deadlineMs - clock.mono()) / (ips.length - index), abort, 'connect')
      exchange.abort = abort
      let pooled: PooledConnection | undefined
      const begin = (connection: Connection) => {
        pooled = this.#adopt(connection, url.origin)
        return pooled.stream.events
      }
      try {
        await network.connect(
          { ...server, ip },
          begin,
          attempt.signal,
          url.protocol === 'https:' ? tls : undefined,
        )
        return pooled!
      } catch (error) {
        errors.push(error)
      } finally {
        timer.cancel()
      }
    }
    throw errors[0]
  }

  #adopt(connection: Connection, origin: string): PooledConnection {
    const stream = new HttpClientStream(connection)
    const pooled: PooledConnection = { stream, origin, openedMs: this.#options.clock.mono(), state: 'idle' }
    const discard = () => this.#discard(pooled)
    stream.on('error', discard).on('close', discard)
    stream.on('data', () => {
      if (pooled.state === 'idle') discard()
      else pooled.state = 'receiving'
    })
    // Node emits this only if the whole request was sent, so its rest cannot look like the next one.
    stream.on('free', () => (pooled.state = 'idle'))
    return pooled
  }

  async #roundTrip(
    pooled: PooledConnection,
    request: OutgoingRequest,
    exchange: Exchange,
  ): Promise<IncomingResponse> {
    exchange.abort = () => this.#discard(pooled)
    if (!this.#exchanges.has(exchange)) exchange.abort()
    if (pooled.stream.destroyed)
      throw pooled.stream.errored ?? errorOf('ECONNRESET', 'the connection was closed')
    pooled.state = 'waiting'
    request.onWrite?.()
    const response = await httpRoundTrip(pooled.stream, request, this.#options.bodyBytesMax)
    this.#exchanges.delete(exchange)
    exchange.timer.cancel()
    this.#release(pooled)
    return response
  }

  #release(pooled: PooledConnection): void {
    const now = this.#options.clock.mono()
    if (pooled.state === 'idle' && pooled.stream.readable && now - pooled.openedMs < AGE_MS_MAX) {
      pooled.idleSinceMs = now
      this.#idle.push(pooled)
      if (!this.#sweeper) this.#sweep()
    } else this.#discard(pooled)
  }

  #fail(exchange: Exchange, error: unknown): void {
    if (!this.#exchanges.delete(exchange)) return
    exchange.timer.cancel()
    exchange.abort?.()
    exchange.reject(error)
  }

  #discard(pooled: PooledConnection): void {
    this.#idle = this.#idle.filter(other => other !== pooled)
    pooled.stream.destroy()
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

/** Node checks this too, but only when a connection is open. */
function checkHead({ url, path = url.pathname + url.search, headers }: OutgoingRequest): void {
  if (/[^\x21-\x7e]/.test(path)) throw errorOf('EINVAL', 'the path contains a character that must be escaped')
  const invalid = headers.find(header => !isValidHeader(...header))
  // The value may be a secret, so the error does not show it.
  if (invalid) throw errorOf('EINVAL', `the header ${JSON.stringify(invalid[0])} is not valid`)
}

function closedError(): Error {
  return errorOf('ECANCELED', 'the client is closed')
}

function errorOf(code: string, message: string): Error {
  return Object.assign(new Error(message), { code })
}
