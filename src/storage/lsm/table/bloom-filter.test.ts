import { expect, test } from 'vitest'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { buildBloomFilter, hashKey, mayContain } from './bloom-filter.ts'

const FILTER_BITS_PER_KEY = 10
const KEYS = 100_000

function keysOf(kind: string, first: number): Buffer[] {
  return Array.from({ length: KEYS }, (_, i) => {
    if (kind === 'counting') return Buffer.from(`key${String(first + i).padStart(13, '0')}`)
    const number = Buffer.alloc(8)
    number.writeDoubleBE(first + i)
    return kind === 'binary' ? number : new SeededRandom(first + i).bytes(1 + (i % 40))
  })
}

test.each(['counting', 'binary', 'random'])(
  'lets every key pass, and at most 1.2 of 100 others with 10 bits for each key: %s keys',
  { tags: 'system' },
  async kind => {
    const present = keysOf(kind, 0)
    const filter = await buildBloomFilter(
      Uint32Array.from(present, key => hashKey(key)),
      FILTER_BITS_PER_KEY,
    )
    expect(filter.length).toBe(1 + (KEYS * FILTER_BITS_PER_KEY) / 8)
    expect(present.every(key => mayContain(filter, hashKey(key)))).toBe(true)
    const known = new Set(present.map(key => key.toString('latin1')))
    const absent = keysOf(kind, 10_000_000).filter(key => !known.has(key.toString('latin1')))
    const wrong = absent.filter(key => mayContain(filter, hashKey(key))).length
    expect(wrong / absent.length).toBeLessThanOrEqual(0.012)
  },
)

test('an empty filter lets nothing pass', async () => {
  const filter = await buildBloomFilter(new Uint32Array(0), FILTER_BITS_PER_KEY)
  expect(keysOf('counting', 0).some(key => mayContain(filter, hashKey(key)))).toBe(false)
})

test.each([2_048, 20_480])('a filter for %i keys is built in steps of 512', async keys => {
  let steps = 1
  await buildBloomFilter(new Uint32Array(keys), FILTER_BITS_PER_KEY, () => void steps++)
  expect(keys / steps).toBe(512)
})
