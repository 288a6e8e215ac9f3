import { expect, test, vi } from 'vitest'
import { escapeZeros, unescapeZeros } from './key-escapes.ts'

test.each([
  ['61', '61'],
  ['00', '00ff'],
  ['610000ff62', '6100ff00ffff62'],
])('%s is stored as %s', (plain, stored) => {
  expect(escapeZeros(Buffer.from(plain, 'hex')).toString('hex')).toBe(stored)
  expect(unescapeZeros(Buffer.from(stored, 'hex')).toString('hex')).toBe(plain)
})

test('a key of zeros is not cut into a buffer for each of them', () => {
  const key = Buffer.alloc(1_000)
  const slices = vi.spyOn(key, 'subarray')
  expect(escapeZeros(key)).toHaveLength(2_000)
  expect(slices.mock.calls.length).toBe(0)
})
