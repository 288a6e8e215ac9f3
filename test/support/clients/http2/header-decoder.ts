/** Decodes the headers of a server's responses (HPACK, RFC 7541). Use one decoder for each connection. */
import { decodeHuffman } from './huffman-code.ts'
import { staticHeaders } from './static-headers.ts'

type Header = readonly [name: string, value: string]

/** The size of the table that a server may use if the client has not announced another one. */
const TABLE_BYTES_MAX = 4_096
/** The size that the RFC adds to each header, for the memory that it takes. */
const HEADER_BYTES = 32

export class HeaderDecoder {
  /** The headers that the server has added, the oldest one first. */
  readonly #added: Header[] = []
  #addedBytes = 0
  #addedBytesMax = TABLE_BYTES_MAX

  decode(block: Buffer): Map<string, string> {
    const headers: Header[] = []
    const reader = new BlockReader(block)
    while (!reader.isAtEnd) {
      const kind = reader.peek()
      if (kind >= 0x80) headers.push(this.#find(reader.integer(7)))
      else if (kind >= 0x20 && kind < 0x40) this.#resize(reader.integer(5))
      else {
        const isAdded = kind >= 0x40
        const number = reader.integer(isAdded ? 6 : 4)
        const header = [number > 0 ? this.#find(number)[0] : reader.text(), reader.text()] as const
        if (isAdded) this.#add(header)
        headers.push(header)
      }
    }
    // Of several headers with one name, the first counts.
    return new Map(headers.reverse())
  }

  #find(number: number): Header {
    const header =
      number <= staticHeaders.length
        ? staticHeaders[number - 1]
        : this.#added[this.#added.length - (number - staticHeaders.length)]
    if (!header) throw new Error('the headers are damaged')
    return header
  }

  #add(header: Header): void {
    this.#added.push(header)
    this.#addedBytes += sizeOf(header)
    this.#shrink()
  }

  #resize(bytesMax: number): void {
    if (bytesMax > TABLE_BYTES_MAX) throw new Error('the headers are damaged')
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
    throw new Error('the headers are damaged')
  }

  text(): string {
    const isHuffman = !this.isAtEnd && this.peek() >= 0x80
    const length = this.integer(7)
    const end = this.#at + length
    const encoded = this.#block.subarray(this.#at, end)
    this.#at = end
    const text = isHuffman ? decodeHuffman(encoded) : encoded.toString('latin1')
    if (text === undefined || encoded.length < length) throw new Error('the headers are damaged')
    return text
  }

  #byte(): number {
    const byte = this.#block[this.#at++]
    if (byte === undefined) throw new Error('the headers are damaged')
    return byte
  }
}
