/**
 * Reads a message in the Protocol Buffers encoding. A field begins with a tag. Its value is a varint, 4
 * bytes, 8 bytes, or a length followed by that number of bytes.
 *
 * Invariants:
 *
 * - No read goes past the end of the message. In a nested message, no read goes past the end of the nested
 *   message.
 * - The number of fields in a message is limited, including the fields of nested messages. Otherwise a small
 *   message could fill the memory, because an empty nested message has only two bytes but needs an object.
 * - An invalid message throws a `DecodeError`.
 */
import { DecodeError } from '../reader.ts'

export const WireType = { VARINT: 0, FIXED64: 1, BYTES: 2, FIXED32: 5 } as const

const VARINT_BYTES_MAX = 10
const WORDS = new DataView(new ArrayBuffer(8))
/** Largest number of fields in a message, including its nested messages. */
const FIELDS_MAX = 100_000

/** The number of fields that may still be read. */
export class FieldBudget {
  fieldsLeft = FIELDS_MAX
}

export class ProtobufReader {
  readonly #buffer: Buffer
  readonly #end: number
  /**
   * Number of fields that may still be read. A message and its nested messages share this object, so the
   * limit applies to all of them together.
   */
  readonly #budget: FieldBudget
  #position: number

  constructor(buffer: Buffer, start = 0, end = buffer.length, budget = new FieldBudget()) {
    this.#buffer = buffer
    this.#position = start
    this.#end = end
    this.#budget = budget
  }

  /** Returns a reader without a limit on the number of fields, for a message that comes from no stranger. */
  static unlimited(buffer: Buffer): ProtobufReader {
    return new ProtobufReader(buffer, 0, buffer.length, { fieldsLeft: -1 })
  }

  get isAtEnd(): boolean {
    return this.#position >= this.#end
  }

  /** Counts a field, or an element of a packed one, which has no tag. */
  countField(): void {
    if (this.#budget.fieldsLeft-- === 0) this.#fail(`it has more than ${FIELDS_MAX} fields`)
  }

  /** Returns the tag of the next field. The tag is the field number times 8, plus the wire type. */
  tag(): number {
    this.countField()
    const tag = this.integer()
    if (tag < 8 || tag > 0xffff_ffff) this.#fail('no field has this number')
    return tag
  }

  /** Reads a signed 64-bit integer. The result is rounded if a JavaScript number cannot represent it. */
  integer(): number {
    // Hot path: most integers have at most four bytes.
    const start = this.#position
    let value = 0
    for (let shift = 0; shift < 28; shift += 7) {
      const byte = this.#buffer[this.#take(1)]!
      value |= (byte & 0x7f) << shift
      if (byte < 0x80) return value
    }
    this.#position = start
    return Number(BigInt.asIntN(64, this.varint()))
  }

  varint(): bigint {
    // Each operation with a bigint allocates, so the bits are collected in two numbers.
    let low = 0
    let high = 0
    for (let shift = 0; shift < 7 * VARINT_BYTES_MAX; shift += 7) {
      const byte = this.#buffer[this.#take(1)]!
      const bits = byte & 0x7f
      if (shift < 32) low |= bits << shift
      if (shift >= 28) high |= shift === 28 ? bits >> 4 : bits << (shift - 32)
      if (byte >= 0x80) continue
      WORDS.setInt32(0, high)
      WORDS.setInt32(4, low)
      return WORDS.getBigUint64(0)
    }
    return this.#fail('a varint has more than 10 bytes')
  }

  double(): number {
    return this.#buffer.readDoubleLE(this.#take(8))
  }

  /** Reads a 64-bit integer. The result is rounded if a JavaScript number cannot represent it exactly. */
  fixed64(): number {
    return Number(this.#buffer.readBigInt64LE(this.#take(8)))
  }

  /** Reads a field of bytes. The result is a view of the message. */
  bytes(): Buffer {
    const { start, end } = this.#part()
    return this.#buffer.subarray(start, end)
  }

  text(): string {
    const { start, end } = this.#part()
    return this.#buffer.toString('utf8', start, end)
  }

  message(): ProtobufReader {
    const { start, end } = this.#part()
    return new ProtobufReader(this.#buffer, start, end, this.#budget)
  }

  /** Skips the value of a field. */
  skip(tag: number): void {
    switch (tag & 7) {
      case WireType.VARINT:
        this.varint()
        return
      case WireType.FIXED64:
        this.#take(8)
        return
      case WireType.BYTES:
        this.#part()
        return
      case WireType.FIXED32:
        this.#take(4)
        return
      default:
        this.#fail(`unknown wire type ${tag & 7}`)
    }
  }

  /** Throws, because the caller does not know a field, and must not skip it. */
  refuse(tag: number): never {
    this.#fail(`field ${tag >>> 3} is unknown`)
  }

  #part(): { start: number; end: number } {
    const length = this.integer()
    if (length < 0 || length > this.#end - this.#position)
      this.#fail(`a field of ${length} bytes extends past the end`)
    const start = this.#take(length)
    return { start, end: this.#position }
  }

  #take(bytes: number): number {
    const start = this.#position
    if (start + bytes > this.#end) this.#fail('it is truncated')
    this.#position = start + bytes
    return start
  }

  #fail(reason: string): never {
    throw new DecodeError('protobuf', reason, this.#position)
  }
}
