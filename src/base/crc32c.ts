/**
 * Computes CRC-32C (Castagnoli), the checksum of record batches and of the files of the storage engines.
 *
 * Hot path: every stored byte is included in a checksum. Long inputs go to a native module, which uses the
 * processor's CRC instruction. Short inputs are processed with lookup tables, eight bytes per step, because
 * calling the native module would take longer. The native module is loaded only after a certain number of
 * bytes has been processed. If it cannot be loaded, the lookup tables are used for all inputs. Both methods
 * return the same checksums, so one checksum can be computed partly with each of them.
 */
import { lazyLibrary } from './lazy-library.ts'

type NativeCrc = (bytes: Uint8Array, seed: number) => number

/** The polynomial 0x1EDC6F41, with its bits in reverse order. */
const POLYNOMIAL = 0x82f63b78
/** The polynomial 1, in the same order. */
const ONE = 1 << 31
/** `crc32cCombine` has a table for the lengths of up to this many bits. */
const SHIFT_BITS = 14

/**
 * Smallest input, in bytes, for which the native module is faster than the lookup tables. In a measurement,
 * the module took 150 ns per call and 0.04 ns per byte, and the lookup tables took 1.2 ns per byte.
 */
const NATIVE_BYTES_MIN = 144

/**
 * Total number of bytes in long inputs after which the native module is loaded. Until then, long inputs are
 * processed with the lookup tables too. Loading takes 5 ms, and the lookup tables process 4 MB in that time.
 * So a broker that reads little data at startup starts faster without the module.
 */
export const NATIVE_AFTER_BYTES = 256 << 10

/** Eight tables of 256 entries each. Table k has the checksum of each byte value followed by k zero bytes. */
const tables = new Int32Array(8 * 256)
fillTables()

let native: NativeCrc | null | undefined
let bytesBeforeNative = 0
/** Entry n is x^(8n), the factor by which n further bytes change a checksum. Built on first use. */
let shifts: Int32Array | undefined

/**
 * Returns the checksum of the bytes from `start` up to, but not including, `end`. If the data comes in parts,
 * pass the checksum of the previous parts as the seed.
 */
export function crc32c(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  if (end - start < NATIVE_BYTES_MIN) return crc32cByTable(bytes, start, end, seed)
  if (native === undefined) {
    bytesBeforeNative += end - start
    if (bytesBeforeNative < NATIVE_AFTER_BYTES) return crc32cByTable(bytes, start, end, seed)
    native = loadNative()
  }
  if (native === null) return crc32cByTable(bytes, start, end, seed)
  return native(bytes.subarray(start, end), seed)
}

/** Returns the same checksum as `crc32c`, but never uses the native module. */
export function crc32cByTable(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  let crc = ~seed
  let at = start
  for (const last = end - 8; at <= last; at += 8) {
    crc ^= bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24)
    crc =
      tables[1792 + (crc & 0xff)]! ^
      tables[1536 + ((crc >>> 8) & 0xff)]! ^
      tables[1280 + ((crc >>> 16) & 0xff)]! ^
      tables[1024 + (crc >>> 24)]! ^
      tables[768 + bytes[at + 4]!]! ^
      tables[512 + bytes[at + 5]!]! ^
      tables[256 + bytes[at + 6]!]! ^
      tables[bytes[at + 7]!]!
  }
  for (; at < end; at++) crc = tables[(crc ^ bytes[at]!) & 0xff]! ^ (crc >>> 8)
  return ~crc >>> 0
}

/** Returns the checksum of two adjacent parts from their own checksums, without reading them. */
export function crc32cCombine(first: number, second: number, secondBytes: number): number {
  shifts ??= buildShifts()
  let shifted = multiply(shifts[secondBytes & ((1 << SHIFT_BITS) - 1)]!, first | 0)
  let factor = shifts[1 << SHIFT_BITS]!
  for (let rest = secondBytes >>> SHIFT_BITS; rest > 0; rest >>>= 1) {
    if (rest & 1) shifted = multiply(factor, shifted)
    factor = multiply(factor, factor)
  }
  return (shifted ^ second) >>> 0
}

/** Multiplies two polynomials modulo `POLYNOMIAL`: the four bytes of `a` side by side, without branches. */
function multiply(a: number, b: number): number {
  let byte0 = 0
  let byte1 = 0
  let byte2 = 0
  let byte3 = 0
  for (let bit = 0; bit < 8; bit++) {
    byte0 ^= b & (a >> 31)
    byte1 ^= b & ((a << 8) >> 31)
    byte2 ^= b & ((a << 16) >> 31)
    byte3 ^= b & ((a << 24) >> 31)
    a <<= 1
    b = (b >>> 1) ^ (POLYNOMIAL & ((b << 31) >> 31))
  }
  return byte0 ^ shiftByte(byte1 ^ shiftByte(byte2 ^ shiftByte(byte3)))
}

/** Multiplies a polynomial by x^8. */
function shiftByte(polynomial: number): number {
  return tables[polynomial & 0xff]! ^ (polynomial >>> 8)
}

function buildShifts(): Int32Array {
  const built = new Int32Array((1 << SHIFT_BITS) + 1)
  built[0] = ONE
  for (let at = 1; at < built.length; at++) built[at] = shiftByte(built[at - 1]!)
  return built
}

function fillTables(): void {
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1
    tables[byte] = crc
  }
  for (let at = 256; at < tables.length; at++) tables[at] = shiftByte(tables[at - 256]!)
}

/**
 * Loads `@node-rs/crc32`. Measure before you update it: 1.10.8 takes five times as long as 1.10.7
 * (docs/internals/performance-notes.md).
 */
function loadNative(): NativeCrc | null {
  try {
    return lazyLibrary<{ crc32c: NativeCrc }>('@node-rs/crc32')().crc32c
  } catch {
    return null
  }
}
