/**
 * Runs simulations of a store with regions, each with another seed, and reports what went wrong.
 *
 *     npm run simulate:regions -- --seed 17                 repeats one run
 *     npm run simulate:regions -- --seed 1 --count 2000     runs the seeds from 1 to 2000
 *     npm run simulate:regions -- --seed 1 --minutes 10     runs as many as fit
 *     npm run simulate:regions -- --count 100 --brief       prints one line for each failure
 */
import { parseArgs } from 'node:util'
import { playRegions } from './region-run.ts'

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    count: { type: 'string' },
    minutes: { type: 'string' },
    brief: { type: 'boolean', default: false },
  },
})
const first = Number(values.seed)
const end = first + Number(values.count ?? (values.minutes ? Infinity : 1))
const begun = performance.now()
const minutesSoFar = () => (performance.now() - begun) / 60_000
const total: Record<string, number> = {}
let [passed, failed] = [0, 0]

for (let seed = first; seed < end && minutesSoFar() < Number(values.minutes ?? Infinity); seed++) {
  const { report, counts } = await playRegions(seed)
  for (const [name, count] of Object.entries(counts)) total[name] = (total[name] ?? 0) + count
  if (report === undefined) passed++
  else failed++
  if (report !== undefined) console.log(`FAILED ${values.brief ? report.split('\n')[0] : report}`)
}
const counts = Object.entries(total).map(([name, count]) => `${count} ${name}`)
console.log(`${counts.join(', ')} in ${minutesSoFar().toFixed(1)} minutes, from seed ${first} on`)
console.log(`${passed} passed, ${failed} failed`)
process.exit(failed > 0 ? 1 : 0)
