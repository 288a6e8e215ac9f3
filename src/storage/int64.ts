/**
 * Reads and writes 64-bit integers, which files store in big-endian order, as JavaScript numbers.
 *
 * A JavaScript number is exact only up to 2^53 − 1. A larger integer is never rounded: `readStoredInt64`
 * reports it as damage.
 */
import { CorruptionError } from '../base/disk.ts'

/**
 * Reads a signed integer. If the value is too large for a number, throws a `CorruptionError` that names
 * `file`.
 */
export function readStoredInt64(bytes: Buffer, at: number, file: string): number {
  const value = bytes.readInt32BE(at) * 0x1_0000_0000 + bytes.readUInt32BE(at + 4)
  if (!Number.isSafeInteger(value)) throw new CorruptionError(file, at, 'an int64 is outside ±(2^53−1)')
  return value
}

export function writeStoredInt64(bytes: Buffer, at: number, value: number): void {
  const high = Math.floor(value / 0x1_0000_0000)
  bytes.writeInt32BE(high, at)
  bytes.writeUInt32BE(value - high * 0x1_0000_0000, at + 4)
}

/**
 * Reads an unsigned integer. Does not check whether the value is too large for a number, because the caller
 * has already verified a checksum.
 */
export function readUint64(bytes: Buffer, at: number): number {
  return bytes.readUInt32BE(at) * 0x1_0000_0000 + bytes.readUInt32BE(at + 4)
}

export function writeUint64(bytes: Buffer, value: number, at: number): void {
  bytes.writeUInt32BE(Math.floor(value / 0x1_0000_0000), at)
  bytes.writeUInt32BE(value >>> 0, at + 4)
}

export function encodeUint64(value: number): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  writeUint64(bytes, value, 0)
  return bytes
}
