/**
 * Reads the records of a batch one by one, without allocating memory. The records must be uncompressed.
 *
 *   record: length varint, attributes int8, timestamp delta varlong, offset delta varint,
 *           key length varint, key, value length varint, value, header count varint, headers
 *   header: key length varint, key, value length varint, value
 *
 * For each record, the cursor checks that the parts of the record have exactly the length of the record, and
 * that the record ends within the batch. So the key and the value can then be read without further checks. A
 * length of −1 means null. Any other negative length is refused. A varint may have at most 5 bytes and a
 * varlong at most 10. A timestamp delta that a JavaScript number cannot represent exactly is refused.
 *
 * One record can have millions of headers. Beyond `STEP_HEADERS`, `next` passes over them by the record's
 * length, and a caller that validates new records checks them in steps with `checkHeaders`.
 */
import { KafkaError } from './errors.ts'

export interface RecordHeader {
  /**
   * Name of the header. The name is usually text, but is kept as bytes. Otherwise a name that is not valid
   * UTF-8 would change when the record is copied to another batch.
   */
  readonly key: Buffer
  readonly value: Buffer | null
}

export interface EncodedHeaders {
  readonly count: number
  readonly bytes: Buffer
}

/** A place between two records. */
export type CursorMark = Pick<RecordCursor, 'position' | 'recordsRead'>

/** Largest number of headers that the cursor checks in one call. */
export const STEP_HEADERS = 65_536

export class RecordCursor {
  /** Difference between the timestamp of the record and the base timestamp of the batch. */
  timestampDelta = 0
  /** Difference between the offset of the record and the base offset of the batch. */
  offsetDelta = 0
  /** Length of the key in bytes. −1 means null. */
  keyBytes = -1
  /** Length of the value in bytes. −1 means null. */
  valueBytes = -1
  headerCount = 0
  /** Number of the record's headers that are left for `checkHeaders`. */
  uncheckedHeaders = 0
  #uncheckedAt = 0
  #bytes: Buffer = NO_BYTES
  #position = 0
  #end = 0
  #index = -1
  #keyAt = 0
  #valueAt = 0
  #headersAt = 0
  /**
   * Position after the varint that was read last. It is stored in a field, because a function that returned
   * both the value and the position would have to allocate an object.
   */
  #after = 0

  /** Places the cursor before the first record in the bytes from `start` up to `end`. */
  open(bytes: Buffer, start: number, end: number): this {
    this.#bytes = bytes
    this.#position = start
    this.#end = end
    this.#index = -1
    this.uncheckedHeaders = 0
    return this
  }

  /** Continues where another cursor over the same records has stopped. */
  seek({ position, recordsRead }: CursorMark): void {
    this.#position = position
    this.#index = recordsRead - 1
  }

  /** Releases the bytes, so that a long-lived cursor does not keep them in memory. */
  close(): void {
    this.open(NO_BYTES, 0, 0)
  }

  /**
   * Moves to the next record. The batch header contains the number of records, so the caller knows how often
   * to call this method.
   *
   * Hot path: the broker does no other work for each single record. So this is one long function, which
   * decodes varints of one byte itself. This is a third faster than a function call for each varint. A read
   * after the end of the buffer returns undefined, which counts as zero. In that case, the comparison of
   * lengths at the end of this function fails.
   */
  next(): void {
    const bytes = this.#bytes
    let at = this.#position
    this.#index++
    let zigzag = bytes[at++]!
    if (zigzag >= 0x80) {
      zigzag = this.#longVarint(zigzag, at)
      at = this.#after
    }
    const length = unzigzag(zigzag)
    const end = at + length
    if (length < 0 || end > this.#end)
      this.#fail(`its length of ${length} bytes extends past the end of the batch`)
    zigzag = bytes[at + 1]!
    at += 2
    if (zigzag < 0x80) {
      this.timestampDelta = unzigzag(zigzag)
    } else {
      this.timestampDelta = this.#longVarlong(zigzag, at)
      at = this.#after
    }
    zigzag = bytes[at++]!
    if (zigzag >= 0x80) {
      zigzag = this.#longVarint(zigzag, at)
      at = this.#after
    }
    this.offsetDelta = unzigzag(zigzag)
    zigzag = bytes[at++]!
    if (zigzag >= 0x80) {
      zigzag = this.#longVarint(zigzag, at)
      at = this.#after
    }
    const keyBytes = unzigzag(zigzag)
    this.keyBytes = keyBytes
    this.#keyAt = at
    if (keyBytes > 0) at += keyBytes
    zigzag = bytes[at++]!
    if (zigzag >= 0x80) {
      zigzag = this.#longVarint(zigzag, at)
      at = this.#after
    }
    const valueBytes = unzigzag(zigzag)
    this.valueBytes = valueBytes
    this.#valueAt = at
    if (valueBytes > 0) at += valueBytes
    zigzag = bytes[at++]!
    if (zigzag >= 0x80) {
      zigzag = this.#longVarint(zigzag, at)
      at = this.#after
    }
    const headerCount = unzigzag(zigzag)
    this.headerCount = headerCount
    this.#headersAt = at
    this.uncheckedHeaders = 0
    if (headerCount > STEP_HEADERS) {
      if (at + 2 * headerCount > end) this.#fail(`it ends before its ${headerCount} headers`)
      this.uncheckedHeaders = headerCount
      this.#uncheckedAt = at
      at = end
    } else if (headerCount > 0) at = this.#skipHeaders(headerCount, at, end)
    if (keyBytes < -1 || valueBytes < -1 || headerCount < 0) this.#fail('a length or count is negative')
    if (at !== end) this.#fail('its fields do not add up to its length')
    this.#position = end
  }

  /** Checks the next of the `uncheckedHeaders`, and returns how many it has checked. */
  checkHeaders(): number {
    const count = Math.min(this.uncheckedHeaders, STEP_HEADERS)
    this.#uncheckedAt = this.#skipHeaders(count, this.#uncheckedAt, this.#position)
    this.uncheckedHeaders -= count
    if (this.uncheckedHeaders === 0 && this.#uncheckedAt !== this.#position)
      this.#fail('its fields do not add up to its length')
    return count
  }

  get recordsRead(): number {
    return this.#index + 1
  }

  /** Whether the last record that was read ends exactly at the end of the batch. */
  get isAtEnd(): boolean {
    return this.#position === this.#end
  }

  /** The bytes in which the cursor moves. */
  get bytes(): Buffer {
    return this.#bytes
  }

  /** Position at which the records end in the bytes. */
  get end(): number {
    return this.#end
  }

  /** Position after the last record that was read. */
  get position(): number {
    return this.#position
  }

  /** Position of the key in the bytes. */
  get keyAt(): number {
    return this.#keyAt
  }

  /** Position of the value in the bytes. */
  get valueAt(): number {
    return this.#valueAt
  }

  get key(): Buffer | null {
    return this.keyBytes < 0 ? null : this.#bytes.subarray(this.#keyAt, this.#keyAt + this.keyBytes)
  }

  get value(): Buffer | null {
    return this.valueBytes < 0 ? null : this.#bytes.subarray(this.#valueAt, this.#valueAt + this.valueBytes)
  }

  /**
   * The headers as they are in the batch. A small batch can have millions, so a broker never decodes them.
   */
  get encodedHeaders(): EncodedHeaders {
    return { count: this.headerCount, bytes: this.#bytes.subarray(this.#headersAt, this.#position) }
  }

  get headers(): RecordHeader[] {
    return this.lastHeaders(this.headerCount)
  }

  /** Returns the last headers. It allocates nothing for the others. */
  lastHeaders(most: number): RecordHeader[] {
    if (most === 0) return []
    const skipped = Math.max(0, this.headerCount - most)
    return this.#headersFrom(skipped, this.#seekHeader(skipped))
  }

  /** Like `lastHeaders`, for a record that has more. The earlier ones stay encoded. */
  splitHeaders(most: number): { encodedHeaders: EncodedHeaders; headers: RecordHeader[] } {
    const count = this.headerCount - most
    const start = this.#seekHeader(count)
    const bytes = this.#bytes.subarray(this.#headersAt, start)
    return { encodedHeaders: { count, bytes }, headers: this.#headersFrom(count, start) }
  }

  /** Returns the position after some headers. It goes on where `checkHeaders` has stopped. */
  #seekHeader(skipped: number): number {
    const checked = this.headerCount - this.uncheckedHeaders
    const isAhead = this.uncheckedHeaders > 0 && checked <= skipped
    const start = isAhead
      ? this.#skipHeaders(skipped - checked, this.#uncheckedAt, this.#position)
      : this.#skipHeaders(skipped, this.#headersAt, this.#position)
    if (isAhead) [this.#uncheckedAt, this.uncheckedHeaders] = [start, this.headerCount - skipped]
    while (this.uncheckedHeaders > 0) this.checkHeaders()
    return start
  }

  #headersFrom(skipped: number, start: number): RecordHeader[] {
    const headers: RecordHeader[] = []
    this.#after = start
    for (let i = skipped; i < this.headerCount; i++) {
      const key = this.#slice(this.#varint(this.#after))!
      headers.push({ key, value: this.#slice(this.#varint(this.#after)) })
    }
    return headers
  }

  /**
   * Returns the value of the last header with a name, or null. It allocates nothing for the other headers.
   */
  findHeader(name: Buffer): Buffer | null {
    let [foundAt, foundBytes] = [0, -1]
    this.#after = this.#headersAt
    for (let i = 0; i < this.headerCount; i++) {
      const keyBytes = this.#varint(this.#after)
      const keyAt = this.#after
      const valueBytes = this.#varint(keyAt + keyBytes)
      let same = 0
      while (same < keyBytes && name[same] === this.#bytes[keyAt + same]) same++
      if (same === keyBytes && same === name.length) [foundAt, foundBytes] = [this.#after, valueBytes]
      if (valueBytes > 0) this.#after += valueBytes
    }
    return foundBytes < 0 ? null : this.#bytes.subarray(foundAt, foundAt + foundBytes)
  }

  /**
   * Skips the headers of a record. The loop stops at the end of the record, so a false header count cannot
   * make it run for a long time.
   */
  #skipHeaders(count: number, start: number, end: number): number {
    if (count === 0) return start
    this.#after = start
    for (let i = 0; i < count && this.#after < end; i++) {
      const keyBytes = this.#varint(this.#after)
      if (keyBytes < 0) this.#fail('a header has no key')
      const valueBytes = this.#varint(this.#after + keyBytes)
      if (valueBytes < -1) this.#fail('the length of a header value is negative')
      if (valueBytes > 0) this.#after += valueBytes
      if (i === count - 1) return this.#after
    }
    return this.#fail(`it ends before its ${this.headerCount} headers`)
  }

  #slice(length: number): Buffer | null {
    if (length < 0) return null
    const start = this.#after
    this.#after += length
    return this.#bytes.subarray(start, this.#after)
  }

  #varint(at: number): number {
    const first = this.#bytes[at]!
    if (first >= 0x80) return unzigzag(this.#longVarint(first, at + 1))
    this.#after = at + 1
    return unzigzag(first)
  }

  /**
   * Reads the remaining bytes of a varint after its first byte. The varint may have up to 32 bits. The result
   * is still zigzag-encoded.
   */
  #longVarint(first: number, start: number): number {
    const bytes = this.#bytes
    let at = start
    let byte = bytes[at++]!
    let zigzag = (first & 0x7f) | ((byte & 0x7f) << 7)
    for (let shift = 14; byte >= 0x80; shift += 7) {
      if (shift > 28) this.#fail('a varint has more than 5 bytes')
      byte = bytes[at++]!
      zigzag |= (byte & 0x7f) << shift
    }
    this.#after = at
    return zigzag
  }

  /**
   * Reads the remaining bytes of a varlong after its first byte, and returns the decoded number. The varlong
   * may have up to 64 bits, but is refused if a JavaScript number cannot represent it exactly.
   */
  #longVarlong(first: number, start: number): number {
    const bytes = this.#bytes
    let at = start
    let byte = bytes[at++]!
    let zigzag = (first & 0x7f) | ((byte & 0x7f) << 7)
    for (let shift = 14; byte >= 0x80 && shift < 28; shift += 7) {
      byte = bytes[at++]!
      zigzag |= (byte & 0x7f) << shift
    }
    this.#after = at
    if (byte < 0x80) return unzigzag(zigzag)
    for (let scale = 2 ** 28; byte >= 0x80; scale *= 0x80) {
      if (scale > 2 ** 63) this.#fail('a varlong has more than 10 bytes')
      byte = bytes[at++]!
      zigzag += (byte & 0x7f) * scale
    }
    this.#after = at
    if (zigzag > Number.MAX_SAFE_INTEGER) this.#fail('its timestamp delta is outside ±2^52')
    return zigzag % 2 === 0 ? zigzag / 2 : -(zigzag + 1) / 2
  }

  #fail(reason: string): never {
    throw new KafkaError('INVALID_RECORD', `record ${this.#index} of the batch is malformed: ${reason}`)
  }
}

const NO_BYTES = Buffer.alloc(0)

function unzigzag(value: number): number {
  return (value >>> 1) ^ -(value & 1)
}
