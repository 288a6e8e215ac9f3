/** Tests how `npm run client-suites` reads and judges results, and that its page shows the stored ones. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import type { Outcome } from '../../compat-tests/client-suites/client-suite.ts'
import { countsOf, problemsOf, type Reason } from '../../compat-tests/client-suites/comparison.ts'
import { pagePath, withResults } from '../../compat-tests/client-suites/page.ts'
import { parseGo, parseLibrdkafka, parsePytest } from '../../compat-tests/client-suites/parsers.ts'
import { reasons } from '../../compat-tests/client-suites/reasons.ts'
import { condense, type Run, readResults, resume } from '../../compat-tests/client-suites/results.ts'
import { root } from '../support/harness/source-files.ts'

const brief = (outcomes: Map<string, Outcome>) =>
  Array.from(outcomes, ([name, outcome]) => [name, ...Object.values(outcome)].join(': '))

const run = (changes: Partial<Run> = {}): Run => ({
  clientVersion: '1.0',
  brokerVersion: '2.0',
  date: '2030-01-01',
  tests: 10,
  failed: [],
  skipped: {},
  passedOnRetry: [],
  crashes: [],
  ...changes,
})

describe('the output of a Go test', () => {
  const parse = (test: string, exitCode: number, ...lines: string[]) =>
    brief(parseGo(test, lines.join('\n'), exitCode))
  const begun = ['=== RUN   T', '=== RUN   T/a', '=== RUN   T/b']

  test('yields the subtests in place of their parent, and the reason of a skip', () => {
    const messages = ['    x_test.go:7: needs Docker', '    panic.go:9: a deferred clean-up']
    const ended = ['--- FAIL: T (1s)', '    --- FAIL: T/a (1s)', '    --- SKIP: T/b (0s)']
    expect(parse('T', 1, ...begun, ...messages, ...ended)).toEqual([
      'T/a: failed',
      'T/b: skipped: needs Docker',
    ])
  })

  test('fails a parent that fails although its subtests pass', () => {
    const ended = ['--- FAIL: T (1s)', '    --- PASS: T/a (1s)', '    --- PASS: T/b (0s)']
    expect(parse('T', 1, ...begun, ...ended)).toEqual(['T: failed', 'T/a: passed', 'T/b: passed'])
  })

  test('fails each subtest that has not ended, so that each is repeated alone', () => {
    expect(parse('T', 2, ...begun, 'panic: oops')).toEqual(['T/a: failed', 'T/b: failed'])
  })

  test('fails a test that passes and then exits with an error', () => {
    expect(parse('T', 1, '=== RUN   T', '--- PASS: T (0s)', 'leaked goroutines')).toEqual(['T: failed'])
  })

  test('fails a subtest that was asked for and did not run', () => {
    expect(parse('T/c', 0, '=== RUN   T', '--- PASS: T (0s)', 'PASS')).toEqual(['T/c: failed'])
  })
})

test.each([
  ['PASSED a.py::t', 0, 't: passed'],
  ['SKIPPED [1] a.py:3: needs ZooKeeper', 0, 't: skipped: needs ZooKeeper'],
  ['XFAIL a.py::t - is flaky', 0, 't: skipped: is flaky'],
  ['PASSED a.py::t\nERROR a.py::t', 1, 't: failed'],
  ['no tests ran', 0, 't: failed'],
])('pytest prints %j and exits with %d, which means %j', (output, exitCode, expected) => {
  expect(brief(parsePytest('t', output, exitCode))).toEqual([expected])
})

test.each([
  ['SKIPPING TEST: Filtered due to flags\n=== Test 0001_a PASSED ===', 0, 't: passed'],
  ['SKIPPING TEST: Filtered due to flags\nSKIPPING TEST: needs SSL', 0, 't: skipped: needs SSL'],
  ['SKIPPING TEST: Filtered due to flags', 0, 't: skipped: The suite lists a known issue'],
  ['=== Test 0001_a PASSED ===', -1, 't: failed'],
  ['ALL TESTS PASSED', 0, 't: failed'],
])('librdkafka prints %j and exits with %d, which means %j', (output, exitCode, expected) => {
  expect(brief(parseLibrdkafka('t', output, exitCode))).toEqual([expected])
})

test('a second run of the failed tests keeps the rest of the stored run', () => {
  const observed = resume(run({ failed: ['A', 'B'], skipped: { C: 'why' }, passedOnRetry: ['D'] }))
  observed.outcomes.set('A', { status: 'passed' }).set('B/x', { status: 'failed' })
  expect(condense(observed)).toEqual({
    failed: ['B/x'],
    skipped: { C: 'why' },
    passedOnRetry: ['A', 'D'],
    crashes: [],
  })
})

test('a test counts once however many of its subtests fail, and passes if a subtest is skipped', () => {
  const counts = countsOf(run({ failed: ['A/x', 'A/y'], skipped: { B: 'why', 'C/x': 'why' } }))
  expect(counts).toEqual({ passed: 8, failed: 1, skipped: 1 })
})

describe('the comparison', () => {
  const deliberate: Reason = { tests: ['A'], failsOn: 'loggerhead', text: 'By design.' }
  const judge = (kafka: Partial<Run>, loggerhead: Partial<Run>, ...recorded: Reason[]) =>
    problemsOf({ kafka: run(kafka), loggerhead: run(loggerhead) }, recorded)

  test('rejects a test that fails or is skipped only on Loggerhead', () => {
    expect(judge({ failed: ['A/x'] }, { failed: ['A/x', 'A/y'], skipped: { B: 'why' } })).toEqual([
      'A/y passed on Apache Kafka, but failed on Loggerhead',
      'B passed on Apache Kafka, but skipped on Loggerhead',
    ])
  })

  test('accepts a recorded reason for a test and its subtests, but not for a longer name', () => {
    expect(judge({}, { failed: ['A/x', 'AB'] }, deliberate)).toEqual([expect.stringMatching(/^AB passed/)])
  })

  test('accepts a test that fails on Apache Kafka', () => {
    expect(judge({ failed: ['A', 'B'] }, { failed: ['B/x'] })).toEqual([])
  })

  test('rejects a reason for a test that passes now, or that fails on Apache Kafka too', () => {
    const obsolete = ['the recorded reason for A is obsolete']
    expect(judge({}, {}, deliberate)).toEqual(obsolete)
    expect(judge({ failed: ['A'] }, { failed: ['A'] }, deliberate)).toEqual(obsolete)
  })

  test('rejects a crash of Loggerhead, even if the test passed later', () => {
    expect(judge({}, { crashes: ['A'] })).toEqual(['Loggerhead crashed during A'])
  })

  test('rejects runs that are missing, empty or of different tests', () => {
    expect(problemsOf({ loggerhead: run() }, [])).toEqual(['there is no run against Apache Kafka'])
    expect(judge({ tests: 0 }, { tests: 0 })).toEqual(['no test passed on one side'])
    expect(judge({}, { clientVersion: '1.1' })).toEqual([expect.stringContaining('different tests')])
  })
})

test('the page shows counts and reasons, and only the clients that ran against both brokers', () => {
  const skipped = { C: 'needs Docker' }
  const results = {
    one: { kafka: run({ skipped, failed: ['B'] }), loggerhead: run({ skipped, failed: ['A/x', 'B'] }) },
    half: { loggerhead: run() },
  }
  const page = withResults('<!-- results: begin -->\n<!-- results: end -->', results, {
    one: [{ tests: ['A'], failsOn: 'loggerhead', text: 'By design.' }],
  })
  expect(page).toContain('| one | 1.0 | 10 | 1 | 8 | 7 |')
  expect(page).toContain('only on Apache Kafka\n\n- **one** `A`: By design.')
  expect(page).toContain('only on Loggerhead\n\nNone.')
  expect(page).toContain('on neither\n\n- **one** `B`: No reason has been recorded.')
  expect(page).toContain('did not run\n\n- **one** `C`: "needs Docker"')
  expect(page).not.toContain('half')
})

test('the page agrees with the stored results (otherwise run: npm run client-suites -- --page)', () => {
  const page = readFileSync(join(root, pagePath), 'utf8')
  expect(page).toBe(withResults(page, readResults(), reasons))
})

test.each(Object.entries(readResults()))(
  'the stored results of %s need no further reason',
  (client, runs) => {
    expect(problemsOf(runs, reasons[client] ?? [])).toEqual([])
  },
)
