/**
 * Verifies the checksums of many adjacent batches with one call of the native module. For batches of a few
 * kilobytes, a call for each takes longer than the checksum itself.
 *
 * A batch's checksum covers the bytes after its CRC field. That field is briefly replaced with bytes that
 * restart the running checksum, if and only if the batch before it is intact. A difference is never lost on
 * the way, because each step of a CRC can be reversed. So one damaged batch is found exactly when its own
 * checksum would show it, and several hide each other only with a CRC's usual chance of 2^-32.
 */
import { crc32c, crc32cByTable, crc32cRestart } from '../base/crc32c.ts'
import { BATCH_HEADER_BYTES, batchBytesOf, CRC_AT, crcOf } from './record-batch.ts'

/**
 * Returns the end of the whole batches with which a buffer begins, or 0 if any of their checksums is wrong.
 * No other thread may use the buffer during the call. Afterwards it is unchanged.
 */
export function verifiedEndOf(buffer: Buffer): number {
  const stored: number[] = []
  let expected = 0
  let end = 0
  while (end + BATCH_HEADER_BYTES <= buffer.length) {
    const bytes = batchBytesOf(buffer, end)
    if (bytes < BATCH_HEADER_BYTES || end + bytes > buffer.length) break
    const restart = crc32cRestart(crc32cByTable(buffer, end, end + CRC_AT, expected))
    expected = crcOf(buffer, end)
    stored.push(expected)
    buffer.writeUInt32LE(restart, end + CRC_AT)
    end += bytes
  }
  const isIntact = crc32c(buffer, 0, end) === expected
  let at = 0
  for (const crc of stored) {
    buffer.writeUInt32BE(crc, at + CRC_AT)
    at += batchBytesOf(buffer, at)
  }
  return isIntact ? end : 0
}
