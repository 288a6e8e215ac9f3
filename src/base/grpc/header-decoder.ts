/**
 * Decodes the headers of HTTP/2 (HPACK, RFC 7541).
 *
 * A client sends a header once as text, and later only its number in a table. Both sides keep this table for
 * each connection. So a block of headers must be decoded even if its request is refused.
 */
import { ConnectionError, Http2Error } from './http2-frames.ts'
import { decodeHuffman } from './huffman-code.ts'
import { staticHeaders } from './static-headers.ts'

/** The headers of a request by name. Only the first of several headers with the same name is kept. */
export class Headers extends Map<string, string> {
  /** Size of all headers, as HPACK counts it. */
  bytes = 0
  /** Whether they break a rule of HTTP/2 (RFC 9113, sections 8.2 and 8.3). */
  isMalformed = false
  hasPseudoHeader = false
  #hasRegularHeader = false

  add(header: Header): void {
    const name = header[0]
    const isKnown = this.has(name)
    const isPseudo = name.startsWith(':')
    if (header[2] || (isPseudo && (isKnown || this.#hasRegularHeader))) this.isMalformed = true
    if (isPseudo) this.hasPseudoHeader = true
    else this.#hasRegularHeader = true
    if (!isKnown) this.set(name, header[1])
    this.bytes += sizeOf(header)
  }

  get isRequest(): boolean {
    return !this.isMalformed && this.has(':method') && this.has(':scheme') && Boolean(this.get(':path'))
  }
}

type Header = readonly [name: string, value: string, isInvalid?: boolean]

/** A pseudo-header of requests, or a name in lower case that HTTP/1.1 does not have for its connection. */
const NAME =
  /^(?::(?:method|scheme|path|authority)|(?!(?:(?:proxy-)?connection|keep-alive|transfer-encoding|upgrade)$)[a-z0-9!#$%&'*+.^_`|~-]+)$/

function headerOf(name: string, value: string): Header {
  const isAllowed = name === 'te' ? value === 'trailers' : NAME.test(name)
  return [name, value, !isAllowed || /[\0\r\n]/.test(value)]
}

const fixedHeaders = staticHeaders.map(([name, value]) => headerOf(name, value))

/** The size of the table that clients may use if the server has not announced another one. */
const TABLE_BYTES_MAX = 4_096
/** The size that the RFC adds to each header, for the memory that it takes. */
const HEADER_BYTES = 32
/** Largest size of all headers of a request. */
export const HEADERS_BYTES_MAX = 64 << 10

export class HeaderDecoder {
  /** The headers that the client has added, the oldest one first. */
  readonly #added: Header[] = []
  #addedBytes = 0
  #addedBytesMax = TABLE_BYTES_MAX
  /**
   * The last block that consisted only of numbers, and its headers. Most requests of a client have the same
   * headers, so most blocks need not be decoded.
   */
  #last: { readonly block: Buffer; readonly headers: Headers } | undefined

  decode(block: Buffer): Headers {
    if (this.#last?.block.equals(block)) return this.#last.headers
    const headers = new Headers()
    const reader = new BlockReader(block)
    let hasOnlyNumbers = true
    while (!reader.isAtEnd) {
      const kind = reader.peek()
      if (kind >= 0x80) headers.add(this.#find(reader.integer(7)))
      else if (kind >= 0x20 && kind < 0x40) {
        if (headers.size > 0) throw new ConnectionError(Http2Error.COMPRESSION_ERROR)
        this.#resize(reader.integer(5))
        hasOnlyNumbers = false
      } else {
        const isAdded = kind >= 0x40
        const number = reader.integer(isAdded ? 6 : 4)
        const header = headerOf(number > 0 ? this.#find(number)[0] : reader.text(), reader.text())
        if (isAdded) this.#add(header)
        headers.add(header)
        hasOnlyNumbers = false
      }
      if (headers.bytes > HEADERS_BYTES_MAX) throw new ConnectionError(Http2Error.ENHANCE_YOUR_CALM)
    }
    if (hasOnlyNumbers && headers.bytes <= TABLE_BYTES_MAX)
      this.#last = { block: Buffer.from(block), headers }
    return headers
  }

  #find(number: number): Header {
    const header =
      number <= staticHeaders.length
        ? fixedHeaders[number - 1]
        : this.#added[this.#added.length - (number - staticHeaders.length)]
    if (!header) throw new ConnectionError(Http2Error.COMPRESSION_ERROR)
    return header
  }

  #add(header: Header): void {
    this.#last = undefined
    this.#added.push(header)
    this.#addedBytes += sizeOf(header)
    this.#shrink()
  }

  #resize(bytesMax: number): void {
    if (bytesMax > TABLE_BYTES_MAX) throw new ConnectionError(Http2Error.COMPRESSION_ERROR)
    this.#last = undefined
    this.#addedBytesMax = bytesMax
    this.#shrink()
  }

  #shrink(): void {
    while (this.#addedBytes > this.#addedBytesMax) this.#addedBytes -= sizeOf(this.#added.shift()!)
  }
}

function sizeOf(header: Header): number {
  return header[0].length + header[1].length + HEADER_BYTES
}

/** Reads the integers and strings of a block. */
class BlockReader {
  readonly #block: Buffer
  #at = 0

  constructor(block: Buffer) {
    this.#block = block
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#block.length
  }

  peek(): number {
    return this.#block[this.#at]!
  }

  /** Reads an integer that begins in the last `bits` bits of a byte (RFC 7541, section 5.1). */
  integer(bits: number): number {
    const max = 2 ** bits - 1
    let value = this.#byte() & max
    if (value < max) return value
    for (let shift = 0; shift <= 21; shift += 7) {
      const byte = this.#byte()
      value += (byte & 0x7f) * 2 ** shift
      if (byte < 0x80) return value
    }
    throw new ConnectionError(Http2Error.COMPRESSION_ERROR)
  }

  text(): string {
    const isHuffman = !this.isAtEnd && this.peek() >= 0x80
    const length = this.integer(7)
    const end = this.#at + length
    const encoded = this.#block.subarray(this.#at, end)
    this.#at = end
    const text = isHuffman ? decodeHuffman(encoded) : encoded.toString('latin1')
    if (text === undefined || encoded.length < length) throw new ConnectionError(Http2Error.COMPRESSION_ERROR)
    return text
  }

  #byte(): number {
    const byte = this.#block[this.#at++]
    if (byte === undefined) throw new ConnectionError(Http2Error.COMPRESSION_ERROR)
    return byte
  }
}
