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
type NativeChecksums = Record<'crc32' | 'crc32c', NativeCrc>

/** The polynomial 0x1EDC6F41, with its bits in reverse order. */
const POLYNOMIAL = 0x82f63b78
/** The four bytes, as a little-endian number, whose checksum is 0. */
const ZERO_PREIMAGE = 0x9be09bab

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
const tables = buildTables()

let native: NativeChecksums | null | undefined
let bytesBeforeNative = 0

/**
 * Returns the checksum of the bytes from `start` up to, but not including, `end`. If the data comes in parts,
 * pass the checksum of the previous parts as the seed.
 */
export function crc32c(bytes: Uint8Array, start: number, end: number, seed = 0): number {
  if (end - start < NATIVE_BYTES_MIN) return crc32cByTable(bytes, start, end, seed)
  if (native === undefined) {
    bytesBeforeNative += end - start
    if (bytesBeforeNative < NATIVE_AFTER_BYTES) return crc32cByTable(bytes, start, end, seed)
    native = loadNativeChecksums()
  }
  if (native === null) return crc32cByTable(bytes, start, end, seed)
  return native.crc32c(bytes.subarray(start, end), seed)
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

/**
 * Returns the four bytes, as a little-endian int32, that reset a checksum: if they follow data with the
 * checksum `crc`, the checksum of the whole is that of the bytes after them.
 */
export function crc32cResetWord(crc: number): number {
  return crc ^ ZERO_PREIMAGE
}

function buildTables(): Int32Array {
  const built = new Int32Array(8 * 256)
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ POLYNOMIAL : crc >>> 1
    built[byte] = crc
  }
  for (let at = 256; at < built.length; at++) {
    const before = built[at - 256]!
    built[at] = built[before & 0xff]! ^ (before >>> 8)
  }
  return built
}

/**
 * Returns `@node-rs/crc32`, or null if it does not load here. It is pinned to a release whose `crc32c` takes
 * about 4 µs for 100 kB; docs/decisions/dependencies.md says why.
 */
export function loadNativeChecksums(): NativeChecksums | null {
  try {
    if (native === undefined) native = lazyLibrary<NativeChecksums>('@node-rs/crc32')()
  } catch {
    native = null
  }
  return native
}
