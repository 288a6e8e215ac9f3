/**
 * Runs clients of S3 on simulated brokers that fail. `npm run simulate -- --only objects` runs many
 * more seeds.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { casesByEffort } from '../support/harness/effort.ts'
import { seedsOf } from '../support/harness/seeds.ts'
import { ClusterRun } from './cluster-run.ts'
import { findFailure } from './failure.ts'

test('the clients of S3 give each rule something to check', async () => {
  const run = new ClusterRun(1, { only: 'objects' })
  await run.play()
  expect(Object.entries(run.counts.objects!).filter(([, count]) => count === 0)).toEqual([])
})

test.each(seedsOf(casesByEffort({ quick: 1, ci: 2, long: 1_000 })))(
  'objects are linearizable, have their events, and leave no record when they are deleted (seed %i)',
  async seed => {
    const { report } = await findFailure(seed, { only: 'objects', brokers: 3 + (seed % 3), shrinks: false })
    if (report !== undefined) throw new Error(report)
  },
)
