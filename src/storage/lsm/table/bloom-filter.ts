/**
 * A Bloom filter for the keys of a table. It answers either that a key is certainly not in the table, or that
 * the key may be there.
 *
 * A filter is stored as one byte with the number of probes, followed by the bits. All probes of a key are
 * computed from two hashes. This is as good as a separate hash for each probe (Kirsch and Mitzenmacher,
 * 2006).
 */
import { mixBits, murmur3 } from '../../../base/murmur3.ts'

const SEED = 0x3c6ef372
const PROBES_MAX = 30
const BITS_MIN = 64
const STEP_KEYS = 512
const TWO_32 = 0x1_0000_0000

/** Returns the hash of a key. Filters on disk depend on it. */
export function hashKey(key: Buffer, start = 0, end = key.length): number {
  return murmur3(key, start, end, SEED) >>> 0
}

/** Builds a filter from the hashes of all keys. `pause` is called between the steps of the work. */
export async function buildBloomFilter(
  hashes: Uint32Array,
  bitsPerKey: number,
  pause?: () => Promise<void> | undefined,
): Promise<Buffer> {
  const filter = Buffer.alloc(1 + Math.ceil(Math.max(BITS_MIN, hashes.length * bitsPerKey) / 8))
  filter[0] = Math.min(PROBES_MAX, Math.max(1, Math.round(bitsPerKey * Math.LN2)))
  for (let at = 0; at < hashes.length; at += STEP_KEYS) {
    if (at > 0) await pause?.()
    addHashes(filter, hashes.subarray(at, at + STEP_KEYS))
  }
  return filter
}

function addHashes(filter: Buffer, hashes: Uint32Array): void {
  const probes = filter[0]!
  const share = ((filter.length - 1) * 8) / TWO_32
  // A `for…of` loop would create an object for each hash, and there may be millions of hashes.
  for (let at = 0; at < hashes.length; at++) {
    const hash = hashes[at]!
    const step = stepOf(hash)
    let probe = hash
    for (let i = 0; i < probes; i++) {
      const bit = (probe * share) >>> 0
      filter[1 + (bit >>> 3)]! |= 1 << (bit & 7)
      probe = (probe + step) >>> 0
    }
  }
}

/** Returns false if no key with this hash is in the table, and true if there may be one. */
export function mayContain(filter: Buffer, hash: number): boolean {
  const probes = filter[0]!
  const share = ((filter.length - 1) * 8) / TWO_32
  const step = stepOf(hash)
  let probe = hash
  for (let i = 0; i < probes; i++) {
    const bit = (probe * share) >>> 0
    if ((filter[1 + (bit >>> 3)]! & (1 << (bit & 7))) === 0) return false
    probe = (probe + step) >>> 0
  }
  return true
}

function stepOf(hash: number): number {
  return (mixBits(hash ^ 0x9e3779b9) | 1) >>> 0
}
