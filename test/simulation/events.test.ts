/**
 * Runs the clients and the sinks of the event bus on simulated brokers that fail. `npm run simulate -- --only
 * events` runs many more seeds.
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

test('the clients of the bus give each rule something to check, and the seed repeats their run', async () => {
  const run = new ClusterRun(RICH_SEED, { only: 'events' })
  await run.play()
  expect(Object.entries(run.counts.events!).filter(([, count]) => count === 0)).toEqual([])
  const { trace } = await findFailure(RICH_SEED, { only: 'events', shrinks: false })
  expect(trace).toBe(run.simulation.schedule.traceHash)
})

test.each(seedsOf(casesByEffort({ quick: 1, ci: 2, long: 1_000 })))(
  'the bus loses no event, and keeps their order (seed %i)',
  async seed => {
    const { report } = await findFailure(seed, { only: 'events', shrinks: false })
    if (report !== undefined) throw new Error(report)
  },
)
