import { createRequire } from 'node:module'
import { expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { crc32c, crc32cByTable, crc32cResetWord, NATIVE_AFTER_BYTES } from './crc32c.ts'

const isNativeLoaded = () =>
  Object.keys(createRequire(import.meta.url).cache).some(path => path.includes('@node-rs'))

test('loads the native module after a certain number of bytes, with the same results', () => {
  const bytes = new SeededRandom(3).bytes(NATIVE_AFTER_BYTES / 2)
  const whole = crc32cByTable(bytes, 0, bytes.length)
  expect(crc32c(bytes, 0, bytes.length)).toBe(whole)
  expect(isNativeLoaded()).toBe(false)
  expect(crc32c(bytes, 0, bytes.length)).toBe(whole)
  expect(isNativeLoaded()).toBe(true)
})

test('returns the checksums of RFC 3720', () => {
  const ascending = Buffer.from(Array.from({ length: 32 }, (_, i) => i))
  const of = (bytes: Buffer) => crc32c(bytes, 0, bytes.length)
  expect(of(Buffer.from('123456789'))).toBe(0xe3069283)
  expect(of(Buffer.alloc(32))).toBe(0x8a9136aa)
  expect(of(Buffer.alloc(32, 0xff))).toBe(0x62a8ab43)
  expect(of(ascending)).toBe(0x46dd794e)
  expect(of(ascending.toReversed() as Buffer)).toBe(0x113fdb5c)
  expect(of(Buffer.alloc(0))).toBe(0)
})

test('returns the same with and without the native module, for every size and position', () => {
  const bytes = new SeededRandom(1).bytes(4_000)
  for (let size = 0; size < 600; size++) {
    const start = size % 17
    expect(crc32c(bytes, start, start + size)).toBe(crc32cByTable(bytes, start, start + size))
  }
  expect(crc32c(bytes, 0, 4_000)).toBe(crc32cByTable(bytes, 0, 4_000))
})

test('continues over parts of different sizes', () => {
  const bytes = new SeededRandom(2).bytes(2_000)
  const whole = crc32c(bytes, 0, 2_000)
  for (const cut of [0, 1, 7, 100, 300, 1_000, 1_950, 2_000]) {
    expect(crc32c(bytes, cut, 2_000, crc32c(bytes, 0, cut))).toBe(whole)
    expect(crc32cByTable(bytes, cut, 2_000, crc32cByTable(bytes, 0, cut))).toBe(whole)
  }
})

test.each([0, 1, 4_000])('the reset word makes a checksum forget the %i bytes before it', length => {
  const bytes = Buffer.alloc(length + 20, 'some bytes that repeat')
  bytes.writeInt32LE(crc32cResetWord(crc32cByTable(bytes, 0, length)), length)
  expect(crc32cByTable(bytes, 0, bytes.length)).toBe(crc32cByTable(bytes, length + 4, bytes.length))
})
