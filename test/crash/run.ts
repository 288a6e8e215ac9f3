/**
 * Runs the crash loops:
 *
 *     node test/crash/run.ts [--long] [--only NAME,NAME] [--slice N] [--rounds N] [--broker kafka] [--seed N]
 *
 * A crash loop makes a broker or a storage engine fail repeatedly, and checks its data each time. The short
 * form takes a few minutes. Loops that cannot run on this machine are reported as skipped. The last line of
 * the output is `N passed, N failed`.
 */

import { currentBuild } from '../../scripts/current-build.ts'
import type { BrokerKind } from '../support/harness/broker.ts'
import { drawFrom } from '../support/harness/draw.ts'
import { printLeftOut } from '../support/harness/rotation.ts'
import { SmallDisk, type SmallDiskKind } from '../support/harness/small-disk.ts'
import { startSuite } from '../support/harness/suite.ts'
import { Volume } from '../support/harness/volume.ts'
import { engineFullDisk } from './engine-full.ts'
import { engineControl, engineKillLoop, enginePowerLoop } from './engine-loops.ts'
import { engineStates } from './engine-states.ts'
import { fullStorage, injectedFailures } from './failed-sync.ts'
import { failingDirectories } from './failing-directory.ts'
import { fullDisk } from './full-disk.ts'
import { killLoop } from './kill-loop.ts'
import { noSpace } from './no-space.ts'
import { negativeControl, powerCutLoop } from './power-cut-loop.ts'
import { injectedReadErrors, lostEnd } from './read-errors.ts'
import { shortIo } from './short-io.ts'
import { slowDisk } from './slow-disk.ts'

const suite = startSuite({
  long: { type: 'boolean', default: false },
  rounds: { type: 'string' },
  broker: { type: 'string', default: 'loggerhead' },
})
const { values, seed, report } = suite

const broker = values.broker as BrokerKind
const draw = drawFrom(seed)
currentBuild()
const rounds = (short: number, long: number) => Number(values.rounds ?? (values.long ? long : short))

const shortStuck = { stuckMs: 3_000, slowRounds: 1 }
const longStuck = { stuckMs: 20_000, slowRounds: 10 }

console.log(`crash loops against ${broker}, seed ${seed}`)

interface Loop {
  needs: readonly SmallDiskKind[]
  play: () => Promise<void>
}

/**
 * The crash loops by name. `needs` lists the file systems that a loop mounts. Mounting a tmpfs requires root.
 * Mounting ext4 also requires loop devices.
 */
const loops: Record<string, Loop> = {
  kill: { needs: [], play: () => killLoop(broker, rounds(20, 200), draw, report) },
  power: { needs: ['ext4'], play: () => powerCutLoop(broker, rounds(10, 200), draw, report) },
  control: { needs: ['ext4'], play: () => negativeControl(broker, rounds(2, 10), draw, report) },
  storage: { needs: ['ext4'], play: () => fullStorage(broker, report) },
  inject: { needs: [], play: () => injectedFailures(broker, obstacles.ext4 === undefined, report) },
  full: { needs: ['tmpfs'], play: () => fullDisk('tmpfs', report) },
  'full-ext4': { needs: ['ext4'], play: () => fullDisk('ext4', report) },
  'no-space': { needs: ['ext4'], play: () => noSpace('ext4', rounds(3, 60), draw, report) },
  'no-space-tmpfs': { needs: ['tmpfs'], play: () => noSpace('tmpfs', rounds(3, 60), draw, report) },
  'read-error': { needs: [], play: () => injectedReadErrors(report) },
  'lost-end': { needs: ['ext4'], play: () => lostEnd(report) },
  slow: { needs: [], play: () => slowDisk(values.long ? longStuck : shortStuck, draw, report) },
  directories: { needs: ['ext4'], play: () => failingDirectories(report) },
  'engine-kill': { needs: [], play: () => engineKillLoop(rounds(5, 500), draw, report) },
  'engine-power': { needs: ['ext4'], play: () => enginePowerLoop(rounds(5, 500), draw, report) },
  'engine-control': { needs: ['ext4'], play: () => engineControl(rounds(1, 20), draw, report) },
  'engine-states': { needs: [], play: () => engineStates(rounds(1, 25), draw, report) },
  'engine-full': { needs: ['tmpfs'], play: () => engineFullDisk(rounds(5, 100), draw, report) },
  'short-io': { needs: [], play: () => shortIo(rounds(1, 20), report) },
}
/**
 * Crash tests that run only in the long form, unless `--only` names them. The short form or `npm test` has a
 * similar test.
 */
const longOnly = new Set(['full-ext4', 'no-space-tmpfs', 'engine-states'])
/** Crash tests that are in every slice of the rotation. */
const alwaysRun = new Set(['kill', 'power', 'control'])
/** Crash tests that can also run with Apache Kafka. */
const forKafka = new Set(['kill', 'power', 'control', 'storage', 'inject'])

const isDefault = (name: string) =>
  (values.long || !longOnly.has(name)) && (broker === 'loggerhead' || forKafka.has(name))
const offered = Object.keys(loops).filter(name => values.only || isDefault(name))
const chosen = suite.select(offered, name => alwaysRun.has(name))
if (!values.only && !values.long) printLeftOut('loops that need --long', [...longOnly])

const obstacles = { tmpfs: await SmallDisk.obstacle('tmpfs'), ext4: await Volume.obstacle() }
const missing = { tmpfs: 'tmpfs cannot be mounted here', ext4: 'ext4 cannot be mounted from an image here' }
for (const [name, { needs, play }] of Object.entries(loops)) {
  if (!chosen.includes(name)) continue
  const lacking = needs.find(kind => obstacles[kind] !== undefined)
  if (lacking) {
    report.skip(name, `${missing[lacking]} (${obstacles[lacking]})`)
    continue
  }
  await suite.run(name, play)
}
process.exit(suite.finish())
