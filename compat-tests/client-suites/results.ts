/**
 * Reads and writes results.json. For each client and kind of broker, it has the number of tests and the
 * names of those that did not simply pass.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { BrokerKind } from '../../test/support/harness/broker.ts'
import type { Observed } from './runner.ts'
import { isWithin } from './test-names.ts'

export interface Run {
  readonly clientVersion: string
  readonly brokerVersion: string
  readonly date: string
  /** Number of top-level tests, including those that were skipped or could not run. */
  readonly tests: number
  /** The tests and subtests that failed in every try. */
  readonly failed: readonly string[]
  /** The tests and subtests that skipped themselves or could not run, with the reason. */
  readonly skipped: Readonly<Record<string, string>>
  readonly passedOnRetry: readonly string[]
  /** The tests during which a broker crashed. */
  readonly crashes: readonly string[]
}

export type Results = Record<string, Partial<Record<BrokerKind, Run>>>

const file = join(import.meta.dirname, 'results.json')

export const readResults = (): Results => JSON.parse(readFileSync(file, 'utf8'))

export function storeRun(client: string, kind: BrokerKind, run: Run): void {
  const results = readResults()
  results[client] = sorted({ ...results[client], [kind]: run })
  writeFileSync(file, `${JSON.stringify(sorted(results), null, 2)}\n`)
}

/** Returns the part of a run that lists names. */
export function condense({ outcomes, retried, crashes }: Observed) {
  const failed = [...outcomes.keys()].filter(name => outcomes.get(name)!.status === 'failed').toSorted()
  const skips = [...outcomes].flatMap(([name, one]) => ('reason' in one ? [[name, one.reason] as const] : []))
  const skipped = sorted(Object.fromEntries(skips))
  const hasPassed = (test: string) => !(test in skipped) && !failed.some(name => isWithin(name, test))
  return {
    failed,
    skipped,
    passedOnRetry: [...retried].filter(hasPassed).toSorted(),
    crashes: [...crashes].toSorted(),
  }
}

/** Returns what a stored run had observed, so that its failed tests can be tried again. */
export function resume({ failed, skipped, passedOnRetry, crashes }: Run): Observed {
  return {
    outcomes: new Map(Object.entries(skipped).map(([name, reason]) => [name, { status: 'skipped', reason }])),
    retried: new Set([...passedOnRetry, ...failed]),
    crashes: new Set(crashes),
  }
}

function sorted<Value>(record: Record<string, Value>): Record<string, Value> {
  return Object.fromEntries(Object.entries(record).toSorted(([a], [b]) => (a < b ? -1 : 1)))
}
