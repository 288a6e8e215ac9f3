/** The rules for a request and its response that do not depend on the version of HTTP. */
import { type HttpBody, HttpError, type HttpResponse } from './http.ts'

const REASONS = {
  400: 'the body of the request is incomplete\n',
  408: 'the body of the request arrives too slowly\n',
  413: 'the body of the request is too large\n',
  500: 'the server could not answer\n',
  503: 'other requests take all the memory: try again later\n',
}

/** Returns the response with which a server itself refuses a request. */
export function refusalOf(status: keyof typeof REASONS): HttpResponse {
  return { status, headers: { 'content-type': 'text/plain; charset=utf-8' }, body: REASONS[status] }
}

/** Returns the response for what a handler has thrown. Other errors may have secrets in their messages. */
export function responseTo(error: unknown): HttpResponse {
  return error instanceof HttpError ? error.response : refusalOf(500)
}

/** Returns the header with the length of a body. A response that never has one must not (RFC 9110 §8.6). */
export function lengthHeaderOf(status: number, length: number): Readonly<Record<string, number>> {
  return status === 204 || status === 304 ? {} : { 'content-length': length }
}

/** Returns a text or bytes as a buffer. Bytes are not copied. */
export function bufferOf(part: string | Uint8Array): Buffer {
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
export function bodyOf(source: BodySource): HttpBody {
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
      return source.readWhole(bytesMax)
    },
    [Symbol.asyncIterator]() {
      begin()
      return source.readParts()
    },
  }
}
