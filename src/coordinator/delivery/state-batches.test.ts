import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { byEffort } from '../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import { isFinished, mergeStateBatches, type StateBatch } from './state-batches.ts'

const batch = (firstOffset: number, lastOffset: number, deliveryState: number, deliveryCount: number) => ({
  firstOffset,
  lastOffset,
  deliveryState,
  deliveryCount,
})

test('each offset gets the highest count, and then the highest state, in any order of the batches', () =>
  forEachSeed(byEffort({ quick: 100, ci: 1_000, long: 100_000 }), seed => {
    const random = new SeededRandom(seed)
    const batches = Array.from({ length: random.below(10) }, () => {
      const first = random.below(30)
      return batch(first, first + random.below(10), [0, 2, 3, 4][random.below(4)]!, random.below(4))
    })
    const start = random.below(10)
    const merged = mergeStateBatches(batches, start)
    const at = (list: readonly StateBatch[], offset: number) =>
      list.filter(({ firstOffset, lastOffset }) => firstOffset <= offset && offset <= lastOffset)
    const meaningOf = (one: StateBatch) =>
      isFinished(one) ? 'finished' : `${one.deliveryState} ${one.deliveryCount}`
    const offsets = [...Array(40).keys()]
    const winners = offsets.map(offset =>
      at(offset < start ? [] : batches, offset)
        .sort((a, b) => b.deliveryCount - a.deliveryCount || b.deliveryState - a.deliveryState)
        .slice(0, 1),
    )
    expect(offsets.map(offset => at(merged, offset).map(meaningOf))).toEqual(
      winners.map(one => one.map(meaningOf)),
    )
    expect(mergeStateBatches(batches.toReversed(), start)).toEqual(merged)
  }))

test('a late release does not revive an offset that was joined with a neighbour of a lower count', () => {
  const joined = mergeStateBatches([batch(0, 0, 2, 1), batch(1, 1, 2, 3)], 0)
  expect(mergeStateBatches([...joined, batch(1, 1, 0, 2)], 0)).toEqual([batch(0, 1, 2, 3)])
})

test('batches that are reversed or end at the largest offset do no harm', () => {
  const last = Number.MAX_SAFE_INTEGER
  expect(mergeStateBatches([batch(9, 2, 2, 1), batch(5, last, 0, 1)], 0)).toEqual([batch(5, last, 0, 1)])
})
