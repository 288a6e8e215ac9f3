/**
 * Runs every workload at once on simulated brokers that fail. `npm run simulate -- --all` runs many more
 * seeds.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { byEffort } from '../support/harness/effort.ts'
import { seedsOf } from '../support/harness/seeds.ts'
import { findFailure } from './failure.ts'
import { WORKLOADS } from './workloads.ts'

test.each(seedsOf(byEffort({ quick: 1, ci: 1, long: 500 })))(
  'all services keep their promises in one cluster (seed %i)',
  async seed => {
    const { report, counts } = await findFailure(seed, { all: true, shrinks: false })
    if (report !== undefined) throw new Error(report)
    expect(Object.keys(counts)).toEqual(expect.arrayContaining(Object.keys(WORKLOADS)))
  },
)
