/**
 * Reports which lines of `src` the quick tests run. Arguments choose tests, as in
 * `npm run coverage -- src/store`.
 *
 * The report has no threshold: the command fails only if a test fails. The coverage provider has a
 * package.json of its own, so that `npm start` does not have to install it.
 */
import { join } from 'node:path'
import { installLocked } from '../../scripts/install-locked.ts'
import { runVitest } from '../support/harness/vitest-run.ts'

const here = import.meta.dirname
// The provider must use the vitest of the repository, so npm must not install a second one as its peer.
if (!installLocked(here, 'coverage: installing the provider (once)', ['--legacy-peer-deps'])) process.exit(1)

const coverage = [
  'enabled',
  'provider=custom',
  `customProviderModule=${join(here, 'node_modules', '@vitest', 'coverage-v8', 'dist', 'index.js')}`,
  'include=src/**/*.ts',
  'exclude=**/*.{test,contract}.ts',
  'reporter=text-summary',
  'reporter=html',
  'reportOnFailure',
].map(option => `--coverage.${option}`)
const { passed, failed } = await runVitest([...coverage, '--tags-filter=!system', ...process.argv.slice(2)], {
  // V8 counts less precisely in code that comes from the compile cache.
  env: { TEST_TIER: 'unit', NODE_DISABLE_COMPILE_CACHE: '1' },
})

console.log('\ncoverage/index.html shows each file and each line')
console.log(`${passed} passed, ${failed} failed`)
process.exitCode = failed === 0 ? 0 : 1
