/**
 * Inserts known defects into a copy of the storage engines, one at a time, and reports which test finds each
 * defect: `npm run mutants [-- --only WORD,WORD] [--sample N] [--seed N]`.
 *
 * A defect that no test finds reveals a gap in the tests. The last line of the output is `N passed, N
 * failed`.
 */
import { parseArgs } from 'node:util'
import { commitSeed } from '../support/harness/commit.ts'
import { drawFrom } from '../support/harness/draw.ts'
import { Report } from '../support/harness/report.ts'
import { printLeftOut } from '../support/harness/rotation.ts'
import { Laboratory } from './laboratory.ts'
import { mutants } from './mutants.ts'

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: '' },
    sample: { type: 'string' },
    seed: { type: 'string', default: String(commitSeed) },
  },
})

const words = values.only.split(',')
const wanted = mutants.filter(({ breaks, file }) => words.some(word => `${file} ${breaks}`.includes(word)))
const draw = drawFrom(Number(values.seed))
const sample = Number(values.sample ?? wanted.length)
while (wanted.length > sample) wanted.splice(draw(wanted.length), 1)
console.log(`${wanted.length} mutants${values.sample ? `, seed ${values.seed}` : ''}`)
if (values.sample) printLeftOut('not in the sample', [`${mutants.length - wanted.length} mutants`])

const report = new Report()
const laboratory = await Laboratory.create()
for (const mutant of wanted) {
  const what = `${mutant.breaks} (${mutant.file})`
  try {
    const { test, seconds } = await laboratory.examine(mutant)
    if (test) report.pass(`${what}\n        found in ${seconds} s by “${test}”`)
    else report.fail(what, [`no test found it in ${seconds} s`])
  } catch (error) {
    report.fail(what, [String(error)])
  }
}
process.exit(report.finish())
