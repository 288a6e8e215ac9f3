/**
 * Reads the values of one message from its bytes.
 *
 * Invariants:
 *
 * - No read goes past the end of the message.
 * - A false size in a message cannot cause a large allocation. The length of an array is limited by the
 *   remaining bytes, by the total number of array elements in the message, and by the memory that the
 *   elements need relative to the size of the message.
 * - An invalid message throws a `DecodeError` and no other error.
 *
 * Hot path: numbers are assembled byte by byte, because the methods of `Buffer` would check each position a
 * second time.
 *
 * In all methods, `what` is the name of the field for error messages.
 */
import { ownCopyOf } from '../base/buffer-pool.ts'
import { internedAscii } from './interned-strings.ts'
import { readUuid } from './uuid.ts'

/**
 * Thrown if a message cannot be decoded. If the message is a request, the broker closes the connection. If it
 * is nested in a request, the client receives an error code instead.
 */
export class DecodeError extends Error {
  override name = 'DecodeError'
  readonly position: number
  /**
   * Name of the setting whose limit the message exceeds. Undefined if the message was refused for another
   * reason.
   */
  readonly limit: string | undefined
  constructor(what: string, reason: string, position: number, limit?: string) {
    super(`${what || 'message'}: ${reason} (at byte ${position})`)
    this.position = position
    this.limit = limit
  }
}

export interface DecodeLimits {
  /** Largest number of elements in all arrays of one message together. */
  readonly elementsMax: number
  /**
   * Largest memory that all arrays of a message together can occupy, as a multiple of the size of the
   * message. In addition, every message can use 1 MiB.
   */
  readonly heapRatio: number
  /** Largest size of all strings of one message together. By default, there is no limit. */
  readonly textBytesMax?: number
  /**
   * Largest size of all fields of type `bytes` together; see `isOversized`. By default, there is no limit.
   */
  readonly copiedBytesMax?: number
}

export const DECODE_LIMITS: DecodeLimits = { elementsMax: 100_000, heapRatio: 8 }
/** The limits for responses. Metadata has seven elements for each partition of the cluster. */
export const RESPONSE_LIMITS: DecodeLimits = { ...DECODE_LIMITS, elementsMax: 20_000_000 }
/** Largest number of unknown tagged fields in one struct. */
export const UNKNOWN_TAGS_MAX = 64
/** Largest length of a string in Kafka's protocol, in bytes. */
const STRING_BYTES_MAX = 0x7fff
/**
 * Number of bytes that the arrays of any message can always occupy in memory, even if the message is very
 * small. `heapRatio` allows additional memory in proportion to the size of the message.
 */
const HEAP_BYTES_FREE = 1 << 20

export class Reader {
  readonly buffer: Buffer
  readonly end: number
  position: number
  /** The size of all strings that were read so far. */
  textBytes = 0
  readonly #limits: DecodeLimits
  #elementsLeft: number
  #heapBytesLeft: number
  #copiedBytes = 0

  constructor(buffer: Buffer, position = 0, end = buffer.length, limits = DECODE_LIMITS) {
    this.buffer = buffer
    this.position = position
    this.end = end
    this.#limits = limits
    this.#elementsLeft = limits.elementsMax
    this.#heapBytesLeft = HEAP_BYTES_FREE + limits.heapRatio * (end - position)
  }

  get remaining(): number {
    return this.end - this.position
  }

  /** The number of elements in all arrays that were read so far. */
  get elements(): number {
    return this.#limits.elementsMax - this.#elementsLeft
  }

  /**
   * Whether the message exceeds `copiedBytesMax`. Its further bytes are views of the frame, so it is only
   * good for building a refusal.
   */
  get isOversized(): boolean {
    return this.#copiedBytes > (this.#limits.copiedBytesMax ?? Infinity)
  }

  /** Returns a new reader for the same message, which begins at `position`. */
  from(position: number): Reader {
    const reader = new Reader(this.buffer, 0, this.end, this.#limits)
    reader.position = position
    return reader
  }

  int8(what = ''): number {
    const at = this.#take(1, what)
    return (this.buffer[at]! << 24) >> 24
  }

  int16(what = ''): number {
    const at = this.#take(2, what)
    return ((this.buffer[at]! << 24) | (this.buffer[at + 1]! << 16)) >> 16
  }

  uint16(what = ''): number {
    const at = this.#take(2, what)
    return (this.buffer[at]! << 8) | this.buffer[at + 1]!
  }

  int32(what = ''): number {
    const at = this.#take(4, what)
    const { buffer } = this
    return (buffer[at]! << 24) | (buffer[at + 1]! << 16) | (buffer[at + 2]! << 8) | buffer[at + 3]!
  }

  uint32(what = ''): number {
    return this.int32(what) >>> 0
  }

  int64(what = ''): number {
    const high = this.int32(what)
    const low = this.uint32(what)
    if (high === 0) return low // see `readInt64` in record-batch.ts
    if (high > 0x1fffff || high < -0x200000 || (high === -0x200000 && low === 0)) {
      this.fail(what, `int64 ${(BigInt(high) << 32n) | BigInt(low)} is outside ±(2^53−1)`, 8)
    }
    return high * 0x1_0000_0000 + low
  }

  /** Reads an int64 that may also be 2^63−1. For that value, returns `MAX_INT64`. */
  int64OrMax(what = ''): number {
    const { position } = this
    if (this.int32(what) === 0x7fffffff && this.uint32(what) === 0xffffffff) return 2 ** 63
    this.position = position
    return this.int64(what)
  }

  /** Reads an int64 that is a hash. If it does not fit into a number, returns its low 53 bits. */
  hash64(what = ''): number {
    const high = this.int32(what)
    const low = this.uint32(what)
    const value = high * 0x1_0000_0000 + low
    return Number.isSafeInteger(value) ? value : (high & 0x1fffff) * 0x1_0000_0000 + low
  }

  float64(what = ''): number {
    return this.buffer.readDoubleBE(this.#take(8, what))
  }

  bool(what = ''): boolean {
    return this.buffer[this.#take(1, what)] !== 0
  }

  uuid(what = ''): string {
    return readUuid(this.buffer, this.#take(16, what))
  }

  /**
   * Reads an unsigned varint of at most 32 bits, which has at most 5 bytes.
   *
   * Hot path: a varint of one byte is decoded here, without another function call.
   */
  unsignedVarint(what = ''): number {
    const { buffer, position } = this
    const first = position < this.end ? buffer[position]! : 0x80
    if (first < 0x80) {
      this.position = position + 1
      return first
    }
    return this.#longVarint(what)
  }

  string(what = ''): string {
    const length = this.int16(what)
    if (length < 0) this.#failLength(what, length, 2)
    return this.#text(length, what)
  }

  nullableString(what = ''): string | null {
    const length = this.int16(what)
    if (length < 0) return this.#null(what, length, 2)
    return this.#text(length, what)
  }

  compactString(what = ''): string {
    const length = this.unsignedVarint(what) - 1
    if (length < 0) this.fail(what, 'null is not allowed', 1)
    return this.#text(length, what)
  }

  compactNullableString(what = ''): string | null {
    const length = this.unsignedVarint(what) - 1
    return length < 0 ? null : this.#text(length, what)
  }

  /**
   * Reads bytes and returns them as a copy, so that they remain valid after the buffer of the frame is
   * reused.
   */
  bytes(what = ''): Buffer {
    return this.#copy(this.records(what))
  }

  nullableBytes(what = ''): Buffer | null {
    const slice = this.nullableRecords(what)
    return slice && this.#copy(slice)
  }

  compactBytes(what = ''): Buffer {
    return this.#copy(this.compactRecords(what))
  }

  compactNullableBytes(what = ''): Buffer | null {
    const slice = this.compactNullableRecords(what)
    return slice && this.#copy(slice)
  }

  /** Reads bytes that have no length prefix. Returns a view of the buffer. */
  raw(length: number, what = ''): Buffer {
    return this.#slice(length, what)
  }

  /** Reads record batches and returns them as a slice of the frame, without a copy. */
  records(what = ''): Buffer {
    const length = this.int32(what)
    if (length < 0) this.#failLength(what, length, 4)
    return this.#slice(length, what)
  }

  nullableRecords(what = ''): Buffer | null {
    const length = this.int32(what)
    if (length < 0) return this.#null(what, length, 4)
    return this.#slice(length, what)
  }

  compactRecords(what = ''): Buffer {
    const length = this.unsignedVarint(what) - 1
    if (length < 0) this.fail(what, 'null is not allowed', 1)
    return this.#slice(length, what)
  }

  compactNullableRecords(what = ''): Buffer | null {
    const length = this.unsignedVarint(what) - 1
    return length < 0 ? null : this.#slice(length, what)
  }

  /**
   * Reads the length of an array. Throws if the length exceeds the limits. Each element has at least
   * `bytesMin` bytes in the message, and needs about `heapBytes` bytes in memory.
   */
  arrayLength(bytesMin: number, heapBytes: number, what = ''): number {
    const count = this.int32(what)
    if (count < 0) this.#failLength(what, count, 4)
    return this.#count(count, bytesMin, heapBytes, what)
  }

  /** Reads the length of an array that may be null. Returns −1 for null. */
  nullableArrayLength(bytesMin: number, heapBytes: number, what = ''): number {
    const count = this.int32(what)
    if (count < 0) return this.#null(what, count, 4) ?? -1
    return this.#count(count, bytesMin, heapBytes, what)
  }

  compactArrayLength(bytesMin: number, heapBytes: number, what = ''): number {
    const count = this.unsignedVarint(what) - 1
    if (count < 0) this.fail(what, 'null is not allowed', 1)
    return this.#count(count, bytesMin, heapBytes, what)
  }

  compactNullableArrayLength(bytesMin: number, heapBytes: number, what = ''): number {
    const count = this.unsignedVarint(what) - 1
    return count < 0 ? -1 : this.#count(count, bytesMin, heapBytes, what)
  }

  /** Reads the byte that precedes a nullable struct. Returns false if the struct is null. */
  isPresent(what = ''): boolean {
    return this.int8(what) >= 0
  }

  /**
   * Reads the varint that precedes a nullable struct in a tagged field. Returns false if the struct is null.
   * For a struct that is not in a tagged field, use `isPresent`.
   */
  isTaggedPresent(what = ''): boolean {
    return this.unsignedVarint(what) > 0
  }

  /**
   * Reads the number of tagged fields that follow. Throws if the remaining bytes are too few for this number:
   * each field has at least one byte for its tag and one for its size.
   */
  tagCount(what = ''): number {
    const count = this.unsignedVarint(what)
    if (count > this.remaining >>> 1) this.fail(what, `${count} tagged fields in ${this.remaining} bytes`, 1)
    return count
  }

  /** Reads the size of a tagged field, and returns the position where the field must end. */
  tagEnd(what = ''): number {
    const size = this.unsignedVarint(what)
    if (size > this.remaining) this.#failShort(size, what)
    return this.position + size
  }

  /**
   * Checks a known tagged field after its value was read. Throws if the value does not have the announced
   * size, or if the same field has already occurred in this struct. `seen` has one bit for each tagged field
   * that has already occurred.
   */
  finishTag(tag: number, end: number, seen: number, what = ''): void {
    if (this.position !== end) this.fail(what, `tagged field ${tag} does not have its declared length`, 0)
    if (seen & (1 << tag)) this.fail(what, `tagged field ${tag} appears twice`, 0)
  }

  /**
   * Skips an unknown tagged field, which ends at `end`. Throws if `nth`, the number of unknown fields in this
   * struct so far, is too high.
   */
  skipTag(end: number, nth: number, what = ''): void {
    if (nth > UNKNOWN_TAGS_MAX) this.fail(what, `more than ${UNKNOWN_TAGS_MAX} unknown tagged fields`, 0)
    this.position = end
  }

  /** Skips all tagged fields of a struct whose schema has none. */
  skipTags(what = ''): void {
    const count = this.tagCount(what)
    for (let nth = 1; nth <= count; nth++) {
      this.unsignedVarint(what)
      this.skipTag(this.tagEnd(what), nth, what)
    }
  }

  /** Throws if there are more bytes after the message. */
  requireEnd(what = ''): void {
    if (this.position !== this.end) this.fail(what, `${this.remaining} bytes after the end`, 0)
  }

  /** Throws a `DecodeError` for a value that began `back` bytes before the current position. */
  fail(what: string, reason: string, back: number): never {
    throw new DecodeError(what, reason, this.position - back)
  }

  #take(size: number, what: string): number {
    const at = this.position
    if (size > this.end - at) this.#failShort(size, what)
    this.position = at + size
    return at
  }

  #copy(slice: Buffer): Buffer {
    this.#copiedBytes += slice.length
    return this.isOversized ? slice : ownCopyOf(slice)
  }

  #text(length: number, what: string): string {
    if (length > STRING_BYTES_MAX) this.fail(what, `string of ${length} bytes`, 1)
    const at = this.#take(length, what)
    this.textBytes += length
    const { textBytesMax } = this.#limits
    if (textBytesMax !== undefined && this.textBytes > textBytesMax)
      this.fail(what, `more than ${textBytesMax} bytes of strings in a message`, length)
    // As in Kafka, bytes that are not valid UTF-8 are replaced with the character U+FFFD. This character has
    // three bytes, so the text may become too long to be sent back.
    const text = internedAscii(this.buffer, at, length) ?? this.buffer.toString('utf8', at, at + length)
    if (length * 3 > STRING_BYTES_MAX && Buffer.byteLength(text) > STRING_BYTES_MAX) {
      this.fail(what, `string of ${length} bytes that are not UTF-8`, length)
    }
    return text
  }

  #slice(length: number, what: string): Buffer {
    const at = this.#take(length, what)
    return this.buffer.subarray(at, at + length)
  }

  #count(count: number, bytesMin: number, heapBytes: number, what: string): number {
    if (count * bytesMin > this.end - this.position) {
      this.fail(what, `${count} elements of at least ${bytesMin} bytes, ${this.remaining} bytes remain`, 0)
    }
    this.#elementsLeft -= count
    this.#heapBytesLeft -= count * heapBytes
    if (this.#elementsLeft < 0 || this.#heapBytesLeft < 0) this.#failLimit(what)
    return count
  }

  #failLimit(what: string): never {
    if (this.#elementsLeft >= 0)
      throw new DecodeError(what, 'too many elements for the size of the message', this.position)
    const reason = `more than ${this.#limits.elementsMax} elements in a message`
    throw new DecodeError(what, reason, this.position, 'loggerhead.request.elements.max')
  }

  #longVarint(what: string): number {
    let value = 0
    for (let shift = 0; shift < 35; shift += 7) {
      const byte = this.buffer[this.#take(1, what)]!
      if (shift === 28 && byte > 0x0f) this.fail(what, 'varint of more than 32 bits', 5)
      value += (byte & 0x7f) * 2 ** shift
      if (byte < 0x80) return value
    }
    return this.fail(what, 'varint of more than 5 bytes', 5)
  }

  /** Returns null if the length is −1. Throws a `DecodeError` for any other negative length. */
  #null(what: string, length: number, size: number): null {
    if (length !== -1) this.#failLength(what, length, size)
    return null
  }

  #failLength(what: string, length: number, size: number): never {
    this.fail(what, length === -1 ? 'null is not allowed' : `length ${length}`, size)
  }

  #failShort(size: number, what: string): never {
    this.fail(what, `expected ${size} bytes, but only ${this.remaining} remain`, 0)
  }
}
