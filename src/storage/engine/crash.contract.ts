/**
 * Tests that an engine with files keeps its promises after a crash. After the crash, the engine must have
 * every batch up to a certain one completely, and nothing of any later batch. No durable batch may be
 * missing.
 *
 * Also runs the tests of `fault.contract.ts`, in which the disk fails or is full.
 */
import { describe, expect, test } from 'vitest'
import { EngineHistory, type Moment, type OpenEngine } from '../../../test/support/checkers/engine-history.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { CASE_STEP, casesByEffort } from '../../../test/support/harness/effort.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { MemoryDisk, type PowerCut } from '../../base/memory/memory-disk.ts'
import { named, testFaults } from './fault.contract.ts'

const STATES = casesByEffort({ quick: 200, ci: 5_000, long: 10_000 })
/** Number of crashes in a row before the test starts again with an empty disk. */
const CRASHES_IN_A_ROW = 4

/**
 * Defines the tests for an engine. `open` opens the engine in the folder `/engine`, with limits so low that a
 * few hundred batches cause every kind of background work.
 */
export function describeDurableEngine(name: string, open: OpenEngine, statesMax = Infinity): void {
  const states = Math.min(STATES, statesMax)
  describe(`durable engine: ${name}`, () => {
    test('still has all batches when it is closed and opened again', async () => {
      const disk = emptyDisk()
      const history = new EngineHistory(open)
      await history.run(disk, new SeededRandom(1), 120)
      expect(await history.check(history.moment(disk))).toBe(120)
    })

    test('has whole batches, and all durable ones, after a power failure before any change of the disk', async () => {
      const none = await crashBeforeEveryChange(open, () => ({}))
      const some = await crashBeforeEveryChange(open, number => ({
        random: new SeededRandom(number),
        order: 'weak',
      }))
      expect(none + some).toBeGreaterThan(200)
    })

    test('has whole batches, and all durable ones, when the process is killed before any change of the disk', async () => {
      await crashBeforeEveryChange(open, () => ({ keep: 'all' }))
    })

    test('keeps what a start has read after kill -9, whenever the power fails afterwards', async () => {
      for (let syncs = 1; await killAndCutPower(open, syncs); syncs += CASE_STEP);
    })

    test(`has whole batches, and all durable ones, after ${states} random crashes`, async () => {
      for (let done = 0, run = seed; done < states; run++)
        done += await named(`LOGGERHEAD_SEED=${run}`, () => crashAgainAndAgain(open, run))
    })

    testFaults(open)
  })
}

function emptyDisk(): MemoryDisk {
  return new MemoryDisk({ folders: ['/engine'] })
}

/**
 * Runs an engine, simulates a crash before each change of the disk, and checks the state that each crash
 * leaves. Returns the number of crashes.
 */
async function crashBeforeEveryChange(open: OpenEngine, cut: (number: number) => PowerCut): Promise<number> {
  const disk = emptyDisk()
  const history = new EngineHistory(open)
  const moments: Moment[] = []
  disk.beforeChange = ({ number }) => moments.push(history.moment(disk.afterCrash(cut(number))))
  await history.run(disk, new SeededRandom(3), 60)
  for (let i = 0; i < moments.length; i += CASE_STEP) {
    const moment = moments[i]!
    await named(`before change ${i + 1}`, async () => {
      const last = await history.check(moment)
      // All batches that the engine has after the first crash are durable from then on. So a second crash
      // must not lose any of them.
      await history.check({ ...moment, disk: moment.disk.crash(), durable: last })
    })
  }
  return moments.length
}

/**
 * Kills the process just before a sync, so that the next start reads what is only in the page cache. Then
 * simulates a power cut before each change of that start. Returns false if the run has fewer syncs.
 */
async function killAndCutPower(open: OpenEngine, syncs: number): Promise<boolean> {
  const [first, history] = [emptyDisk(), new EngineHistory(open)]
  const killed = await new Promise<Moment | undefined>((resolve, reject) => {
    let left = syncs
    first.beforeChange = ({ kind }) => {
      if (kind.startsWith('sync') && --left === 0) resolve(history.moment(first.kill()))
    }
    history.run(first, new SeededRandom(3), 60).then(() => resolve(undefined), reject)
  })
  if (!killed) return false
  const again = new EngineHistory(open)
  const disk = again.resume(killed)
  const moments: Moment[] = []
  const cuts: PowerCut[] = [{}, { random: new SeededRandom(syncs), order: 'weak' }]
  disk.beforeChange = () => moments.push(...cuts.map(cut => again.moment(disk.afterCrash(cut))))
  await again.run(disk, new SeededRandom(syncs), 0)
  for (const [i, moment] of moments.entries())
    await named(`killed before sync ${syncs}, power cut ${i}`, () => again.check(moment))
  return true
}

/**
 * Runs an engine several times. Each run continues with the disk that a crash of the previous run has left.
 * Returns the number of crashes after which the engine was checked.
 */
async function crashAgainAndAgain(open: OpenEngine, run: number): Promise<number> {
  const random = new SeededRandom(run)
  const history = new EngineHistory(open)
  let disk = emptyDisk()
  let states = 0
  for (let crash = 0; crash < CRASHES_IN_A_ROW; crash++) {
    const moments = await momentsOf(disk, history, random)
    const last = moments[random.below(moments.length)]!
    const next = { ...last, disk: last.disk.afterCrash() }
    for (const moment of moments) await history.check(moment)
    states += moments.length
    disk = history.resume(next)
  }
  return states
}

/**
 * Runs an engine, and returns the states in which crashes at random moments would leave the disk. The crashes
 * are more frequent at the beginning, while the engine repairs its files.
 */
async function momentsOf(disk: MemoryDisk, history: EngineHistory, random: SeededRandom): Promise<Moment[]> {
  const moments: Moment[] = []
  const chance = random.fork('chance')
  const cut = { random: random.fork('cut'), order: 'weak' } as const
  disk.beforeChange = ({ number }) => {
    const isTried = number === 1 || chance.below(number < 20 ? 4 : 12) === 0
    if (isTried) moments.push(history.moment(disk.afterCrash(cut)))
  }
  await history.run(disk, random, 20 + random.below(60))
  return moments
}
