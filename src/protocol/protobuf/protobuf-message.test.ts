import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { seed } from '../../../test/support/harness/seeds.ts'
import {
  bool,
  bytes,
  decodeMessage,
  encoded,
  encodeMessage,
  id64,
  int64,
  message,
  repeated,
  shared,
  string,
  unsignedId64,
} from './protobuf-message.ts'

const Inner = { id: id64(1), names: repeated(string(3)) }
const Outer = {
  count: int64(1),
  isOn: bool(2),
  data: bytes(3),
  inner: message(4, Inner),
  others: repeated(message(5, Inner)),
  rest: encoded(6),
  numbers: repeated(int64(20)),
}

test('encodes fields as the specification shows them', () => {
  // The first two examples are those of https://protobuf.dev/programming-guides/encoding
  expect(encodeMessage({ a: int64(1) }, { a: 150 }).toString('hex')).toBe('089601')
  expect(encodeMessage({ b: string(2) }, { b: 'testing' }).toString('hex')).toBe('120774657374696e67')
  expect(encodeMessage({ c: int64(1) }, { c: -1 }).toString('hex')).toBe('08ffffffffffffffffff01')
  expect(encodeMessage(Outer, { count: 0, isOn: false, data: Buffer.alloc(0) })).toHaveLength(0)
})

test('the integers at both ends of 64 bits are encoded again as they have come', () => {
  const again = (fields: Parameters<typeof decodeMessage>[0], hex: string) =>
    encodeMessage(fields, decodeMessage(fields, Buffer.from(hex, 'hex'))).toString('hex')
  for (const hex of ['08ffffffffffffffff7f', '0880808080808080808001'])
    for (const a of [int64(1), id64(1), unsignedId64(1)]) expect(again({ a }, hex)).toBe(hex)
  const allBits = Buffer.from('08ffffffffffffffffff01', 'hex')
  expect(decodeMessage({ a: unsignedId64(1) }, allBits)).toEqual({ a: 2n ** 64n - 1n })
})

test('a message that lacks everything has the defaults', () => {
  expect(decodeMessage(Outer, Buffer.alloc(0))).toEqual({
    count: 0,
    isOn: false,
    data: Buffer.alloc(0),
    inner: undefined,
    others: [],
    rest: undefined,
    numbers: [],
  })
})

test('what was encoded is decoded to the same message', () => {
  const inner = fc.record({
    id: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    names: fc.array(fc.string()),
  })
  const data = fc.uint8Array({ maxLength: 2_000 }).map(one => Buffer.from(one))
  const outer = fc.record({
    count: fc.maxSafeInteger(),
    isOn: fc.boolean(),
    data,
    inner: fc.option(inner, { nil: undefined }),
    others: fc.array(inner),
    rest: fc.option(data, { nil: undefined }),
    numbers: fc.array(fc.integer()),
  })
  fc.assert(
    fc.property(outer, value => {
      expect(decodeMessage(Outer, encodeMessage(Outer, value))).toEqual(value)
    }),
    { seed },
  )
})

test('a shared value is encoded like any other, but only once', () => {
  let reads = 0
  const other = {
    get names() {
      reads++
      return ['a', 'b']
    },
  }
  const others = [other, other]
  const Shared = { count: int64(1), others: shared(Outer.others) }
  for (const count of [1, 2])
    expect(encodeMessage(Shared, { count, others })).toEqual(encodeMessage(Outer, { count, others }))
  expect(reads).toBe(2 + 4)
})

test('a message keeps its bytes when others are encoded after it', () => {
  const payloads = [10, 100_000, 3_000_000, 20].map(length => Buffer.alloc(length, length % 251))
  const messages = payloads.map(data => encodeMessage(Outer, { data }))
  expect(messages.map(one => decodeMessage(Outer, one).data)).toEqual(payloads)
})

test('integers of a repeated field may be packed', () => {
  const packed = Buffer.from('3206038e029ea705', 'hex') // the example of the specification
  expect(decodeMessage({ f: repeated(int64(6)) }, packed)).toEqual({ f: [3, 270, 86_942] })
})

test('unknown fields are skipped, and damaged messages are refused', () => {
  const whole = encodeMessage(Outer, { count: 7, inner: { id: 5n, names: ['a'] }, rest: Buffer.of(1) })
  expect(decodeMessage({ count: int64(1) }, whole)).toEqual({ count: 7 })
  expect(() => decodeMessage(Outer, whole.subarray(0, -1))).toThrow('past the end')
  expect(() => decodeMessage(Outer, Buffer.of(0x22, 0x7f))).toThrow('past the end')
})
