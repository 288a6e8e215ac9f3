/** Reads the outcomes of tests from the output of Go's `testing`, pytest and librdkafka's test runner. */
import type { Outcome, Parser } from './client-suite.ts'
import { isWithin } from './test-names.ts'

const passed: Outcome = { status: 'passed' }
const failed: Outcome = { status: 'failed' }
/** Drops a leading marker in capitals, which is meant for the suite's own authors. */
const skipped = (reason = 'no reason given'): Outcome => ({
  status: 'skipped',
  reason: reason.trim().replace(/^[A-Z]+: /, ''),
})

/** Parses the output of `-test.v`. A test that began and never ended has hung or panicked, so it fails. */
export const parseGo: Parser = (test, output, exitCode) => {
  const outcomes = new Map<string, Outcome>()
  const lastMessages = new Map<string, string>()
  let current = test
  for (const line of output.split('\n')) {
    const [, event, name] = /(?:===|---) (RUN|CONT|NAME|PASS|FAIL|SKIP):? +(\S+)/.exec(line) ?? []
    const [, message] = /^ +\w+_test\.go:\d+: (.*)/.exec(line) ?? []
    if (message) lastMessages.set(current, message)
    if (!name || !isWithin(name, test)) continue
    current = name
    if (event === 'RUN' || event === 'FAIL') outcomes.set(name, failed)
    if (event === 'PASS') outcomes.set(name, passed)
    if (event === 'SKIP') outcomes.set(name, skipped(lastMessages.get(name)))
  }
  // A parent counts only if it has a failure of its own. Children come first, because they began later.
  for (const [name, { status }] of [...outcomes].toReversed()) {
    const below = [...outcomes].filter(([other]) => other !== name && isWithin(other, name))
    if (below.some(([, child]) => status !== 'failed' || child.status === 'failed')) outcomes.delete(name)
  }
  const hasFailure = [...outcomes.values()].some(({ status }) => status === 'failed')
  if (outcomes.size === 0 || (exitCode !== 0 && !hasFailure)) outcomes.set(test, failed)
  return outcomes
}

/** Parses the summary that pytest prints with `-rA` for a single test. */
export const parsePytest: Parser = (test, output, exitCode) => {
  const [, skipReason] = /^(?:SKIPPED \[\d+\] \S+|XFAIL \S+ -) (.*)/m.exec(output) ?? []
  const hasPassed = /^(?:PASSED|XPASS) /m.test(output)
  if (exitCode !== 0 || !(hasPassed || skipReason)) return new Map([[test, failed]])
  return new Map([[test, hasPassed ? passed : skipped(skipReason)]])
}

/** Parses the output of one source file's tests. The file is skipped only if none of its tests has passed. */
export const parseLibrdkafka: Parser = (test, output, exitCode) => {
  const hasPassed = /=== Test \w+ PASSED ===/.test(output)
  if (exitCode !== 0 || !(hasPassed || output.includes('SKIPPING TEST'))) return new Map([[test, failed]])
  // The runner filters out the tests that use no broker, and those with known issues.
  const [, reason = 'The suite lists a known issue'] = /SKIPPING TEST: (?!Filtered)(.*)/.exec(output) ?? []
  return new Map([[test, hasPassed ? passed : skipped(reason)]])
}
