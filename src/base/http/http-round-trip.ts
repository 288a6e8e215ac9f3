/**
 * Sends one request of HTTP/1.1 on an open stream and reads its response, with `node:http`. Node opens no
 * socket and sets no timer for it. To abort, destroy the stream.
 *
 * Invariant: the server may be hostile. So the memory for a response is bounded, and so are the bytes that
 * are read for it.
 */
import { type ClientRequest, request as createRequest, type IncomingMessage } from 'node:http'
import { ConnectionStream } from '../connection-stream.ts'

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

export interface IncomingResponse {
  readonly status: number
  /** By their names in lower case. The values of a repeated header are joined with commas. */
  readonly headers: ReadonlyMap<string, string>
  /** The body, or its start if it is longer than the caller has asked for. */
  readonly body: Buffer
}

/** Most bytes in all heads and trailers of a response. Node limits each head, but not their number. */
const HEAD_BYTES_MAX = 64 << 10
/** A chunk of one byte takes six on the wire. */
const WIRE_BYTES_PER_BODY_BYTE = 6

/**
 * Node does not tell where in a chunk a response has ended, and drops a rest that may begin another one. So
 * the last byte of each chunk comes alone: if the response is complete without it, there are stray bytes.
 */
export class HttpClientStream extends ConnectionStream {
  override push(chunk: Buffer | null): boolean {
    if (!chunk || chunk.length < 2) return super.push(chunk)
    super.push(chunk.subarray(0, -1))
    return super.push(chunk.subarray(-1))
  }
}

/** Returns the response. Before that, the stream emits `free` if it can carry another request. */
export function httpRoundTrip(
  stream: HttpClientStream,
  { method, url, path = url.pathname + url.search, headers, body }: OutgoingRequest,
  bodyBytesMax: number,
): Promise<IncomingResponse> {
  const length = method === 'GET' ? [] : ['content-length', String(body.length)]
  const request = createRequest({
    method,
    path,
    headers: ['host', url.host, ...headers.flat(), ...length],
    setDefaultHeaders: false,
    createConnection: () => stream,
    // This overrides the flag `--insecure-http-parser` of a program that embeds the broker.
    insecureHTTPParser: false,
    joinDuplicateHeaders: true,
    maxHeaderSize: HEAD_BYTES_MAX,
  })
  // Without an agent, Node would close the connection after the response.
  request.shouldKeepAlive = true
  writeBody(request, body).catch(error => stream.destroy(error))
  return readResponse(stream, request, bodyBytesMax)
}

async function writeBody(request: ClientRequest, body: OutgoingRequest['body']): Promise<void> {
  if (!('pieces' in body)) return void request.end(body)
  // Node drops the callback of a write to a closed stream.
  let resume = (_?: unknown) => {}
  request.once('close', () => resume())
  for await (const piece of body.pieces()) {
    if (request.destroyed) return
    await new Promise(resolve => {
      resume = resolve
      request.write(piece, resolve)
    })
  }
  request.end()
}

async function readResponse(
  stream: HttpClientStream,
  request: ClientRequest,
  bodyBytesMax: number,
): Promise<IncomingResponse> {
  const { promise: stopped, resolve: stop } = Promise.withResolvers<NodeJS.ErrnoException | undefined>()
  const parts: Buffer[] = []
  let response: IncomingMessage | undefined
  let bodyBytes = 0
  let wireBytes = 0
  let wasComplete = false
  const checkChunk = ({ length }: Buffer) => {
    if (wasComplete) stream.destroy()
    wasComplete = response?.complete ?? false
    wireBytes += length
    const parsedBytes = bodyBytes + (response?.readableLength ?? 0)
    if (wireBytes > HEAD_BYTES_MAX + parsedBytes * WIRE_BYTES_PER_BODY_BYTE)
      stop(malformed(`its headers exceed ${HEAD_BYTES_MAX} bytes`))
  }
  // By this event, Node's parser listens, and so sees each chunk first.
  request.once('socket', () => stream.on('data', checkChunk))
  request.on('error', stop).once('close', stop)
  request.once('response', incoming => {
    response = incoming
    incoming.on('error', stop).once('end', stop)
    incoming.on('data', (part: Buffer) => {
      parts.push(part)
      bodyBytes += part.length
      if (bodyBytes >= bodyBytesMax && bodyBytes !== Number(incoming.headers['content-length']))
        stop(undefined)
    })
  })
  const error = await stopped
  stream.off('data', checkChunk)
  while (response?.read()) {} // emits the parts that are parsed but still buffered
  // An error after the end of the response costs only the connection.
  if (response && (response.complete || bodyBytes >= bodyBytesMax)) {
    const headers = Object.entries(response.headers).map(([name, value]) => [name, String(value)] as const)
    const body = Buffer.concat(parts.splice(0), Math.min(bodyBytes, bodyBytesMax))
    return { status: response.statusCode!, headers: new Map(headers), body }
  }
  if (!error || error.code === 'ECONNRESET')
    throw Object.assign(new Error('the server closed the connection'), { code: 'ECONNRESET' })
  throw String(error.code).startsWith('HPE_') ? malformed(error.message) : error
}

function malformed(reason: string): Error {
  return Object.assign(new Error(`the response is not valid HTTP/1.1: ${reason}`), { code: 'EPROTO' })
}
