/**
 * Runs a set of tests against one kind of broker.
 *
 * Invariants:
 * - Each test has its own process and a time limit, so one that hangs or panics hides no other.
 * - A test that fails unexpectedly is repeated alone against new brokers, whatever their kind.
 */
import { appendFileSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { BrokerKind } from '../../test/support/harness/broker.ts'
import { type Launched, launch } from '../../test/support/harness/process.ts'
import type { Command, Outcome, Stage, TestSet } from './client-suite.ts'
import { isWithin } from './test-names.ts'

const RETRIES = 2

export interface Observed {
  readonly outcomes: Map<string, Outcome>
  /** The tests that failed at least once. */
  readonly retried: Set<string>
  /** The tests during which a broker crashed. */
  readonly crashes: Set<string>
}

interface Target {
  readonly kind: BrokerKind
  /** Folder for the output of the brokers and of each try. */
  readonly folder: string
  /** The tests that are known to fail against this kind of broker. */
  readonly expectedFailures: readonly string[]
}

/** Runs `tests`, and adds what happened to `observed`. */
export async function runTests(
  set: TestSet,
  tests: readonly string[],
  target: Target,
  observed: Observed,
): Promise<void> {
  const isUnexpected = (name: string) => !target.expectedFailures.some(test => isWithin(name, test))
  let failures = await runRound(set, tests, 0, target, observed)
  for (let round = 1; round <= RETRIES; round++) {
    const repeated = failures.filter(isUnexpected)
    for (const test of repeated) observed.retried.add(test)
    failures = await runRound({ ...set, concurrency: 1 }, repeated, round, target, observed)
  }
}

/** Runs each test once against new brokers. Returns the tests and subtests that have failed. */
async function runRound(
  set: TestSet,
  tests: readonly string[],
  round: number,
  { kind, folder }: Target,
  { outcomes, crashes }: Observed,
): Promise<string[]> {
  if (tests.length === 0) return []
  mkdirSync(folder, { recursive: true })
  const stage = await set.start(kind, folder)
  const failures: string[] = []
  const waiting = tests.values()
  const work = async () => {
    for (const test of waiting) {
      outcomes.delete(test)
      for (const [name, outcome] of await runOnce(set, stage, test, logFileOf(folder, test, round))) {
        outcomes.set(name, outcome)
        if (outcome.status === 'failed') failures.push(name)
      }
      if (await stage.brokers.revive()) crashes.add(test)
    }
  }
  try {
    await Promise.all(Array.from({ length: set.concurrency }, work))
    return failures
  } finally {
    await stage.brokers.remove()
    await stage.close?.()
  }
}

const logFileOf = (folder: string, test: string, round: number) =>
  join(folder, `${test.replace(/[^\w.-]+/g, '_').slice(0, 200)}.${round}.log`)

async function runOnce(set: TestSet, stage: Stage, test: string, logFile: string) {
  const startedMs = performance.now()
  rmSync(logFile, { force: true })
  const exitCode = await launchTest(stage.command(test), logFile, set.timeoutMs).ended
  const outcomes = set.parse(test, readFileSync(logFile, 'utf8'), exitCode)
  const statuses = new Set(Array.from(outcomes.values(), ({ status }) => status))
  const status = (['failed', 'passed', 'skipped'] as const).find(one => statuses.has(one))!
  console.log(`  ${status.padEnd(7)} ${test} (${Math.round((performance.now() - startedMs) / 1000)} s)`)
  return outcomes
}

/** Starts a test. It is killed at its time limit, and the processes that it has started end with it. */
export function launchTest({ argv, cwd, env }: Command, logFile: string, timeoutMs: number): Launched {
  const [command, ...args] = argv
  const test = launch(command, args, logFile, { cwd, env: { ...process.env, ...env } })
  const deadline = setTimeout(() => {
    appendFileSync(logFile, `\nThe test was killed after ${timeoutMs} ms.\n`)
    test.kill('SIGKILL')
  }, timeoutMs)
  const cleanUp = () => {
    clearTimeout(deadline)
    test.kill('SIGKILL')
  }
  test.ended.then(cleanUp, cleanUp)
  return test
}
