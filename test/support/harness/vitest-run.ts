/** Runs vitest with its output on the terminal, and reads the results from its report. */
import { spawn } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TestState } from 'vitest/node'
import { root } from './source-files.ts'

interface TestResult {
  readonly name: string
  readonly state: TestState
  readonly seconds: number
  /** Whether the test has the tag `system`. */
  readonly isSystem: boolean
}

export interface FileResult {
  /** The path from the root of the repository. */
  readonly path: string
  readonly seconds: number
  readonly tests: readonly TestResult[]
  /** Whether the file could not be loaded, or a hook such as `afterAll` has failed. */
  readonly hasError: boolean
}

export interface VitestResult {
  readonly files: readonly FileResult[]
  readonly passed: number
  /** Besides the tests, each file with an error counts, and so does an error outside of all files. */
  readonly failed: number
  readonly skipped: number
}

export interface RunOptions {
  /** Additional environment variables. */
  readonly env?: NodeJS.ProcessEnv
}

/** Runs a program of Node in the root of the repository. Resolves with whether it has succeeded. */
export function runNode(args: readonly string[], { env }: RunOptions = {}): Promise<boolean> {
  const child = spawn(process.execPath, args, {
    cwd: root,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'inherit', 'inherit'],
  })
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => child.kill(signal))
  return new Promise(resolve => child.on('close', code => resolve(code === 0)))
}

export async function runVitest(
  args: readonly string[],
  options?: RunOptions & { readonly isBrief?: boolean },
): Promise<VitestResult> {
  const scratch = mkdtempSync(join(tmpdir(), 'loggerhead-vitest-'))
  const path = join(scratch, 'results.json')
  const output = options?.isBrief ? join(import.meta.dirname, 'brief-reporter.ts') : 'default'
  const reporters = [output, join(import.meta.dirname, 'vitest-reporter.ts')].map(
    name => `--reporter=${name}`,
  )
  const env = { ...options?.env, TEST_RESULTS: path }
  const isGood = await runNode(
    ['node_modules/vitest/vitest.mjs', 'run', '--allowOnly=false', ...reporters, ...args],
    {
      ...options,
      env,
    },
  )
  const files: FileResult[] = existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')) : []
  rmSync(scratch, { recursive: true, force: true })
  const count = (state: TestState) => files.flatMap(file => namesOf(file, state)).length
  // A test that is still pending has lost its process.
  const failed =
    count('failed') + count('pending') + files.filter(({ hasError }) => hasError).length + Number(!isGood)
  const isEmpty = failed === 0 && count('passed') === 0
  if (isEmpty) console.log('FAILED no test has run')
  return { files, passed: count('passed'), failed: failed + Number(isEmpty), skipped: count('skipped') }
}

/** Returns the names of the tests of a file that have a state. */
export const namesOf = ({ tests }: FileResult, state: TestState) =>
  tests.filter(test => test.state === state).map(({ name }) => name)

/** Prints the ten slowest files. `.ci/run` collects these lines from all steps. */
export function printSlowestFiles(files: readonly FileResult[]): void {
  console.log('\nthe slowest files:')
  for (const { path, seconds } of files.toSorted((a, b) => b.seconds - a.seconds).slice(0, 10))
    console.log(`${seconds.toFixed(1).padStart(7)} s  ${path}`)
}
