/**
 * Runs the load tests: `node test/load/run.ts [--long] [--only
 * idle,flood,readers,disk,descriptors,memory,starvation,soak]`.
 *
 * The short form takes less than three minutes. The long form produces the figures in
 * docs/reference/load.md. Tests that cannot run on this machine are reported as skipped. The last line
 * of the output is `N passed, N failed`.
 */
import { parseArgs } from 'node:util'
import { currentBuild } from '../../scripts/current-build.mjs'
import { Report } from '../support/harness/report.ts'
import { fewDescriptors } from './few-descriptors.ts'
import { connectionFlood } from './flood.ts'
import { idleConnections } from './idle.ts'
import { memoryLimit } from './memory-limit.ts'
import { neverReaders } from './never-readers.ts'
import { slowDisk } from './slow-disk.ts'
import { soak } from './soak.ts'
import { starvation } from './starvation.ts'

const { values } = parseArgs({
  options: {
    long: { type: 'boolean', default: false },
    only: { type: 'string' },
  },
})

const loads: Record<string, (isLong: boolean, report: Report) => Promise<void>> = {
  idle: idleConnections,
  flood: connectionFlood,
  readers: neverReaders,
  disk: slowDisk,
  descriptors: fewDescriptors,
  memory: memoryLimit,
  starvation,
  soak,
}

const wanted = values.only?.split(',') ?? Object.keys(loads)
const unknown = wanted.filter(name => !(name in loads))
if (unknown.length > 0) {
  console.error(`unknown load: ${unknown.join(', ')}; available: ${Object.keys(loads).join(', ')}`)
  process.exit(2)
}

currentBuild()
const report = new Report()
for (const name of wanted) {
  console.log(`${name}`)
  const began = performance.now()
  await loads[name]!(values.long, report).catch(error =>
    report.fail(name, [error instanceof Error ? (error.stack ?? error.message) : String(error)]),
  )
  console.log(`        ${name}: ${Math.round((performance.now() - began) / 1000)} s`)
}
process.exit(report.finish())
