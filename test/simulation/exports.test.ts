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
    // One run can miss a rare event, and any change to the broker changes what a seed does.
    const runs = [1, 2, 3].map(seed => new ClusterRun(seed, { only }))
    for (const run of runs) await run.play()
    const counts = runs.map(run => run.counts[only]!)
    expect(Object.keys(counts[0]!).filter(name => counts.every(one => one[name] === 0))).toEqual([])
  })

  test.each(seedsOf(casesByEffort({ quick: 1, ci: 1, long: 1_000 })))(
    'no answered write is lost or undone, and deleted data leaves no record (seed %i)',
    async seed => {
      const { report } = await findFailure(seed, { only, brokers: 3 + (seed % 3), shrinks: false })
      if (report !== undefined) throw new Error(report)
    },
  )
})
