/** Compares the two runs of a client's suite, and judges the differences by the recorded reasons. */
import type { BrokerKind } from '../../test/support/harness/broker.ts'
import type { Outcome } from './client-suite.ts'
import type { Results, Run } from './results.ts'
import { isWithin, topLevelOf } from './test-names.ts'

/** Why some tests do not pass. */
export interface Reason {
  /** Names of tests or subtests. A name covers its subtests. */
  readonly tests: readonly string[]
  readonly failsOn: BrokerKind | 'both'
  readonly text: string
}

/** A test that fails on at least one side, or is skipped on only one. */
export interface Finding extends Record<BrokerKind, Outcome['status']> {
  readonly test: string
  readonly reason: Reason | undefined
}

/** Counts top-level tests. One has failed if any of its subtests has. */
export function countsOf({ tests, failed, skipped }: Run): Record<Outcome['status'], number> {
  const failures = new Set(failed.map(topLevelOf)).size
  const skips = Object.keys(skipped).filter(name => name === topLevelOf(name)).length
  return { passed: tests - failures - skips, failed: failures, skipped: skips }
}

export function findingsOf(kafka: Run, loggerhead: Run, reasons: readonly Reason[]): Finding[] {
  const names = [kafka, loggerhead].flatMap(({ failed, skipped }) => [...failed, ...Object.keys(skipped)])
  return [...new Set(names)]
    .toSorted()
    .map(test => ({ test, kafka: statusOf(kafka, test), loggerhead: statusOf(loggerhead, test) }))
    .filter(one => one.kafka !== 'skipped' || one.loggerhead !== 'skipped')
    .map(one => {
      const failsOn = one.kafka === 'passed' ? 'loggerhead' : one.loggerhead === 'passed' ? 'kafka' : 'both'
      const fits = (reason: Reason) =>
        reason.failsOn === failsOn && reason.tests.some(test => isWithin(one.test, test))
      return { ...one, reason: reasons.find(fits) }
    })
}

/** A run lists only what did not pass. A subtest shares the fate of a parent that is listed. */
function statusOf({ failed, skipped }: Run, name: string): Outcome['status'] {
  if (failed.some(test => isWithin(name, test))) return 'failed'
  return Object.keys(skipped).some(test => isWithin(name, test)) ? 'skipped' : 'passed'
}

/** Returns everything that makes the command fail for a client. */
export function problemsOf({ kafka, loggerhead }: Results[string], reasons: readonly Reason[]): string[] {
  if (!kafka || !loggerhead) return [`there is no run against ${kafka ? 'Loggerhead' : 'Apache Kafka'}`]
  if (kafka.clientVersion !== loggerhead.clientVersion || kafka.tests !== loggerhead.tests)
    return ['the two runs had different tests; run both sides again']
  if ([kafka, loggerhead].some(run => countsOf(run).passed === 0)) return ['no test passed on one side']
  const findings = findingsOf(kafka, loggerhead, reasons)
  const unexplained = findings.filter(one => one.kafka === 'passed' && !one.reason)
  const obsolete = reasons.flatMap(reason =>
    reason.tests.filter(test => !findings.some(one => one.reason === reason && isWithin(one.test, test))),
  )
  return [
    ...unexplained.map(one => `${one.test} passed on Apache Kafka, but ${one.loggerhead} on Loggerhead`),
    ...obsolete.map(test => `the recorded reason for ${test} is obsolete`),
    ...loggerhead.crashes.map(test => `Loggerhead crashed during ${test}`),
  ]
}
