import { expect, test } from 'vitest'
import { seed } from '../../../../test/support/seeds.ts'
import { SeededRandom } from '../../../base/random.ts'
import { type RangeTombstone, RangeTombstones } from './range-tombstones.ts'

function letter(random: SeededRandom): Buffer {
  return Buffer.from(String.fromCharCode(97 + random.below(26)))
}

function covered(tombstones: readonly RangeTombstone[], key: Buffer, sequenceMax: number): number {
  const found = tombstones.filter(
    ({ from, to, sequence }) =>
      sequence <= sequenceMax && Buffer.compare(from, key) <= 0 && Buffer.compare(key, to) < 0,
  )
  return Math.max(0, ...found.map(({ sequence }) => sequence))
}

test(`agrees with a plain list of ranges, also after being cut and joined (LOGGERHEAD_SEED=${seed})`, () => {
  const random = new SeededRandom(seed)
  for (let round = 0; round < 200; round++) {
    const list = Array.from({ length: random.below(12) }, (_, i) => {
      const [from, to] = [letter(random), letter(random)].sort(Buffer.compare) as [Buffer, Buffer]
      return { from, to: Buffer.concat([to, Buffer.from([0])]), sequence: i + 1 }
    })
    const cut = letter(random)
    const whole = RangeTombstones.of(list)
    const joined = RangeTombstones.join([whole.clip(undefined, cut), whole.clip(cut, undefined)])
    // The first 28 lookups are in the order of the keys, and the others are random.
    for (let look = 0; look < 56; look++) {
      const code = 96 + (look < 28 ? look : random.below(28))
      const key = Buffer.from(String.fromCharCode(code))
      const sequenceMax = random.below(14)
      const expected = covered(list, key, sequenceMax)
      expect(whole.cover(key, sequenceMax)).toBe(expected)
      expect(joined.cover(key, sequenceMax)).toBe(expected)
      const isBefore = Buffer.compare(key, cut) < 0
      expect(whole.clip(undefined, cut).cover(key, sequenceMax)).toBe(isBefore ? expected : 0)
    }
  }
})
