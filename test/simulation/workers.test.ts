/**
 * Runs a share group on three simulated brokers that fail. `npm run simulate -- --only workers` runs many
 * more seeds.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { casesByEffort } from '../support/harness/effort.ts'
import { seedsOf } from '../support/harness/seeds.ts'
import { ClusterRun } from './cluster-run.ts'
import { findFailure } from './failure.ts'

/** In this run, everything happens that a rule is about. */
const RICH_SEED = 5

test('the workers of a run give each rule something to check', async () => {
  const run = new ClusterRun(RICH_SEED, { only: 'workers' })
  await run.play()
  expect(Object.entries(run.counts.workers!).filter(([, count]) => count === 0)).toEqual([])
})

test.each(seedsOf(casesByEffort({ quick: 1, ci: 10, long: 1_000 })))(
  'a share group finishes each job, and repeats none whose end was confirmed (seed %i)',
  async seed => {
    const { report } = await findFailure(seed, { only: 'workers', shrinks: false })
    if (report !== undefined) throw new Error(report)
  },
)
