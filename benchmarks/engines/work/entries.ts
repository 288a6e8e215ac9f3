/**
 * The entries of all workloads: keys of 16 digits, and values of 100 random bytes. Keys that exist are even
 * numbers. Every odd number is an absent key between two existing ones.
 */
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'

const KEY_BYTES = 16
const VALUE_BYTES = 100
export const ENTRY_BYTES = KEY_BYTES + VALUE_BYTES

const DIGIT_ZERO = 48
/**
 * The number of digits that can differ between two keys. Ten digits are enough for any run. The digits before
 * them are always zeros.
 */
const DIGITS_USED = 10

const random = new SeededRandom(1)
const values = Array.from({ length: 1_009 }, () => random.bytes(VALUE_BYTES))

export const emptyKey = (): Buffer => Buffer.alloc(KEY_BYTES, DIGIT_ZERO)

/**
 * Writes the key with the given number to the buffer `key`. If `isPresent` is false, writes the absent key
 * that follows this key instead.
 */
export function setKey(key: Buffer, number: number, isPresent = true): void {
  let rest = number * 2 + (isPresent ? 0 : 1)
  for (let at = KEY_BYTES - 1; at >= KEY_BYTES - DIGITS_USED; at--) {
    const tenth = Math.floor(rest / 10)
    key[at] = DIGIT_ZERO + rest - tenth * 10
    rest = tenth
  }
}

export function keyOf(number: number, isPresent = true): Buffer {
  const key = emptyKey()
  setKey(key, number, isPresent)
  return key
}

/**
 * Returns a function that maps each index below `count` to a different number below `count`, in a scattered
 * order. The function needs no list in memory. It mixes the bits of the index with reversible steps, and
 * repeats them until the result is below `count`.
 */
export function scattered(count: number): (index: number) => number {
  const bits = Math.max(2, Math.ceil(Math.log2(count)))
  const mask = 2 ** bits - 1
  const half = bits >> 1
  const stir = (number: number) => {
    let stirred = Math.imul(number + 0x5bd1, 0x2c1b3c6d) & mask
    stirred ^= stirred >>> half
    stirred = Math.imul(stirred, 0x297a2d39) & mask
    stirred ^= stirred >>> half
    return Math.imul(stirred, 0x1b56c4e9) & mask
  }
  return index => {
    let number = stir(index)
    while (number >= count) number = stir(number)
    return number
  }
}

/**
 * The keys and values of a batch. A writer fills the same object for each of its batches, so the buffers of
 * the keys are reused, as in many programs.
 */
export class Batch {
  readonly keys: readonly Buffer[]
  readonly values: Buffer[]

  constructor(size: number) {
    this.keys = Array.from({ length: size }, emptyKey)
    this.values = this.keys.map(() => values[0]!)
  }

  set(place: number, number: number): void {
    setKey(this.keys[place]!, number)
    this.values[place] = values[number % values.length]!
  }
}
