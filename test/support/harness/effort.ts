/**
 * Decides how many cases the random and the exhaustive tests try. `LOGGERHEAD_EFFORT` selects one of three
 * sizes:
 *
 * - `quick` is the default. No test takes more than a second.
 * - `ci` is for `.ci/run`. Exhaustive tests try every case, and random tests take some seconds each.
 * - `long` is for a long run by hand. Random tests take minutes each.
 */
import { SLICES } from './rotation.ts'

const efforts = ['quick', 'ci', 'long'] as const
export type Effort = (typeof efforts)[number]

const effort = (process.env.LOGGERHEAD_EFFORT || 'quick') as Effort
if (!efforts.includes(effort))
  throw new Error(`LOGGERHEAD_EFFORT is "${effort}", but it must be one of ${efforts.join(', ')}`)

/**
 * Returns the value for the effort of this run.
 *
 * @example
 * const CRASHES = byEffort({ quick: 20, ci: 4_000, long: 40_000 })
 */
export function byEffort<T>(values: Readonly<Record<Effort, T>>): T {
  return values[effort]
}

/** `.ci/run` names its slice. `.ci/run --all`, the mutants and runs by hand have none. */
const isSlice = effort === 'ci' && /^\d$/.test(process.env.LOGGERHEAD_SLICE ?? '')

/** Distance between the cases of a slow exhaustive test: a slice of `.ci/run` tries every sixth one. */
export const SLICE_STEP = isSlice ? SLICES : 1

/**
 * Like `byEffort`, for the slowest random tests: a slice of `.ci/run` tries the first sixth of their cases.
 * Each commit has other seeds, so six commits try as many cases as one whole run.
 */
export function casesByEffort(counts: Readonly<Record<Effort, number>>): number {
  return Math.ceil(byEffort(counts) / SLICE_STEP)
}

/**
 * Distance between the cases that exhaustive tests try. These tests simulate a crash before each change of
 * the disk, or an error in each operation, which makes thousands of cases.
 */
export const CASE_STEP = byEffort({ quick: 10, ci: 1, long: 1 })
