/**
 * Runs one tier of tests; docs/internals/testing.md describes them. Further arguments are passed to vitest,
 * as in `npm test -- src/broker`. The last line of the output is `N passed, N failed`.
 *
 * Invariants of `npm test`:
 * - It tries the same cases on every commit, so it does not fail by chance.
 * - Unless a test fails, its output fits on one screen.
 */
import { commit, FIXED_COMMIT } from '../test/support/harness/commit.ts'
import { printLeftOut, slowFilesLeftOut } from '../test/support/harness/rotation.ts'
import { type FileResult, namesOf, printSlowestFiles, runVitest } from '../test/support/harness/vitest-run.ts'

/** The lines of the summary. A file counts for the first one that matches its path. */
const AREAS: readonly [title: string, paths: RegExp][] = [
  ['kafkajs, against one broker and three', /kafkajs/],
  ["Kafka's protocol and requests", /^src\/(protocol|broker|settings)\/|^test\/limits\//],
  ['logs, storage engines, tiering and backups', /^src\/(storage|store|tiering|backup)\b/],
  ['Raft and the cluster', /^src\/(cluster|state-machines)\//],
  ['groups and transactions', /^src\/coordinator\//],
  ['authentication, ACLs and certificates', /^src\/(security|certificates)\/|^test\/permissions\//],
  ['the key-value store and other services', /^src\/(kv|blob-log|schemas|services|server)\//],
  ['embedding, the client and the command line', /^src\/(embedded|client|cli)\//],
  ['everything else', /./],
]

const [tier, ...filters] = process.argv.slice(2)
const isQuick = tier === 'unit'
const isSystem = tier === 'system'
const beganMs = performance.now()

const { files, passed, failed } = await runVitest(
  [`--tags-filter=${isSystem ? 'system' : '!system'}`, ...filters],
  {
    env: { TEST_TIER: tier, ...(isQuick && { LOGGERHEAD_COMMIT: FIXED_COMMIT, LOGGERHEAD_EFFORT: 'quick' }) },
    isBrief: true,
  },
)

if (isQuick) printAreas()
else printSlowestFiles(files)
if (filters.length === 0) printSkippedTests()
const tierOf = (path: string) => (path.startsWith('test/browser/') ? 'browser' : 'system')
printLeftOut(
  'slow files of the other slices',
  slowFilesLeftOut().filter(path => tierOf(path) === tier),
)
if (passed === 0 && filters.length > 0)
  console.log(`The tests may be in another tier. This runs all: npm run unit -- ${filters.join(' ')}`)
const seconds = Math.round((performance.now() - beganMs) / 1_000)
console.log(`\nin ${seconds} s, with ${isQuick ? 'fixed seeds' : `the seeds of commit ${commit}`}`)
console.log(`${passed} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1

function printAreas(): void {
  const byArea = Map.groupBy(files, ({ path }) => AREAS.find(([, paths]) => paths.test(path))![0])
  const hasFailed = (file: FileResult) =>
    file.hasError || file.tests.some(({ state }) => state === 'failed' || state === 'pending')
  for (const [title] of AREAS) {
    const ofArea = byArea.get(title)
    if (!ofArea) continue
    const count = ofArea.flatMap(file => namesOf(file, 'passed')).length
    console.log(`${ofArea.some(hasFailed) ? '✗' : '✓'} ${String(count).padStart(5)}  ${title}`)
  }
}

/** Reports the tests of this tier that this machine cannot run, for example because they need Linux. */
function printSkippedTests(): void {
  const skipped = files.flatMap(({ path, tests }) =>
    tests
      .filter(test => test.state === 'skipped' && test.isSystem === isSystem)
      .map(({ name }) => `  ${path} > ${name}`),
  )
  if (skipped.length === 0) return
  console.log(`${skipped.length} cannot run on this machine${isQuick ? ', such as' : ''}:`)
  console.log((isQuick ? skipped.slice(0, 1) : skipped).join('\n'))
}
