/**
 * Reads the parts of Avro's binary encoding from a payload: numbers, strings, indexes and blocks.
 *
 * Every method throws a `SchemaError` if the bytes are invalid, and trusts no length or count.
 */
import { cite, SchemaError } from '../format.ts'
import type { AvroField } from './model.ts'

/** The items that a payload may have beyond one for each byte. Only null and empty types take no byte. */
const EMPTY_ITEMS_MAX = 10_000

const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

export class AvroCursor {
  /** The field that was begun last, for messages. */
  field: AvroField | undefined
  readonly #bytes: Buffer
  #position = 0
  #items = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  get remaining(): number {
    return this.#bytes.length - this.#position
  }

  boolean(): boolean {
    const byte = this.#bytes[this.skip(1)]!
    return byte < 2 ? byte === 1 : this.#fail(`a boolean has the invalid value ${byte}`)
  }

  int(): number {
    const start = this.#position
    const value = this.long()
    if (typeof value === 'number' && (value | 0) === value && this.#position - start <= 5) return value
    this.#fail('an int has more than 32 bits')
  }

  /** Returns a bigint only if the value is no safe integer. */
  long(): number | bigint {
    const first = this.#bytes[this.skip(1)]!
    if (first < 0x80) return (first >> 1) ^ -(first & 1)
    // Seven bytes have 48 bits beside the sign, which a number holds exactly.
    let magnitude = (first & 0x7f) >> 1
    for (let scale = 64; scale < 2 ** 48; scale *= 128) {
      const byte = this.#bytes[this.skip(1)]!
      magnitude += (byte & 0x7f) * scale
      if (byte < 0x80) return first & 1 ? -magnitude - 1 : magnitude
    }
    let high = 0
    for (let shift = 0, byte = 0x80; byte >= 0x80; shift += 7) {
      byte = this.#bytes[this.skip(1)]!
      if (shift === 14 && byte > 1) this.#fail('a long has more than 64 bits')
      high |= (byte & 0x7f) << shift
    }
    const rounded = first & 1 ? -(high * 2 ** 48 + magnitude) - 1 : high * 2 ** 48 + magnitude
    if (Number.isSafeInteger(rounded)) return rounded
    const exact = (BigInt(high) << 48n) + BigInt(magnitude)
    return first & 1 ? -exact - 1n : exact
  }

  float(): number {
    return this.#bytes.readFloatLE(this.skip(4))
  }

  double(): number {
    return this.#bytes.readDoubleLE(this.skip(8))
  }

  /** Returns a view of the next bytes. */
  bytes(length: number): Buffer {
    return this.#bytes.subarray(this.skip(length), this.#position)
  }

  string(): string {
    return this.#bytes.toString('utf8', this.skipString(), this.#position)
  }

  /** Checks a string without creating it, and returns the position of its first character. */
  skipString(): number {
    const start = this.skip(this.length())
    const bytes = this.#bytes
    const end = this.#position
    let at = start
    while (at < end && bytes[at]! < 0x80) at++
    try {
      if (at < end) utf8.decode(bytes.subarray(at, end))
    } catch {
      this.#fail('a string is not valid UTF-8')
    }
    return start
  }

  length(): number {
    const length = this.int()
    return length >= 0 ? length : this.#fail(`invalid length ${length}`)
  }

  /** Reads the index of a branch or a symbol, and returns that one. */
  choice<Choice>(choices: readonly Choice[], what: string): Choice {
    const index = this.int()
    return choices[index] ?? this.#fail(`there is no ${what} with the index ${index}`)
  }

  /** Reads the blocks of an array or a map, and calls `readItem` for each item. */
  blocks(readItem: () => void): void {
    for (let count = this.int(); count !== 0; count = this.int()) {
      // A negative count is followed by the size of the block, with which other readers skip it.
      const end = count < 0 ? this.length() + this.#position : undefined
      this.#items += Math.abs(count)
      if (this.#items > this.#bytes.length + EMPTY_ITEMS_MAX)
        this.#fail(`${this.#items} items are too many for ${this.#bytes.length} bytes`)
      for (let left = Math.abs(count); left > 0; left--) readItem()
      if (end !== undefined && end !== this.#position) this.#fail('a block does not match its declared size')
    }
  }

  /** Moves on by some bytes, and returns the position of the first one. */
  skip(length: number): number {
    const start = this.#position
    if (length > this.#bytes.length - start) this.#fail('the payload is truncated')
    this.#position = start + length
    return start
  }

  requireEnd(): void {
    this.field = undefined
    if (this.remaining > 0) this.#fail('the payload has trailing bytes after its value')
  }

  #fail(problem: string): never {
    const field = this.field ? `, in the field ${cite(this.field.name)}` : ''
    throw new SchemaError(`${problem} (at byte ${this.#position}${field})`)
  }
}
