import { expect, test } from 'vitest'
import { etcdctlPrefixRange, keyRange } from './key-range.ts'

const bytes = (...values: number[]) => Buffer.from(values)

test('the range of a prefix ends before the next prefix', () => {
  expect(etcdctlPrefixRange(Buffer.from('ab')).rangeEnd).toEqual(Buffer.from('ac'))
  expect(etcdctlPrefixRange(bytes(1, 0xff, 0xff)).rangeEnd).toEqual(bytes(2))
})

test('a prefix without a next one reaches to the last key', () => {
  expect(etcdctlPrefixRange(bytes(0xff, 0xff))).toEqual({ key: bytes(0xff, 0xff), rangeEnd: bytes(0) })
  expect(etcdctlPrefixRange(bytes())).toEqual({ key: bytes(0), rangeEnd: bytes(0) })
})

test('takes a range from one key on, or between two keys, but not both', () => {
  const [a, b] = [Buffer.from('a'), Buffer.from('b')]
  expect(keyRange([a, b], {})).toEqual({ key: a, rangeEnd: b })
  expect(keyRange([a], { fromKey: true })).toEqual({ key: a, rangeEnd: bytes(0) })
  expect(() => keyRange([a, b], { fromKey: true })).toThrow('too many arguments')
  expect(() => keyRange([a], { fromKey: true, prefix: true })).toThrow('choose one')
})
