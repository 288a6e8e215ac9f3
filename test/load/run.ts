/**
 * Runs the load tests: `node test/load/run.ts [--long] [--only
 * idle,flood,readers,disk,descriptors,memory,starvation,soak]`.
 *
 * The short form takes less than three minutes. The long form produces the figures in
 * docs/reference/load.md. Tests that cannot run on this machine are reported as skipped. The last line
 * of the output is `N passed, N failed`.
 */

import { currentBuild } from '../../scripts/current-build.ts'
import type { Report } from '../support/harness/report.ts'
import { startSuite } from '../support/harness/suite.ts'
import { fewDescriptors } from './few-descriptors.ts'
import { connectionFlood } from './flood.ts'
import { idleConnections } from './idle.ts'
import { memoryLimit } from './memory-limit.ts'
import { neverReaders } from './never-readers.ts'
import { slowDisk } from './slow-disk.ts'
import { soak } from './soak.ts'
import { starvation } from './starvation.ts'

const suite = startSuite({
  long: { type: 'boolean', default: false },
})
const { values, report } = suite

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

currentBuild()
for (const name of suite.select(Object.keys(loads))) {
  console.log(name)
  await suite.run(name, () => loads[name]!(values.long, report))
}
process.exit(suite.finish())
