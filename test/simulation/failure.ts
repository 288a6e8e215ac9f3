/**
 * Plays a run of a cluster. If it fails, looks for fewer faults with which it still fails, and reports.
 */

import type { GossipFault } from '../support/harness/simulation/gossip-faults.ts'
import { ClusterRun, type RunOptions } from './cluster-run.ts'
import { describeFault, type Fault } from './fault-plan.ts'
import { TierRun } from './tiers/tier-run.ts'
import type { Counts } from './workload.ts'

export interface FailureOptions {
  /** Indexes of the faults that happen. By default, all of the seed's do. */
  faults?: readonly number[] | undefined
  shrinks?: boolean
  brokers?: number | undefined
  /** By default, the seed decides what happens to gossip. */
  gossip?: GossipFault | undefined
  only?: string | undefined
  all?: boolean | undefined
}

export interface RunResult {
  readonly events: number
  /** A hash of everything that has happened. */
  readonly trace: string
  /** The work of each workload, by its name. */
  readonly counts: Record<string, Counts>
  /** Undefined if nothing went wrong. */
  readonly report: string | undefined
}

export async function findFailure(
  seed: number,
  { faults, shrinks = true, ...options }: FailureOptions = {},
): Promise<RunResult> {
  const { faults: all } = createRun(seed, options)
  let kept = faults ?? all.map((_, index) => index)
  let { run, error } = await play(seed, all, kept, options)
  const { count: events, traceHash: trace } = run.simulation.schedule
  const { counts } = run
  if (!error) return { events, trace, counts, report: undefined }
  for (const index of shrinks ? kept : []) {
    const fewer = kept.filter(one => one !== index)
    const next = await play(seed, all, fewer, options)
    if (!next.error) continue
    kept = fewer
    run = next.run
    error = next.error
  }
  const flags = Object.entries(options).flatMap(([name, value]) =>
    value ? ` --${name} ${value}`.replace(' true', '') : [],
  )
  const lines = [
    `seed ${seed}: ${error.message.split('\n').slice(0, 12).join('\n')}`,
    `repeat it with: npm run simulate -- --seed ${seed} --faults=${kept.join()}${flags.join('')}`,
    ...kept.map(index => `  fault ${index} at ${describeFault(all[index]!)}`),
    ...run.simulation.notes,
  ]
  return { events, trace, counts, report: lines.join('\n') }
}

function createRun(seed: number, options: RunOptions): ClusterRun | TierRun {
  return options.only === 'tiers' ? new TierRun(seed, options) : new ClusterRun(seed, options)
}

async function play(
  seed: number,
  all: readonly Fault[],
  kept: readonly number[],
  options: RunOptions,
): Promise<{ run: ClusterRun | TierRun; error: Error | undefined }> {
  const run = createRun(seed, { ...options, faults: kept.map(index => all[index]!) })
  try {
    await run.play()
    return { run, error: undefined }
  } catch (error) {
    return { run, error: error as Error }
  } finally {
    run.simulation.schedule.dispose()
  }
}
