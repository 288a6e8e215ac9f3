/**
 * Writes a message in the Protocol Buffers encoding, from its end to its beginning. The length of a nested
 * message precedes it, and is known as soon as the message is written.
 */
import { lastingCopyOf } from '../../base/buffer-pool.ts'

const BYTES_MIN = 256
const VARINT_BYTES_MAX = 10
const INT64_MAX = 2n ** 63n - 1n
/** Largest buffer that is used again. */
const SPARE_BYTES_MAX = 1 << 20

/**
 * A buffer that no writer uses at the moment. A message is written there, and then copied to a buffer of its
 * size. Otherwise, each large message would leave many smaller buffers to the garbage collector.
 */
let spare: Buffer | undefined

export class ProtobufWriter {
  #buffer: Buffer
  /** Position of the first byte that is written already. */
  #start: number

  constructor() {
    this.#buffer = spare ?? Buffer.allocUnsafe(BYTES_MIN)
    this.#start = this.#buffer.length
    spare = undefined
  }

  /** Number of bytes that are written so far. */
  get length(): number {
    return this.#buffer.length - this.#start
  }

  /** Returns everything that was written. The writer cannot be used afterwards. */
  finish(): Buffer {
    const written = this.#buffer.subarray(this.#start)
    if (this.#buffer.length > SPARE_BYTES_MAX) return written
    if (!spare || spare.length < this.#buffer.length) spare = this.#buffer
    return lastingCopyOf(written)
  }

  /** Writes a signed 64-bit integer. As a number, the largest one is rounded up, and must not overflow. */
  integer(value: number): void {
    if (value < 0 || value > 0xffff_ffff) {
      this.varint(value >= 2 ** 63 ? INT64_MAX : BigInt.asUintN(64, BigInt(value)))
      return
    }
    this.#reserve(VARINT_BYTES_MAX)
    let bytes = 1
    for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes++
    this.#start -= bytes
    let at = this.#start
    for (let rest = value; bytes > 0; bytes--) {
      this.#buffer[at++] = (rest & 0x7f) | (bytes > 1 ? 0x80 : 0)
      rest = Math.floor(rest / 0x80)
    }
  }

  /**
   * Writes an unsigned 64-bit integer. Hot path: every response of the key-value store has two of them. So
   * the loop uses numbers, because each operation with a bigint allocates memory.
   */
  varint(value: bigint): void {
    let low = Number(value & 0xffff_ffffn)
    let high = Number(value >> 32n)
    const bits = high > 0 ? 64 - Math.clz32(high) : 32 - Math.clz32(low)
    const bytes = Math.max(1, Math.ceil(bits / 7))
    this.#reserve(VARINT_BYTES_MAX)
    this.#start -= bytes
    const end = this.#start + bytes - 1
    for (let at = this.#start; at < end; at++) {
      this.#buffer[at] = (low & 0x7f) | 0x80
      low = ((low >>> 7) | (high << 25)) >>> 0
      high >>>= 7
    }
    this.#buffer[end] = low
  }

  bytes(value: Uint8Array): void {
    this.#reserve(value.length)
    this.#start -= value.length
    this.#buffer.set(value, this.#start)
  }

  text(value: string): void {
    const length = Buffer.byteLength(value)
    this.#reserve(length)
    this.#start -= length
    this.#buffer.write(value, this.#start)
  }

  #reserve(bytes: number): void {
    if (bytes <= this.#start) return
    const written = this.length
    const larger = Buffer.allocUnsafe(Math.max(2 * this.#buffer.length, written + bytes + BYTES_MIN))
    this.#buffer.copy(larger, larger.length - written, this.#start)
    this.#buffer = larger
    this.#start = larger.length - written
  }
}
