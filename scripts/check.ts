/** `npm run check`: formatting, lint and types. The last line is `N passed, N failed`. */
import { Report } from '../test/support/harness/report.ts'
import { runNode } from '../test/support/harness/vitest-run.ts'

// Each further checker of the compiler would resolve most types again.
const tsc = ['node_modules/typescript/bin/tsc', '--checkers', '1']
const checks = {
  'formatting and lint': ['node_modules/@biomejs/biome/bin/biome', 'check', '.'],
  // A type that a declaration cannot name would otherwise fail only the build of the package.
  types: [...tsc, '--declaration'],
  "types of the console's page": [...tsc, '--project', 'ui'],
}

const results = await Promise.all(Object.values(checks).map(args => runNode(args)))
const report = new Report()
for (const [index, name] of Object.keys(checks).entries())
  report.judge(name, results[index] ? [] : ['its messages are above'])
process.exitCode = report.finish()
