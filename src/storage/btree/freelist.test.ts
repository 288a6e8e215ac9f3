/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { PendingPages } from './freelist.ts'

test(`returns pending pages in order, and none too early (LOGGERHEAD_SEED=${seed})`, () => {
  const random = new SeededRandom(seed)
  const pending = new PendingPages()
  const expected: { page: number; sequence: number }[] = []
  for (let sequence = 1; sequence < 400; sequence++) {
    for (let left = random.below(60); left > 0; left--) {
      const page = random.below(2 ** 31)
      pending.add(page, sequence)
      expected.push({ page, sequence })
    }
    expect([...pending].join()).toBe(expected.map(({ page }) => page).join())
    const limit = sequence - random.below(200)
    for (let left = random.below(100); left > 0; left--) {
      const isDue = expected[0] !== undefined && expected[0].sequence < limit
      expect(pending.takeBefore(limit)).toBe(isDue ? expected.shift()!.page : undefined)
    }
  }
  while (expected.length > 0) expect(pending.takeBefore(1_000)).toBe(expected.shift()!.page)
  expect(pending.takeBefore(1_000)).toBeUndefined()
  expect([...pending]).toEqual([])
})
