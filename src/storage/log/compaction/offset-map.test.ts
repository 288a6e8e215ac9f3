import { expect, test } from 'vitest'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { seed } from '../../../../test/support/harness/seeds.ts'
import { OffsetMap } from './offset-map.ts'

test('finds the last offset of each key, and −1 for an unknown key', () => {
  const keys = new OffsetMap(1 << 20)
  keys.put(Buffer.from('a'), 3)
  keys.put(Buffer.from('b'), 4)
  keys.put(Buffer.from('a'), 7)
  expect([keys.find(Buffer.from('a')), keys.find(Buffer.from('b')), keys.find(Buffer.from('c'))]).toEqual([
    7, 4, -1,
  ])
  expect([keys.size, keys.latestOffset]).toEqual([2, 7])
})

test('accepts an empty key', () => {
  const keys = new OffsetMap(1 << 20)
  expect(keys.find(Buffer.alloc(0))).toBe(-1)
  keys.put(Buffer.alloc(0), 2 ** 52)
  expect(keys.find(Buffer.alloc(0))).toBe(2 ** 52)
})

test('tells a hundred thousand keys of random lengths apart', { tags: 'system' }, () => {
  const random = new SeededRandom(seed)
  const keys = new OffsetMap(16 << 20)
  const truth = new Map<string, number>()
  for (let offset = 0; offset < 100_000; offset++) {
    const key = random.bytes(random.below(6))
    truth.set(key.toString('hex'), offset)
    keys.put(key, offset)
  }
  expect(keys.size, `seed ${seed}`).toBe(truth.size)
  const wrong = [...truth].filter(([key, offset]) => keys.find(Buffer.from(key, 'hex')) !== offset)
  expect(wrong, `seed ${seed}`).toEqual([])
})

test('a full table accepts known keys, refuses new ones, and knows the last offset that was read', () => {
  const keys = new OffsetMap(0)
  let count = 0
  while (keys.put(Buffer.from(`key ${count}`), count)) count++
  expect(count).toBe(768)
  expect(keys.latestOffset).toBe(767)
  expect(keys.put(Buffer.from('key 0'), 1_000)).toBe(true)
  expect(keys.find(Buffer.from('key 0'))).toBe(1_000)
})

test('the old and the new table stay within the limit together while the table grows', () => {
  const bytesMax = 1 << 20
  const keys = new OffsetMap(bytesMax)
  let count = 0
  while (keys.put(Buffer.from(`key ${count}`), count)) count++
  const slots = Math.floor(bytesMax / 36)
  expect(count).toBe(Math.ceil(slots * 0.75))
})
