/**
 * Runs one of the three tiers of tests. Arguments are passed to vitest, as in `npm test -- src/broker`.
 *
 * - `npm test` checks formatting, lint and types, and runs all tests without the tag `system`.
 * - `npm run test:system` runs the tests with this tag: those that start programs, or take more than a
 *   second.
 * - `npm run test:browser` checks the types of the console's page, and runs the tests in `test/browser`,
 *   which need Chromium.
 *
 * The last line of the output is `N passed, N failed`. Each run of Biome or the compiler counts as a test.
 */
import { commit } from '../test/support/harness/commit.ts'
import { byEffort } from '../test/support/harness/effort.ts'
import { printLeftOut, slowFilesLeftOut } from '../test/support/harness/rotation.ts'
import { printSlowestFiles, runNode, runVitest } from '../test/support/harness/vitest-run.ts'

const [tier, ...filters] = process.argv.slice(2)
const isSystem = tier === 'system'
const isQuick = tier === 'unit'
const beganMs = performance.now()

// Each further checker of the compiler would resolve most types again.
const tsc = ['node_modules/typescript/bin/tsc', '--checkers', '1']
const checks: Record<string, Record<string, string[]>> = {
  unit: { biome: ['node_modules/@biomejs/biome/bin/biome', 'check', '.'], types: tsc },
  browser: { 'types of the page': [...tsc, '--project', 'ui'] },
}
const checked = await Promise.all(
  Object.entries(checks[tier!] ?? {}).map(async ([name, args]) => ({ name, isGood: await runNode(args) })),
)
const tests = await runVitest([`--tags-filter=${isSystem ? 'system' : '!system'}`, ...filters], {
  env: { TEST_TIER: tier },
})

printSlowestFiles(tests.files)
if (isQuick && byEffort({ quick: true, ci: false, long: false })) printSlowTests()
if (filters.length === 0) printSkippedTests()
const isOfTier = (path: string) => path.startsWith('test/browser/') === (tier === 'browser')
if (!isQuick) printLeftOut('slow files of the other slices', slowFilesLeftOut().filter(isOfTier))
if (tests.passed === 0 && filters.length > 0)
  console.log(`The tests may be in another tier. This runs all: npm run unit -- ${filters.join(' ')}`)
const broken = checked.filter(({ isGood }) => !isGood)
for (const { name } of broken) console.log(`FAILED ${name}: its messages are at the top`)
console.log(`\nin ${Math.round((performance.now() - beganMs) / 1_000)} s, with the seeds of commit ${commit}`)
const failed = tests.failed + broken.length
console.log(`${tests.passed + checked.length - broken.length} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1

/** Names the tests that took more than a second. They do not fail, because the machine may have been busy. */
function printSlowTests(): void {
  const slow = tests.files.flatMap(({ path, tests }) =>
    tests.filter(({ seconds }) => seconds > 1).map(({ name, seconds }) => ({ path, name, seconds })),
  )
  if (slow.length === 0) return
  console.log("\nThese tests took more than a second. On a quiet machine, they need { tags: 'system' }:")
  for (const { path, name, seconds } of slow.toSorted((a, b) => b.seconds - a.seconds).slice(0, 10))
    console.log(`${seconds.toFixed(1).padStart(7)} s  ${path} > ${name}`)
}

/** Names the tests of this tier that have not run, for example because they need Linux. */
function printSkippedTests(): void {
  const skipped = tests.files.flatMap(({ path, tests }) =>
    tests
      .filter(test => test.state === 'skipped' && test.isSystem === isSystem)
      .map(({ name }) => `  ${path} > ${name}`),
  )
  if (skipped.length > 0) console.log(['\nThese tests were skipped on this machine:', ...skipped].join('\n'))
}
