/**
 * Inserts known defects into a copy of the source, one at a time, and reports which test finds each
 * defect: `npm run mutants [-- --only WORD,WORD] [--sample N] [--seed N]`.
 *
 * A defect that no test finds reveals a gap in the tests. The last line of the output is `N passed, N
 * failed`.
 */

import { drawFrom } from '../support/harness/draw.ts'
import { printLeftOut } from '../support/harness/rotation.ts'
import { startSuite } from '../support/harness/suite.ts'
import { Laboratory } from './laboratory.ts'
import type { Mutant } from './mutant.ts'
import { mutants } from './mutants.ts'

const suite = startSuite({
  sample: { type: 'string' },
})
const { values, seed, report } = suite

const nameOf = ({ breaks, file }: Mutant) => `${breaks} (${file})`
const names = suite.select(mutants.map(nameOf))
const wanted = mutants.filter(mutant => names.includes(nameOf(mutant)))
const draw = drawFrom(seed)
const sample = Number(values.sample ?? wanted.length)
while (wanted.length > sample) wanted.splice(draw(wanted.length), 1)
console.log(`${wanted.length} mutants${values.sample ? `, seed ${seed}` : ''}`)
if (values.sample) printLeftOut('not in the sample', [`${mutants.length - wanted.length} mutants`])

const laboratory = await Laboratory.create()
for (const mutant of wanted) {
  const what = nameOf(mutant)
  try {
    const { test, seconds } = await laboratory.examine(mutant)
    if (test) report.pass(`${what}\n        found in ${seconds} s by “${test}”`)
    else report.fail(what, [`no test found it in ${seconds} s`])
  } catch (error) {
    report.fail(what, [String(error)])
  }
}
process.exit(suite.finish())
