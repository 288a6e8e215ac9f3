/** Declares what the runner needs to know about the test suite of a client. `clients/` has the suites. */
import type { BrokerKind } from '../../test/support/harness/broker.ts'
import type { Brokers } from './brokers.ts'

export interface ClientSuite {
  readonly name: string
  readonly version: string
  /** Downloads and builds the suite, unless it is in the user's cache folder. */
  install(): Promise<TestSet[]>
  /** The tests that cannot run against either broker, with the reason. */
  readonly notRun?: Readonly<Record<string, string>>
}

/** Tests that share their brokers. */
export interface TestSet {
  readonly tests: readonly string[]
  /** Number of tests that run at the same time. */
  readonly concurrency: number
  /** Time limit of each test. */
  readonly timeoutMs: number
  /** Starts the brokers and whatever else the tests need. All files go into `folder`. */
  start(kind: BrokerKind, folder: string): Promise<Stage>
  parse: Parser
}

export interface Stage {
  readonly brokers: Brokers
  /** Returns the command that runs one test, or one subtest that the parser has reported. */
  command(test: string): Command
  /** Stops everything but the brokers. */
  close?(): Promise<void>
}

export interface Command {
  readonly argv: readonly [string, ...string[]]
  readonly cwd: string
  readonly env: Readonly<Record<string, string>>
}

export type Outcome = { status: 'passed' | 'failed' } | { status: 'skipped'; reason: string }

/**
 * Returns the outcome of a test, or those of its subtests, which are named `TEST/SUBTEST`. The result
 * contains a failure unless the output shows that the test has run to its end.
 */
export type Parser = (test: string, output: string, exitCode: number) => Map<string, Outcome>
