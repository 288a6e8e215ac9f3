/**
 * The interface to a server that speaks HTTP/1.1, HTTP/2 and gRPC on one port.
 * `base/node/http/node-http-server` implements it with sockets, and `test/support/fakes/memory-http-server`
 * for a network in memory.
 *
 * A handler sees the same request with both versions of HTTP. Bodies are streams in both directions, so the
 * memory for a request does not depend on their size.
 */
import type { Address, AdmitConnection, Listener } from '../network.ts'
import type { RpcLimits, RpcMethods } from '../rpc.ts'
import type { TlsServer } from '../tls.ts'

/** A request. With `HttpRequest<Buffer>`, its whole body has been read already. */
export interface HttpRequest<Body = HttpBody> {
  readonly method: string
  /** Path and query, as the client has sent them. `/a/../b` stays as it is, because it may be a key. */
  readonly url: string
  /** The client's address. */
  readonly clientHost: string
  /**
   * Returns a header. Its name is in lower case, or one that `rpc` defines, such as `CERTIFICATE_SUBJECT`.
   */
  readonly header: (name: string) => string | undefined
  /** Returns the names of all headers. A request that the broker has made up itself may lack this. */
  readonly headerNames?: () => Iterable<string>
  readonly body: Body
  /** Aborted when nobody reads the response any more, for example because the client has gone. */
  readonly signal: AbortSignal
  /**
   * Frees a part of the body at once, after which it and all its slices are empty. Otherwise V8 would collect
   * its whole heap after every few megabytes. Only HTTP/1.1 over a socket has this.
   */
  readonly free?: (part: Buffer) => void
  /** Closes the connection without a response. Only HTTP/1.1 over a socket has this. */
  readonly disconnect?: () => void
  /** Notes that the connection carries heartbeats. Only HTTP/2 has this, where requests share one. */
  readonly prioritize?: () => void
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
 * reads. Bytes are not copied, so they must not change afterwards. A loop that awaits each part does not
 * block the event loop.
 *
 * If `onSent` is called, the memory of the part may be used again. Only HTTP/1.1 over a socket calls it, and
 * only for bytes that the operating system has taken.
 */
export type WritePart = (
  part: string | Uint8Array | AsyncIterable<string | Uint8Array>,
  onSent?: () => void,
) => Promise<void>

/**
 * A response. If its status or a header is invalid, the client gets status 500 instead.
 *
 * @example
 * const body = async (write: WritePart) => {
 *   try {
 *     while (!request.signal.aborted) await write(await lines.next())
 *   } finally {
 *     lines.close()
 *   }
 * }
 */
export interface HttpResponse {
  /** From 200 to 599. */
  readonly status: number
  /**
   * Names may have any case. A value has only printable characters of Latin-1, and no space at its ends.
   * Headers of the connection, such as `connection` and `transfer-encoding`, are invalid.
   */
  readonly headers?: Readonly<Record<string, string>>
  /**
   * The body, or a function that writes it part by part. The client gets an error if the function throws, or
   * if the body has another length than `content-length` says.
   *
   * The function is always called, so that it can free what the handler holds. Nobody reads if the method is
   * HEAD, the status is 204 or 304, the response is invalid, or the client has gone. Then the signal of the
   * request is aborted already, and `write` drops its parts and does not begin an iterable.
   */
  readonly body?: string | Uint8Array | ((write: WritePart) => Promise<void>)
  /**
   * Called if the response is invalid, or if its body fails while the client reads. Must not throw. For a
   * service, the default logs the error like one of its handler.
   */
  readonly onError?: (error: unknown) => void
  /** The time for which a client may stall in a streamed body. Default: a minute. */
  readonly stallMs?: number | undefined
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
    super(`the request was rejected with status ${response.status}`)
    this.response = response
  }
}

/** Returns the path in the URL of a request, as the client has sent it. */
export function pathOf(url: string): string {
  return url.split('?', 1)[0]!
}

export function queryOf(url: string): URLSearchParams {
  return new URLSearchParams(url.slice(pathOf(url).length))
}

/** Returns whether a text is a token (RFC 9110 §5.6.2), as the name of a header must be. */
export function isHeaderName(text: string): boolean {
  return /^[\w!#$%&'*+.^`|~-]+$/.test(text)
}

/** The limits for the clients with HTTP/1.1 of one listener. */
export interface Http1Limits {
  readonly connectionsMax: number
  /**
   * Longest time in milliseconds that a client may take for its headers, and for a body that is read whole.
   */
  readonly requestMs: number
}

export const HTTP1_CONNECTIONS_MAX = 1_000

/** The procedures of gRPC, of which there may be none, and the limits for all clients with HTTP/2. */
export interface Http2Options {
  readonly methods: RpcMethods
  readonly limits: RpcLimits
}

export interface ServeOptions {
  readonly admit: AdmitConnection
  /** Answers all requests that do not use gRPC. */
  readonly handler: HttpHandler
  /** Gets the `ConnectionFault` of each connection that an exception has closed. */
  readonly failed?: (error: Error) => void
  readonly http1?: Partial<Http1Limits>
  /**
   * With this, a full port without HTTP/2 closes an old connection instead of the new one. It closes those
   * last whose newest request it `prefers`.
   */
  readonly evicts?: { readonly prefers: (url: string) => boolean }
  /**
   * Returns whether a request is cheap, and does harm if it is late, like a probe or the renewal of a lease.
   * Unless its body is large, it does not wait behind the other requests of services.
   */
  readonly isUrgent?: ((url: string) => boolean) | undefined
  /** Whether a new connection may bring a heartbeat, so that `Scheduler.afterBacklog` must wait for it. */
  readonly carriesHeartbeats?: boolean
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
