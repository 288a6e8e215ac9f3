import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { bytes, type Encoding, json, number, text, tuple } from './encodings.ts'
import { openStoreInMemory } from './open.ts'
import { asBuffer } from './store-view.ts'

/** Returns the values in the order of their encoded bytes, decoded again. */
function sorted<T>(encoding: Encoding<T>, values: readonly T[]): T[] {
  const encoded = values.map(value => asBuffer(encoding.encode(value)))
  return encoded.sort(Buffer.compare).map(key => encoding.decode(key))
}

test('numbers are sorted by size', () => {
  const random = new SeededRandom(7)
  const values = Array.from({ length: 500 }, () => (random.below(2e6) - 1e6) / 10 ** random.below(9))
  values.push(0, 1, -1, Number.MAX_VALUE, -Number.MAX_VALUE, Number.MIN_VALUE, Infinity, -Infinity, 2 ** 53)
  expect(sorted(number, values)).toEqual(values.toSorted((a, b) => a - b))
  expect(number.encode(-0)).toEqual(number.encode(0))
  expect(() => number.encode(Number.NaN)).toThrow('NaN is not a number')
  expect(() => number.encode('1' as never)).toThrow(TypeError)
})

describe('a tuple', () => {
  const keys = tuple(text, number, bytes)

  test('is sorted by its first part, then by the next', () => {
    const parts: [string, number, Buffer][] = []
    for (const first of ['', '\0', '\0\u0001', 'a', 'a\0', 'a\0b', 'ab', 'b'])
      for (const second of [-1, 0, 1.5])
        for (const third of [[], [0], [0, 1], [255]]) parts.push([first, second, Buffer.from(third)])
    expect(sorted(keys, parts.toReversed())).toEqual(parts)
  })

  test('has its first parts as prefixes', async () => {
    const store = await openStoreInMemory({ keys: tuple(text, number), values: json<string>() })
    for (const name of ['a', 'ab', 'b']) for (const at of [1, 2]) await store.put([name, at], `${name}${at}`)
    expect(await Array.fromAsync(store.values({ prefix: ['a'] }))).toEqual(['a1', 'a2'])
    expect(await Array.fromAsync(store.values({ prefix: ['ab', 2] }))).toEqual(['ab2'])
    expect(await Array.fromAsync(store.keys({ prefix: [], limit: 1 }))).toEqual([['a', 1]])
    expect(await Array.fromAsync(store.keys({ prefix: ['a'], gt: ['a', 1] }))).toEqual([['a', 2]])
  })

  test('must have all its parts', () => {
    expect(() => keys.encode(['a', 1] as never)).toThrow('a key must be an array of 3 parts')
    expect(() => keys.encode('a' as never)).toThrow(TypeError)
    expect(() => keys.encodePrefix!(['a', 1, Buffer.alloc(0), 2] as never)).toThrow(/at most 3 parts/)
  })
})

test('values that JSON cannot represent are refused', () => {
  expect(json().decode(asBuffer(json().encode({ a: [1, null] })))).toEqual({ a: [1, null] })
  expect(() => json().encode(undefined)).toThrow('JSON cannot represent undefined')
})
