/** Measures the false positives of a table's Bloom filter. */
import { buildBloomFilter, hashKey, mayContain } from '../../../src/storage/lsm/table/bloom-filter.ts'
import { keyOf, scattered } from './entries.ts'

const BITS_PER_KEY = 10

/** Returns the percentage of absent keys that a filter with `keys` keys reports as possibly present. */
export async function falsePositives(keys: number): Promise<number> {
  const numberAt = scattered(keys * 2)
  const hashes = Uint32Array.from({ length: keys }, (_, i) => hashKey(keyOf(numberAt(i))))
  const filter = await buildBloomFilter(hashes, BITS_PER_KEY)
  let wrong = 0
  for (let i = 0; i < keys; i++) if (mayContain(filter, hashKey(keyOf(numberAt(i), false)))) wrong++
  return (wrong / keys) * 100
}
