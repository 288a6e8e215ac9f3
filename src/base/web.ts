/**
 * Requests of HTTP with their bodies, and the answers to them. `base/node/web-server` serves them with
 * HTTP/1.1, and `base/grpc/web-call` with HTTP/2.
 */

export interface WebRequest {
  readonly method: string
  /** Path and query, as the client has sent them. */
  readonly url: string
  /** The client's address. */
  readonly clientHost: string
  /** Returns a header. Its name is in lower case. */
  readonly header: (name: string) => string | undefined
  readonly body: Buffer
  /** Aborted when the client has gone. */
  readonly signal: AbortSignal
}

/**
 * Sends a part of a body. Resolves when the client is ready for more, or has gone. A large part should come
 * in pieces: the server asks for them only when it has room, and as fast as the client reads.
 */
export type WritePart = (part: string | AsyncIterable<string>) => Promise<void>

export interface WebResponse {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  /** The body, or a function that writes it part by part. */
  readonly body?: string | Uint8Array | ((write: WritePart) => Promise<void>)
}

/** Answers a request. If the function throws an error, the client receives status 500. */
export type WebHandler = (request: WebRequest) => Promise<WebResponse>

const REASONS = {
  413: 'the body of the request is too large\n',
  500: '',
  503: 'other requests take all the memory: try again later\n',
}

/** Returns the answer with which a server itself refuses a request. */
export function refusalOf(status: keyof typeof REASONS): WebResponse & { readonly body: string } {
  return { status, body: REASONS[status] }
}

/** Returns the header with the length of a body. An answer that never has one must not (RFC 9110 §8.6). */
export function lengthHeaderOf(status: number, length: number): Readonly<Record<string, number>> {
  return status === 204 || status === 304 ? {} : { 'content-length': length }
}
