/**
 * Runs clients of NBD and NFS on simulated brokers that fail. `npm run simulate -- --only volumes` and
 * `--only files` run many more seeds.
 *
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { casesByEffort } from '../support/harness/effort.ts'
import { seedsOf } from '../support/harness/seeds.ts'
import { ClusterRun } from './cluster-run.ts'
import { findFailure } from './failure.ts'

describe.each(['volumes', 'files'] as const)('%s', only => {
  test('the clients give each rule something to check', async () => {
    const run = new ClusterRun(only === 'volumes' ? 2 : 1, { only })
    await run.play()
    expect(Object.entries(run.counts[only]!).filter(([, count]) => count === 0)).toEqual([])
  })

  test.each(seedsOf(casesByEffort({ quick: 1, ci: 1, long: 1_000 })))(
    'no answered write is lost or undone, and deleted data leaves no record (seed %i)',
    async seed => {
      const { report } = await findFailure(seed, { only, brokers: 3 + (seed % 3), shrinks: false })
      if (report !== undefined) throw new Error(report)
    },
  )
})
