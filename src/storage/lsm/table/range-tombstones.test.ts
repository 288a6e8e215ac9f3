import { expect, test } from 'vitest'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { seed } from '../../../../test/support/harness/seeds.ts'
import { mergeFragments, type TombstoneFragments } from '../merging-fragments.ts'
import { RangeTombstones, RangeTombstonesBuilder, type TombstoneFragment } from './range-tombstones.ts'

function letter(random: SeededRandom): Buffer {
  return Buffer.from(String.fromCharCode(97 + random.below(26)))
}

function* runOf(fragment: TombstoneFragment): TombstoneFragments {
  yield fragment
}

function covered(ranges: readonly TombstoneFragment[], key: Buffer, sequenceMax: number): number {
  const around = ranges.filter(
    ({ from, to }) => Buffer.compare(from, key) <= 0 && Buffer.compare(key, to) < 0,
  )
  return Math.max(0, ...around.flatMap(({ sequences }) => sequences).filter(one => one <= sequenceMax))
}

test(`agrees with a plain list of ranges, after they are merged and encoded (LOGGERHEAD_SEED=${seed})`, () => {
  const random = new SeededRandom(seed)
  for (let round = 0; round < 200; round++) {
    const list = Array.from({ length: random.below(12) }, (_, i) => {
      const [from, to] = [letter(random), letter(random)].sort(Buffer.compare) as [Buffer, Buffer]
      return { from, to: Buffer.concat([to, Buffer.from([0])]), sequences: [i + 1] }
    })
    const builder = new RangeTombstonesBuilder()
    for (const fragment of mergeFragments(list.map(runOf))) builder.add(fragment)
    const tombstones = new RangeTombstones(builder.finish().encoded)
    // The first 28 lookups are in the order of the keys, and the others are random.
    for (let look = 0; look < 56; look++) {
      const key = Buffer.of(96 + (look < 28 ? look : random.below(28)))
      const sequenceMax = random.below(14)
      expect(tombstones.cover(key, sequenceMax)).toBe(covered(list, key, sequenceMax))
    }
  }
})
