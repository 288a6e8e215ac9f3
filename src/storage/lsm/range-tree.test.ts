/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { RangeTree } from './range-tree.ts'

function keyOf(number: number): Buffer {
  return Buffer.of(number >> 8, number & 0xff)
}

function withRange(tree: RangeTree, from: number, to: number, sequence: number): RangeTree {
  const placeOf = (number: number) => ({ bytes: keyOf(number), start: 0, end: 2 })
  return tree.with(placeOf(from), placeOf(to), sequence)
}

test(`each tree keeps the newest deletes of its own moment (LOGGERHEAD_SEED=${seed})`, () => {
  const random = new SeededRandom(seed)
  const moments = [{ tree: RangeTree.EMPTY, newest: new Array<number>(100).fill(0) }]
  for (let sequence = 1; sequence <= 300; sequence++) {
    const { tree, newest } = moments.at(-1)!
    const from = random.below(100)
    const to = Math.min(100, from + random.below(random.below(10) === 0 ? 60 : 5))
    moments.push({ tree: withRange(tree, from, to, sequence), newest: [...newest].fill(sequence, from, to) })
  }
  for (const [now, { tree, newest }] of moments.entries()) {
    expect(newest.map((_, key) => tree.cover(keyOf(key)))).toEqual(newest)
    const seen = random.below(now + 1)
    const listed = newest.map(() => 0)
    for (const { from, to, sequences } of tree.fragmentsAfter(seen)) {
      listed.fill(sequences[0]!, from.readUInt16BE(), to.readUInt16BE())
      if (now % 20 === 0) expect(tree.spanAt(from)).toEqual({ from, to })
    }
    expect(listed).toEqual(newest.map(sequence => (sequence > seen ? sequence : 0)))
  }
})

const COUNT = 4_096

test.each<[string, (i: number) => [number, number]]>([
  ['follow each other', i => [2 * i, 2 * i + 1]],
  ['share their end and grow', i => [COUNT - i, 60_000]],
  ['share their end and shrink', i => [i, 60_000]],
  ['lie inside each other', i => [i, 60_000 - i]],
  ['overlap like tiles', i => [i, i + COUNT]],
])('a lookup takes logarithmic time among ranges that %s', (_, rangeOf) => {
  let tree = RangeTree.EMPTY
  for (let i = 0; i < COUNT; i++) tree = withRange(tree, ...rangeOf(i), i + 1)
  expect(tree.height).toBeLessThan(1.45 * Math.log2(2 * COUNT))
  expect([...tree.fragmentsAfter(0)].length).toBeLessThan(2 * COUNT)
})
