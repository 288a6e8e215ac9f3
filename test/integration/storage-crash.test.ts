/**
 * Crashes the storage layer thousands of times.
 *
 * Each run performs random operations on several logs, such as appends with different sync policies, and
 * moves of the log start offset. Some logs have other replicas: their records are committed later, or
 * truncated, and sometimes the log begins again at another offset. A simulated crash (a power cut or
 * `kill -9`) stops the operations just before a random disk change. Sometimes a second crash interrupts the
 * recovery. After the recovery, the logs must contain every batch that had to survive the crashes.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { type Crash, LogWorld } from '../support/fixtures/log-world.ts'
import { casesByEffort } from '../support/harness/effort.ts'
import { step } from '../support/harness/log-steps.ts'
import { forEachSeed } from '../support/harness/seeds.ts'

const CRASHES = casesByEffort({ quick: 15, ci: 4_000, long: 20_000 })
const CRASHES_PER_SEED = 5

function drawCrash(world: LogWorld): Crash {
  const { random } = world
  const kind = random.below(8)
  if (kind < 3) return 'kill'
  if (kind === 3) return { keep: 'none' }
  return { random, order: kind < 6 ? 'weak' : 'strict' }
}

/**
 * Simulates a crash, and opens the directories again. Sometimes another crash interrupts the recovery.
 * Returns whether any of these crashes was a power cut.
 */
async function recover(world: LogWorld): Promise<boolean> {
  let afterPowerCut = false
  for (;;) {
    const crash = drawCrash(world)
    if (crash !== 'kill') afterPowerCut = true
    world.crash(crash)
    if (world.random.below(4) === 0) world.stopBefore(1 + world.random.below(40))
    if (await world.open()) return afterPowerCut
  }
}

async function runSeed(seed: number): Promise<number> {
  const random = new SeededRandom(seed)
  const world = new LogWorld({
    random,
    roots: random.below(4) === 0 ? ['/a', '/b'] : ['/a'],
    fileSyncKeepsName: random.below(2) === 0,
    hasShared: random.below(2) === 0,
  })
  await world.open()
  let crashes = 0
  while (crashes < CRASHES_PER_SEED) {
    world.stopBefore(1 + random.below(random.below(2) === 0 ? 40 : 250))
    let steps = 5 + random.below(60)
    while (steps-- > 0 && !world.isDead && (await step(world)));
    if (!world.isDead) world.disk.beforeChange = undefined
    if (!world.isDead && random.below(3) === 0) {
      world.stopBefore(1 + random.below(60))
      await world.close()
    }
    const seen = [...world.models.values()].map(model => ({
      model,
      committedEnd: model.restartAt === undefined ? (model.log?.committedEnd ?? 0) : 0,
    }))
    if (!world.isDead && world.failures.length > 0) throw world.failures[0]
    const afterPowerCut = await recover(world)
    world.disk.beforeChange = undefined
    crashes++
    await world.check(afterPowerCut)
    for (const { model, committedEnd } of seen) {
      const isSafe = !afterPowerCut || model.settings.syncEveryRecords === 1
      if (isSafe)
        expect(model.endOffset, `what readers of ${model.name} saw survives`).toBeGreaterThanOrEqual(
          committedEnd,
        )
    }
    for (const model of world.models.values()) await model.checkLookups()
  }
  return crashes
}

test(`${CRASHES} random crashes lose nothing that was promised`, () =>
  forEachSeed(Math.ceil(CRASHES / CRASHES_PER_SEED), runSeed))

test.each([
  339, 1_431, 2_395, 11_164, 25_233_337, 62_503_565, 185_576_618, 228_740_555, 236_595_479, 268_141_969,
])('the crashes of seed %i, which once found a defect, lose nothing', async seed => {
  await runSeed(seed)
})
