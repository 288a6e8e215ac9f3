/** Runs vitest with its output on the terminal, and reads the results from its report. */
import { spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import type { JsonTestResult, JsonTestResults } from 'vitest/node'
import { root } from './source-files.ts'

export interface FileResult {
  /** The path from the root of the repository. */
  readonly path: string
  readonly seconds: number
  /** The tests that ran. */
  readonly tests: readonly { readonly name: string; readonly seconds: number }[]
  /** The names of the failed tests. If the file could not be loaded or a hook failed, this is its path. */
  readonly failures: readonly string[]
}

export interface VitestResult {
  readonly files: readonly FileResult[]
  readonly passed: number
  /** An error outside of all tests counts as one failure, for example a broker that has crashed. */
  readonly failed: number
  readonly skipped: number
}

export interface RunOptions {
  /** The path of Node. The default is the one that runs this process. */
  readonly node?: string
  /** Additional environment variables. */
  readonly env?: NodeJS.ProcessEnv
}

/** Runs a program of Node in the root of the repository. Resolves with whether it has succeeded. */
export function runNode(
  args: readonly string[],
  { node = process.execPath, env }: RunOptions = {},
): Promise<boolean> {
  const child = spawn(node, args, {
    cwd: root,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'inherit', 'inherit'],
  })
  for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => child.kill(signal))
  return new Promise(resolve => child.on('close', code => resolve(code === 0)))
}

export async function runVitest(args: readonly string[], options?: RunOptions): Promise<VitestResult> {
  const scratch = mkdtempSync(join(tmpdir(), 'loggerhead-vitest-'))
  const path = join(scratch, 'report.json')
  const reporters = ['--reporter=default', '--reporter=json', `--outputFile.json=${path}`]
  const isGood = await runNode(['node_modules/vitest/vitest.mjs', 'run', ...reporters, ...args], options)
  try {
    const report = JSON.parse(readFileSync(path, 'utf8')) as JsonTestResults
    const files = report.testResults.map(resultOf)
    const failed = files.flatMap(({ failures }) => failures).length || Number(!isGood)
    return { files, passed: report.numPassedTests, failed, skipped: report.numPendingTests }
  } catch {
    return { files: [], passed: 0, failed: 1, skipped: 0 }
  } finally {
    rmSync(scratch, { recursive: true, force: true })
  }
}

function resultOf({ name, status, startTime, endTime, assertionResults }: JsonTestResult): FileResult {
  const path = relative(root, name)
  const failures = assertionResults.filter(test => test.status === 'failed').map(test => test.fullName)
  if (failures.length === 0 && status === 'failed') failures.push(path)
  const tests = assertionResults
    .filter(test => test.status === 'passed' || test.status === 'failed')
    .map(test => ({ name: test.fullName, seconds: (test.duration ?? 0) / 1_000 }))
  return { path, seconds: (endTime - startTime) / 1_000, tests, failures }
}

/** Prints the ten slowest files. `.ci/run` collects these lines from all steps. */
export function printSlowestFiles(files: readonly FileResult[]): void {
  console.log('\nthe slowest files:')
  for (const { path, seconds } of files.toSorted((a, b) => b.seconds - a.seconds).slice(0, 10))
    console.log(`${seconds.toFixed(1).padStart(7)} s  ${path}`)
}
