/**
 * Runs the clients' own test suites against Apache Kafka and Loggerhead, stores the results, and writes the
 * page about client compatibility. The last line is `N passed, N failed`: the tests that pass on Loggerhead,
 * and the problems that `comparison.ts` finds.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import packageJson from '../../package.json' with { type: 'json' }
import { currentBuild } from '../../scripts/current-build.ts'
import { type BrokerKind, brokerKinds } from '../../test/support/harness/broker.ts'
import { kafkaVersion } from '../../test/support/harness/kafka-jars.ts'
import { root } from '../../test/support/harness/source-files.ts'
import type { ClientSuite, TestSet } from './client-suite.ts'
import { franzGo } from './clients/franz-go.ts'
import { kafkaGo } from './clients/kafka-go.ts'
import { kafkaPython } from './clients/kafka-python.ts'
import { librdkafka } from './clients/librdkafka.ts'
import { sarama } from './clients/sarama.ts'
import { countsOf, problemsOf } from './comparison.ts'
import { pagePath, withResults } from './page.ts'
import { reasons } from './reasons.ts'
import { condense, readResults, resume, storeRun } from './results.ts'
import { type Observed, runTests } from './runner.ts'
import { topLevelOf } from './test-names.ts'

const suites = [franzGo, kafkaGo, kafkaPython, librdkafka, sarama]

const usage = `npm run client-suites -- [OPTIONS] [CLIENTS]

  CLIENTS        any of ${suites.map(({ name }) => name).join(', ')}; the default is all
  --only KIND    runs against loggerhead or kafka, and reuses the stored results of the other
  --failed       runs only the tests that failed in the stored results, and updates those
  --test NAME    runs one test or subtest, and stores nothing; can be repeated
  --page         runs nothing, but judges the stored results and writes the page

The output of each test and broker is in test-results/client-suites.`

const { values: options, positionals: clients } = readArguments()
const chosen = suites.filter(({ name }) => clients.length === 0 || clients.includes(name))
const kinds = brokerKinds.filter(kind => kind === (options.only ?? kind))
if (chosen.length < new Set(clients).size || kinds.length === 0) fail(`unknown client or broker\n\n${usage}`)

let passed = 0
const problems: string[] = []
if (!options.page) currentBuild()
for (const suite of chosen) {
  try {
    await (options.test ? tryOut(suite, options.test) : measure(suite))
  } catch (error) {
    problems.push(`${suite.name}: ${error instanceof Error ? error.message : error}`)
  }
}
if (!options.test) {
  const page = join(root, pagePath)
  writeFileSync(page, withResults(readFileSync(page, 'utf8'), readResults(), reasons))
}
if (passed === 0 && problems.length === 0) problems.push('no test has passed')
for (const problem of problems) console.log(`FAILED  ${problem}`)
console.log(`${passed} passed, ${problems.length} failed`)
// Ends the processes of a suite that failed to start, too.
process.exit(problems.length === 0 ? 0 : 1)

/** Runs a suite, stores its results, and judges them. */
async function measure(suite: ClientSuite): Promise<void> {
  if (!options.page) {
    const sets = await suite.install()
    for (const kind of kinds) await (options.failed ? repeatFailed : runWhole)(suite, sets, kind)
  }
  const runs = readResults()[suite.name] ?? {}
  if (runs.loggerhead) passed += countsOf(runs.loggerhead).passed
  problems.push(...problemsOf(runs, reasons[suite.name] ?? []).map(problem => `${suite.name}: ${problem}`))
}

async function runWhole(suite: ClientSuite, sets: readonly TestSet[], kind: BrokerKind): Promise<void> {
  const { name, version, notRun = {} } = suite
  const tests = sets.flatMap(set => set.tests)
  const runnable = tests.filter(test => !(test in notRun))
  const observed = await observe(suite, sets, kind, runnable)
  for (const [test, reason] of Object.entries(notRun))
    observed.outcomes.set(test, { status: 'skipped', reason })
  storeRun(name, kind, {
    clientVersion: version,
    brokerVersion: kind === 'kafka' ? kafkaVersion : packageJson.version,
    date: new Date().toISOString().slice(0, 10),
    tests: tests.length,
    ...condense(observed),
  })
}

async function repeatFailed(suite: ClientSuite, sets: readonly TestSet[], kind: BrokerKind): Promise<void> {
  const stored = readResults()[suite.name]?.[kind]
  if (stored?.clientVersion !== suite.version) throw new Error(`no run of this version on ${kind} is stored`)
  const alone = sets.map(set => ({ ...set, concurrency: 1 }))
  const observed = await observe(suite, alone, kind, stored.failed, resume(stored))
  storeRun(suite.name, kind, { ...stored, ...condense(observed) })
}

async function tryOut(suite: ClientSuite, tests: readonly string[]): Promise<void> {
  const sets = await suite.install()
  for (const kind of kinds)
    for (const [test, { status }] of (await observe(suite, sets, kind, tests)).outcomes) {
      if (status === 'passed') passed++
      if (status === 'failed') problems.push(`${suite.name}: ${test} failed on ${kind}`)
    }
}

async function observe(
  { name }: ClientSuite,
  sets: readonly TestSet[],
  kind: BrokerKind,
  tests: readonly string[],
  observed: Observed = { outcomes: new Map(), retried: new Set(), crashes: new Set() },
): Promise<Observed> {
  console.log(`${name} on ${kind}`)
  const folder = join(root, 'test-results', 'client-suites', name, kind)
  const expectedFailures = (reasons[name] ?? [])
    .filter(({ failsOn }) => failsOn === kind || failsOn === 'both')
    .flatMap(reason => reason.tests)
  for (const set of sets) {
    const own = tests.filter(test => set.tests.includes(topLevelOf(test)))
    await runTests(set, own, { kind, folder, expectedFailures }, observed)
  }
  return observed
}

function readArguments() {
  const [flag, text] = [{ type: 'boolean' }, { type: 'string' }] as const
  try {
    return parseArgs({
      allowPositionals: true,
      options: { only: text, failed: flag, test: { ...text, multiple: true }, page: flag },
    })
  } catch (error) {
    return fail(`${(error as Error).message.split('. ')[0]}\n\n${usage}`)
  }
}

function fail(why: string): never {
  console.error(`client-suites: ${why}`)
  console.log('0 passed, 1 failed')
  process.exit(1)
}
