/**
 * Runs three whole brokers and their clients in a simulation, while brokers, disks and the network fail. `npm
 * run simulate` runs many more seeds.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { byEffort, casesByEffort } from '../support/harness/effort.ts'
import { seedsOf } from '../support/harness/seeds.ts'
import { findFailure } from './failure.ts'

/** This run has faults and all kinds of clients. */
const RICH_SEED = 40
/** Seeds that have found defects. Each takes seconds, so the effort `quick` leaves them out. */
const REGRESSIONS = [205, 278]

const seeds = seedsOf(
  casesByEffort({ quick: 1, ci: 30, long: 500 }),
  byEffort({ quick: [], ci: REGRESSIONS, long: REGRESSIONS }),
)

test.each(seeds)(
  'three brokers keep what they have acknowledged, and agree in the end (seed %i)',
  async seed => {
    const { report } = await findFailure(seed)
    if (report !== undefined) throw new Error(report)
  },
)

test('the seed determines what happens to three brokers', async () => {
  const first = await findFailure(RICH_SEED)
  expect(first.report).toBeUndefined()
  expect(first.counts.records!.acknowledged).toBeGreaterThan(100)
  expect(await findFailure(RICH_SEED)).toEqual(first)
})
