import { expect, test } from 'vitest'
import { verifiedEndOf } from './batch-checksums.ts'
import { buildBatch } from './record.ts'
import { CRC_AT } from './record-batch.ts'

const batches = [1, 200, 200, 30].map(bytes => buildBatch([{ value: 'v'.repeat(bytes), timestamp: 1 }]))
const whole = Buffer.concat(batches)

test('verifies all whole batches, and leaves the bytes as they were', () => {
  const buffer = Buffer.from(whole)
  expect(verifiedEndOf(buffer)).toBe(whole.length)
  expect(verifiedEndOf(buffer.subarray(0, -1))).toBe(whole.length - batches.at(-1)!.length)
  expect(buffer).toEqual(whole)
})

test('finds any flipped bit in a checksum, or in the bytes that it covers', () => {
  const buffer = Buffer.from(whole)
  let start = 0
  for (const { length } of batches) {
    for (let bit = 8 * (start + CRC_AT); bit < 8 * (start + length); bit++) {
      buffer[bit >> 3]! ^= 1 << (bit & 7)
      expect(verifiedEndOf(buffer)).toBe(0)
      buffer[bit >> 3]! ^= 1 << (bit & 7)
    }
    start += length
  }
  expect(buffer).toEqual(whole)
})

test('the same damage in two batches does not cancel out', () => {
  const damaged = Buffer.from(batches[1]!).fill(0, 100, 110)
  expect(verifiedEndOf(Buffer.concat([damaged, damaged]))).toBe(0)
})
