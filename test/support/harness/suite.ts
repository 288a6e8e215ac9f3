/**
 * The frame of the suites that run outside vitest, such as `npm run crash`. All of them take these options:
 *
 * - `--only WORD,WORD` runs the scenario of each name, or else those whose names contain the word.
 * - `--seed N` repeats a run. The default comes from the commit.
 * - `--slice N` runs one slice of the rotation.
 *
 * Invariant: a word that matches no scenario fails the run, so a typo cannot look like a success.
 */
import { type ParseArgsOptionsConfig, parseArgs } from 'node:util'
import { commitSeed } from './commit.ts'
import { Report } from './report.ts'
import { printLeftOut, rotate } from './rotation.ts'

const SHARED_OPTIONS = {
  only: { type: 'string' },
  seed: { type: 'string' },
  slice: { type: 'string' },
} as const

/**
 * Reads the command line, with the suite's own `options`, and opens its report.
 *
 * @example
 * const suite = startSuite({ long: { type: 'boolean', default: false } })
 * for (const name of suite.select(Object.keys(loads))) await suite.run(name, loads[name])
 * process.exit(suite.finish())
 */
export function startSuite<const Options extends ParseArgsOptionsConfig>(
  options: Options,
  args = process.argv.slice(2),
) {
  const { values } = parseArgs({ args, options: { ...options, ...SHARED_OPTIONS } })
  const {
    only,
    seed = String(commitSeed),
    slice,
  } = values as { only?: string; seed?: string; slice?: string }
  if (!/^\d+$/.test(seed)) throw new Error(`--seed is "${seed}", but it must be a whole number`)
  const words = only?.split(/,(?! )/) // a comma with a space is part of a name
  const unmatched = new Set(words)
  const report = new Report()

  /** Returns the scenarios that `--only` and `--slice` choose, in their order. */
  function select(names: readonly string[], isInEverySlice = (_name: string) => false): string[] {
    const wanted = words?.flatMap(word => {
      const matches = names.includes(word) ? [word] : names.filter(name => name.includes(word))
      if (matches.length > 0) unmatched.delete(word)
      return matches
    })
    const { chosen, leftOut } = rotate(
      names.filter(name => wanted?.includes(name) ?? true),
      slice,
      isInEverySlice,
    )
    printLeftOut('scenarios of the other slices', leftOut)
    return chosen
  }

  /** Runs a scenario, and prints its time. An exception counts as its failure. */
  async function run(name: string, scenario: () => Promise<unknown>): Promise<void> {
    const beganMs = performance.now()
    await scenario().catch(error => report.fail(name, [error?.stack ?? String(error)]))
    console.log(`        ${name}: ${Math.round((performance.now() - beganMs) / 1_000)} s`)
  }

  /** Prints the totals, and returns the exit code. */
  function finish(): number {
    for (const word of unmatched) report.fail(`--only ${word}`, ['no scenario has this in its name'])
    return report.finish()
  }

  return { values, seed: Number(seed), report, select, run, finish }
}
