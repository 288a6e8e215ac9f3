import { expect, test } from 'vitest'
import { casesByEffort } from '../../../test/support/harness/effort.ts'
import { RaftWalk, type WalkCounts } from '../../../test/support/harness/raft-walk.ts'
import { forEachSeed, isRepetition } from '../../../test/support/harness/seeds.ts'

const WALKS = casesByEffort({ quick: 100, ci: 5_000, long: 200_000 })
/** A lone voter forgot its vote, voters were replaced too early, and a candidate led after a failed write. */
const REGRESSIONS = [32_874, 207_191, 61_884]

test(`${WALKS} random walks of five nodes lose no committed record, and end in agreement`, async () => {
  const total: Partial<WalkCounts> = {}
  const walk = (seed: number) => {
    const counts = new RaftWalk(seed).run(1_000)
    for (const key of Object.keys(counts) as (keyof WalkCounts)[])
      total[key] = (total[key] ?? 0) + counts[key]
  }
  await forEachSeed(WALKS, walk, REGRESSIONS)
  if (isRepetition) return
  // Walks in which nothing happens would prove nothing.
  for (const [what, count] of Object.entries(total)) expect(count, what).toBeGreaterThan(WALKS / 10)
})
