/**
 * Reads one response of HTTP/1.1 (RFC 9112) from the bytes of a connection:
 *
 *     HTTP/1.1 200 OK CRLF   (name: value CRLF)*   CRLF   body
 *
 * The body has the length in `content-length`, or comes in chunks, or ends with the connection.
 *
 * Invariant: the server may be hostile. So the memory for a response is bounded, and so are the bytes that
 * are read for it. Nothing after a doubtful end is ever taken for the next response.
 */

export interface IncomingResponse {
  readonly status: number
  /** By their names in lower case. The values of a repeated header are joined with commas. */
  readonly headers: ReadonlyMap<string, string>
  /** The body, or its start if it is longer than the caller has asked for. */
  readonly body: Buffer
}

/** Most bytes in all heads and trailers of a response. Interim responses count too. */
const LINES_BYTES_MAX = 64 << 10
const LINE_FEED = 10

type Place = 'status' | 'header' | 'body' | 'chunk-size' | 'chunk' | 'chunk-end' | 'trailer' | 'end'

export class ResponseParser {
  /** Whether the connection can carry another request after the response. */
  isReusable = false
  readonly #bodyBytesMax: number
  readonly #headers = new Map<string, string>()
  readonly #parts: Buffer[] = []
  #place: Place = 'status'
  #status = 0
  #line = ''
  #linesBytes = 0
  #bodyBytes = 0
  /** The bytes that the body or the chunk still lacks. Infinite if the body ends with the connection. */
  #missingBytes = 0

  constructor(bodyBytesMax: number) {
    this.#bodyBytesMax = bodyBytesMax
  }

  /** Returns the response once it is complete. Copies what it keeps. Throws if the bytes are no response. */
  push(bytes: Buffer): IncomingResponse | undefined {
    let position = 0
    while (position < bytes.length && this.#place !== 'end') {
      const isData = this.#place === 'body' || this.#place === 'chunk'
      position = isData ? this.#readData(bytes, position) : this.#readLine(bytes, position)
    }
    if (position < bytes.length) this.isReusable = false
    return this.#place === 'end' ? this.#response() : undefined
  }

  /** Returns the response if the end of the connection completes it. */
  end(): IncomingResponse | undefined {
    return this.#missingBytes === Number.POSITIVE_INFINITY ? this.#response() : undefined
  }

  #response(): IncomingResponse {
    return { status: this.#status, headers: this.#headers, body: Buffer.concat(this.#parts) }
  }

  #readData(bytes: Buffer, position: number): number {
    const count = Math.min(bytes.length - position, this.#missingBytes, this.#bodyBytesMax - this.#bodyBytes)
    this.#parts.push(Buffer.from(bytes.subarray(position, position + count)))
    this.#bodyBytes += count
    this.#missingBytes -= count
    if (this.#missingBytes === 0) this.#place = this.#place === 'chunk' ? 'chunk-end' : 'end'
    else if (this.#bodyBytes === this.#bodyBytesMax) {
      this.#place = 'end'
      this.isReusable = false
    }
    return position + count
  }

  #readLine(bytes: Buffer, position: number): number {
    const feed = bytes.indexOf(LINE_FEED, position)
    const end = feed < 0 ? bytes.length : feed + 1
    this.#linesBytes += end - position
    if (this.#linesBytes > LINES_BYTES_MAX) throw malformed(`its head has more than ${LINES_BYTES_MAX} bytes`)
    this.#line += bytes.toString('latin1', position, end)
    if (feed >= 0) {
      const line = this.#line.trimEnd()
      this.#line = ''
      this.#takeLine(line)
    }
    return end
  }

  #takeLine(line: string): void {
    if (this.#place === 'status') this.#takeStatus(line)
    else if (this.#place === 'header' && line === '') this.#beginBody()
    else if (this.#place === 'header') this.#takeHeader(line)
    else if (this.#place === 'chunk-size') this.#beginChunk(line)
    else if (line === '') this.#place = this.#place === 'trailer' ? 'end' : 'chunk-size'
    else if (this.#place === 'chunk-end') throw malformed('a chunk is longer than it says')
  }

  #takeStatus(line: string): void {
    const match = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: |$)/.exec(line)
    if (!match) throw malformed('it has no status line')
    this.isReusable = match[1] === '1'
    this.#status = Number(match[2])
    this.#place = 'header'
  }

  #takeHeader(line: string): void {
    const colon = line.indexOf(':')
    if (colon <= 0) throw malformed('a header has no name')
    const [name, value] = [line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trimStart()]
    const earlier = this.#headers.get(name)
    this.#headers.set(name, earlier === undefined ? value : `${earlier}, ${value}`)
  }

  /** Finds out where the body ends (RFC 9112 §6.3). */
  #beginBody(): void {
    if (this.#status < 200) {
      this.#headers.clear()
      this.#place = 'status'
      return
    }
    const [coding, length] = [this.#headers.get('transfer-encoding'), this.#headers.get('content-length')]
    if (/\bclose\b/i.test(this.#headers.get('connection') ?? '')) this.isReusable = false
    if (this.#status === 204 || this.#status === 304) this.#place = 'end'
    else if (coding !== undefined && /\bchunked$/i.test(coding)) this.#place = 'chunk-size'
    else if (coding === undefined && length !== undefined) {
      if (!/^\d{1,15}$/.test(length)) throw malformed('its content-length is no number')
      this.#missingBytes = Number(length)
      this.#place = this.#missingBytes === 0 ? 'end' : 'body'
    } else {
      this.#missingBytes = Number.POSITIVE_INFINITY
      this.#place = 'body'
      this.isReusable = false
    }
  }

  #beginChunk(line: string): void {
    const size = /^([\da-f]{1,12})\s*(?:;|$)/i.exec(line)?.[1]
    if (size === undefined) throw malformed('a chunk has no size')
    this.#missingBytes = Number.parseInt(size, 16)
    this.#place = this.#missingBytes === 0 ? 'trailer' : 'chunk'
    // A long body may have any number of chunks. Only their extensions count against the bound.
    this.#linesBytes -= size.length + 4
  }
}

function malformed(reason: string): Error {
  return Object.assign(new Error(`the response is not valid HTTP/1.1: ${reason}`), { code: 'EPROTO' })
}
