/**
 * Runs the clients of the schema registry on simulated brokers that fail. `npm run simulate -- --only
 * schemas` runs many more seeds.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { casesByEffort } from '../support/harness/effort.ts'
import { seedsOf } from '../support/harness/seeds.ts'
import { ClusterRun } from './cluster-run.ts'
import { findFailure } from './failure.ts'

/** In this run, everything happens that a rule is about. */
const RICH_SEED = 1

test('the clients of the registry give each rule something to check, and the seed repeats their run', async () => {
  const run = new ClusterRun(RICH_SEED, { only: 'schemas' })
  await run.play()
  expect(Object.entries(run.counts.schemas!).filter(([, count]) => count === 0)).toEqual([])
  const { trace } = await findFailure(RICH_SEED, { only: 'schemas', shrinks: false })
  expect(trace).toBe(run.simulation.schedule.traceHash)
})

test.each(seedsOf(casesByEffort({ quick: 1, ci: 6, long: 1_000 })))(
  'the registry loses no schema, and no id has two (seed %i)',
  async seed => {
    // With five brokers, two have no replica of `_schemas`.
    const { report } = await findFailure(seed, { only: 'schemas', brokers: seed % 2 ? 3 : 5, shrinks: false })
    if (report !== undefined) throw new Error(report)
  },
)
