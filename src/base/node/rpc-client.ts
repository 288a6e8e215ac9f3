/**
 * Calls the procedures of a gRPC server. Messages are bytes. HTTP/2 is loaded with the first connection,
 * because most commands have no use for it.
 */
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from 'node:http2'
import type { Timer } from '../clock.ts'
import { frameMessage, MessageReader } from '../grpc/grpc-messages.ts'
import { type TlsClient, TlsError } from '../tls.ts'
import { DIAL_OPTIONS } from './dns-cache.ts'
import { nodeClock } from './node-clock.ts'
import { tlsErrorOf, tlsOptionsOf } from './tls-client.ts'

const UNKNOWN = 2
const DEADLINE_EXCEEDED = 4
const UNAVAILABLE = 14
/** The code with which a client of HTTP/2 gives up a request. */
const CANCEL = 8
/** Number of bytes of responses that may be on their way. */
const WINDOW_BYTES = 4 << 20
/** A connection on which nothing arrives for this time is tested with a ping. */
const SILENCE_MS = 10_000
const PING_MS = 6_000
const USUAL_TLS: TlsClient = {
  context: () => ({ versions: { oldest: 'TLSv1.2', newest: 'TLSv1.3' } }),
  checksName: true,
}

/** Thrown if a call has failed. `code` is the status of gRPC, and the message is the server's own. */
export class RpcError extends Error {
  override name = 'RpcError'
  readonly code: number

  constructor(code: number, message: string) {
    super(message)
    this.code = code
  }
}

/**
 * `refused`: nothing listens on the port. `not-understood`: a server has ended a connection without TLS
 * instead of answering, as a server with TLS or with another protocol does.
 */
type DialProblem = 'refused' | 'not-understood'

/** Thrown if none of the servers has answered in time. */
export class RpcUnreachableError extends Error {
  override name = 'RpcUnreachableError'
  readonly endpoints: readonly string[]
  /** The reason why the first server with such a problem does not talk TLS with this client. */
  readonly tlsError: TlsError | undefined
  readonly problem: DialProblem | undefined

  constructor(endpoints: readonly string[], tlsError?: TlsError, problem?: DialProblem) {
    super(`no response from ${endpoints.join(', ')}${tlsError ? `: ${tlsError.message}` : ''}`)
    this.endpoints = endpoints
    this.tlsError = tlsError
    this.problem = problem
  }
}

/** Texts that are sent along with a call. gRPC calls them metadata. Names are in lower case. */
export type CallHeaders = Readonly<Record<string, string>>

/** A call with several requests, or several responses. */
export interface RpcClientStream {
  /** Ends when the server or `cancel` has ended the call. */
  readonly responses: AsyncIterable<Buffer>
  send(request: Buffer): void
  /** Tells the server that no more requests follow. */
  end(): void
  cancel(): void
}

/** A connection to one server. */
export class RpcClient {
  readonly endpoint: string
  readonly #session: ClientHttp2Session
  #nextPing: Timer

  private constructor(endpoint: string, session: ClientHttp2Session) {
    this.endpoint = endpoint
    this.#session = session
    this.#nextPing = nodeClock.after(SILENCE_MS, () => this.#ping())
    session.once('close', () => this.#nextPing.cancel())
  }

  /**
   * Connects to the server that answers first. Endpoints have the form `host:port`, or are URLs. Without a
   * scheme, the connection has TLS if `tls` is given.
   */
  static async connect(endpoints: readonly string[], timeoutMs: number, tls?: TlsClient): Promise<RpcClient> {
    const { connect } = await import('node:http2')
    let tlsError: TlsError | undefined
    let problem: DialProblem | undefined
    let isLate = false
    const sessions = endpoints.map(endpoint => {
      const [, scheme, address] = /^(?:(\w+):\/\/)?(.*)$/.exec(endpoint)!
      const isSecure = scheme === undefined ? tls !== undefined : scheme === 'https'
      const url = new URL(`${isSecure ? 'https' : 'http'}://${address}`)
      const secure = isSecure && tlsOptionsOf(url.hostname, tls ?? USUAL_TLS)
      const session = connect(url, {
        settings: { initialWindowSize: WINDOW_BYTES },
        ...DIAL_OPTIONS,
        ...secure,
      })
      session.on('error', (error: Error) => {
        const reason = secure ? tlsErrorOf(error) : error
        if (reason instanceof TlsError) tlsError ??= reason
        if ((error as NodeJS.ErrnoException).code === 'ECONNREFUSED') problem ??= 'refused'
      })
      const markEnded = () => {
        if (!isLate) problem = 'not-understood'
      }
      if (!secure) session.once('connect', () => session.prependOnceListener('close', markEnded))
      // A server refuses the client's certificate after the handshake. Node would leave the socket open then.
      session.once('connect', (_, socket) => socket.once('error', () => socket.destroy()))
      return session
    })
    const timer = nodeClock.after(timeoutMs, () => {
      isLate = true
      for (const session of sessions) session.destroy()
    })
    const attempts = sessions.map(
      (session, at) =>
        new Promise<number>((resolve, reject) => {
          // A server of another protocol would accept the connection, but send no settings.
          session.once('remoteSettings', () => resolve(at))
          session.once('close', reject)
        }),
    )
    const chosen = await Promise.any(attempts).catch(() => -1)
    timer.cancel()
    for (const [at, session] of sessions.entries()) if (at !== chosen) session.destroy()
    if (chosen < 0) throw new RpcUnreachableError(endpoints, tlsError, problem)
    sessions[chosen]!.setLocalWindowSize(WINDOW_BYTES)
    return new RpcClient(endpoints[chosen]!, sessions[chosen]!)
  }

  /** Calls a procedure with one request and one response. Without `timeoutMs`, it waits for any time. */
  async call(path: string, request: Buffer, timeoutMs?: number, headers: CallHeaders = {}): Promise<Buffer> {
    const call = new Call(this.#session, path, timeoutMs, headers)
    call.send(request)
    call.end()
    let response: Buffer | undefined
    for await (const one of call.responses) response = one
    if (call.isCancelled) throw new RpcError(DEADLINE_EXCEEDED, 'context deadline exceeded')
    if (!response) throw new RpcError(UNKNOWN, 'the server sent no response')
    return response
  }

  converse(path: string, headers: CallHeaders = {}): RpcClientStream {
    const call = new Call(this.#session, path, undefined, headers)
    return {
      responses: call.responses,
      send: request => call.send(request),
      end: () => call.end(),
      cancel: () => call.cancel(),
    }
  }

  /** Ends all calls. */
  close(): void {
    this.#session.destroy()
  }

  #ping(): void {
    if (this.#session.destroyed) return
    this.#nextPing = nodeClock.after(SILENCE_MS, () => this.#ping())
    const end = nodeClock.after(PING_MS, () => this.#session.destroy())
    this.#session.ping(() => end.cancel())
  }
}

class Call {
  readonly responses: AsyncIterable<Buffer>
  readonly #stream: ClientHttp2Stream
  #status: IncomingHttpHeaders = {}
  isCancelled = false

  constructor(session: ClientHttp2Session, path: string, timeoutMs?: number, headers: CallHeaders = {}) {
    if (session.destroyed || session.closed) throw new RpcError(UNAVAILABLE, 'the connection was lost')
    this.#stream = session.request({
      ...headers,
      ':method': 'POST',
      ':path': path,
      'content-type': 'application/grpc',
      te: 'trailers',
      ...(timeoutMs !== undefined && { 'grpc-timeout': `${Math.ceil(timeoutMs)}m` }),
    })
    const note = (headers: IncomingHttpHeaders) => {
      this.#status = { ...this.#status, ...headers }
    }
    this.#stream.on('response', note).on('trailers', note)
    this.#stream.on('error', () => {}) // the reader of the responses gets it
    if (timeoutMs !== undefined) {
      const timer = nodeClock.after(timeoutMs, () => this.cancel())
      this.#stream.once('close', () => timer.cancel())
    }
    this.responses = this.#readResponses()
  }

  send(request: Buffer): void {
    if (this.#stream.writable) this.#stream.write(frameMessage(request))
  }

  end(): void {
    this.#stream.end()
  }

  cancel(): void {
    if (this.#stream.closed) return
    this.isCancelled = true
    this.#stream.close(CANCEL)
  }

  async *#readResponses(): AsyncGenerator<Buffer> {
    const reader = new MessageReader(Infinity)
    try {
      for await (const bytes of this.#stream as AsyncIterable<Buffer>) yield* reader.read(bytes)
    } catch (error) {
      if (!this.isCancelled && this.#status['grpc-status'] === undefined)
        throw new RpcError(UNAVAILABLE, `the connection was lost: ${(error as Error).message}`)
    }
    if (this.isCancelled) return
    const { 'grpc-status': code, 'grpc-message': text = '', ':status': http } = this.#status
    if (code === undefined) {
      const isHttpError = http !== undefined && Number(http) !== 200
      throw new RpcError(UNAVAILABLE, isHttpError ? `HTTP status ${http}` : 'the connection was lost')
    }
    if (Number(code) !== 0) throw new RpcError(Number(code), decodeURIComponent(String(text)))
  }
}
