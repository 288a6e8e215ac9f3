/**
 * Runs tiered topics on simulated brokers, while the brokers and their bucket fail. `npm run simulate --
 * --only tiers` runs many more seeds.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { casesByEffort } from '../../support/harness/effort.ts'
import { seedsOf } from '../../support/harness/seeds.ts'
import { findFailure } from '../failure.ts'
import { TierRun } from './tier-run.ts'

/** In this run, everything happens that a rule is about. */
const RICH_SEED = 1

test('the clients of tiered topics leave each rule something to check, and the seed repeats their run', async () => {
  const run = new TierRun(RICH_SEED)
  await run.play()
  expect(run.restorer.counts.fromBucket).toBeGreaterThan(0)
  expect(Object.entries(run.counts.tiers).filter(([, count]) => count === 0)).toEqual([])
  const { trace } = await findFailure(RICH_SEED, { only: 'tiers', shrinks: false })
  expect(trace).toBe(run.simulation.schedule.traceHash)
})

test.each(seedsOf(casesByEffort({ quick: 1, ci: 4, long: 1_000 })))(
  'tiered topics and their groups lose nothing in faults or a restore, and leave nothing in the bucket (seed %i)',
  async seed => {
    const { report } = await findFailure(seed, { only: 'tiers', shrinks: false })
    if (report !== undefined) throw new Error(report)
  },
)
