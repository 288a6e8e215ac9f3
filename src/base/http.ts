/**
 * The interface to a server that speaks HTTP/1.1, HTTP/2 and gRPC on one port. `base/node/node-http-server`
 * implements it with sockets, and `test/support/memory-http-server` for a network in memory.
 *
 * A handler sees the same request with both versions of HTTP. Bodies are streams in both directions, so the
 * memory for a request does not depend on their size.
 */
import type { Address, AdmitConnection, Listener } from './network.ts'
import type { RpcLimits, RpcMethods } from './rpc.ts'
import type { TlsServer } from './tls.ts'

/** A request. With `HttpRequest<Buffer>`, its whole body has been read already. */
export interface HttpRequest<Body = HttpBody> {
  readonly method: string
  /** Path and query, as the client has sent them. `/a/../b` stays as it is, because it may be a key. */
  readonly url: string
  /** The client's address. */
  readonly clientHost: string
  /** Returns a header. Its name is in lower case. */
  readonly header: (name: string) => string | undefined
  readonly body: Body
  /** Aborted when the client has gone. */
  readonly signal: AbortSignal
}

/**
 * The body of a request. A handler reads it once, either whole or part by part, or not at all. A client with
 * `Expect: 100-continue` sends it only when the handler begins to read.
 *
 * If the client goes or stalls, or the response ends before the body, reading throws. So a part is never
 * taken for the whole.
 *
 * @example
 * const settings = JSON.parse(String(await request.body.read(64 << 10)))
 * for await (const part of request.body) await file.append(part) // the client waits for the file
 */
export interface HttpBody extends AsyncIterable<Buffer> {
  /**
   * Returns the whole body. Throws an `HttpError` with status 413 if it is larger than `bytesMax`. Whole
   * bodies share a limited memory. If that is used up, the client waits (HTTP/2) or gets 503 (HTTP/1.1).
   */
  read(bytesMax: number): Promise<Buffer>
}

/**
 * Sends a part of a body. Resolves when the client is ready for more, or has gone. A large part should come
 * in pieces of at most a megabyte: the server asks for them only when it has room, and as fast as the client
 * reads. Bytes are not copied, so they must not change afterwards.
 */
export type WritePart = (part: string | Uint8Array | AsyncIterable<string | Uint8Array>) => Promise<void>

export interface HttpResponse {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  /** The body, or a function that writes it part by part. If that throws, the client gets an error. */
  readonly body?: string | Uint8Array | ((write: WritePart) => Promise<void>)
}

/**
 * Answers a request. If it throws, the client receives the response of an `HttpError`, or else status 500.
 */
export type HttpHandler = (request: HttpRequest) => Promise<HttpResponse>

/** Thrown by a handler, or by a function that it calls, to refuse a request with a response. */
export class HttpError extends Error {
  override name = 'HttpError'
  readonly response: HttpResponse

  constructor(response: HttpResponse) {
    super(`the request is refused with status ${response.status}`)
    this.response = response
  }
}

/** The limits for the clients with HTTP/1.1 of one listener. */
export interface Http1Limits {
  readonly connectionsMax: number
  /**
   * Longest time in milliseconds that a client may take for its headers, and for a body that is read whole.
   */
  readonly requestMs: number
}

/** The procedures of gRPC, of which there may be none, and the limits for all clients with HTTP/2. */
export interface Http2Options {
  readonly methods: RpcMethods
  readonly limits: RpcLimits
}

export interface ServeOptions {
  readonly admit: AdmitConnection
  /** Answers all requests that do not use gRPC. */
  readonly handler: HttpHandler
  readonly http1?: Partial<Http1Limits>
  /** Called when the first client connects with HTTP/2. Without it, only HTTP/1.1 is served. */
  readonly http2?: (() => Promise<Http2Options>) | undefined
  readonly tls?: TlsServer | undefined
}

export interface HttpServer {
  /**
   * Listens for clients. Rejects with the error of the operating system, such as EADDRINUSE. Closing the
   * returned listener also closes all its connections.
   */
  serve(address: Address, options: ServeOptions): Promise<Listener>
}
