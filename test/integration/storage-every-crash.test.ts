/**
 * Runs a script that uses all operations of a log directory. The script runs once for each disk change that
 * it makes. Each time, a simulated crash stops the script just before this change.
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../support/fakes/seeded-random.ts'
import { type Crash, LogWorld } from '../support/fixtures/log-world.ts'
import { CASE_STEP } from '../support/harness/effort.ts'

const STEPS: ((world: LogWorld) => Promise<boolean> | Promise<void>)[] = [
  world => world.create('red', { segmentBytes: 3_000, syncEveryRecords: 1 }, 0),
  world => world.create('blue', { syncEveryRecords: 4 }, 0),
  world => append(world, 'red', 300),
  world => append(world, 'blue', 200, 200, 200),
  world => append(world, 'red', 2_500), // so large that it is written directly to the segment
  world => append(world, 'red', 900, 900), // the log begins a new segment for these batches
  world => checkpoint(world),
  world => append(world, 'red', 100),
  world => append(world, 'blue', 100, 2_200, 100),
  async world => world.clock.pass(600), // the journal's contents are written to the segments
  world => world.settle(),
  world => append(world, 'red', 2_900, 2_900),
  world => world.delete('blue'),
  world => world.create('blue', { syncEveryRecords: 1 }, 0),
  world => append(world, 'blue', 150),
  async world => world.clock.pass(600),
  world => world.settle(),
  async world => world.clock.pass(30_000), // the deleted topic's records are erased, during the next appends
  world => append(world, 'red', 700, 700, 700, 700),
  world => append(world, 'blue', 150),
  world => world.settle(),
  world => world.delete('blue'), // the stop erases these
  world => world.close(),
]

async function append(world: LogWorld, topic: string, ...sizes: number[]): Promise<boolean> {
  const model = world.models.get(topic)!
  const appended: Promise<void>[] = []
  for (const bytes of sizes) if (!world.isDead) appended.push(world.append(model, bytes, 7))
  return world.until(Promise.all(appended))
}

async function checkpoint(world: LogWorld): Promise<boolean> {
  const acked = [...world.models.values()].flatMap(model => model.batches.filter(batch => batch.isAcked))
  const alive = await world.until(world.directories[0]!.checkpoint())
  if (alive) for (const batch of acked) batch.isDurable = true
  return alive
}

/**
 * Runs the script until just before the disk change with this number, and simulates a crash. Then checks the
 * recovered logs.
 *
 * Returns undefined, except if the script makes fewer disk changes. Then the crash comes after the script,
 * and the result is the number of changes.
 */
async function runUpTo(number: number, crash: Crash): Promise<number | undefined> {
  const world = new LogWorld({ random: new SeededRandom(1), roots: ['/a'] })
  let changes = 0
  world.stopBefore(number, change => {
    changes = change.number
  })
  let alive = await world.open()
  for (const step of STEPS) if (alive && !world.isDead) alive = (await step(world)) !== false
  const isWhole = !world.isDead
  world.crash(crash)
  expect(await world.open()).toBe(true)
  await world.check(crash !== 'kill')
  if (crash === 'kill') {
    // After the restart, everything in the directory must be durable, even if the killed process had not
    // synced it. So a power cut after the restart must lose nothing.
    world.crash({ order: 'weak', random: new SeededRandom(number) })
    expect(await world.open()).toBe(true)
    await world.check(true)
  }
  for (const model of world.models.values()) {
    const before = model.endOffset
    await world.append(model, 200)
    expect(model.endOffset).toBeGreaterThan(before)
    await model.checkLookups()
  }
  return isWhole ? changes : undefined
}

test.each<[string, (number: number) => Crash]>([
  ['kill -9, and a power cut after the next start,', () => 'kill'],
  ['a power cut that loses everything not synced', () => ({ keep: 'none' })],
  [
    'a power cut that keeps the beginning of it',
    number => ({ order: 'strict', random: new SeededRandom(number) }),
  ],
  ['a power cut that keeps any part of it', number => ({ order: 'weak', random: new SeededRandom(number) })],
])('every log survives %s before any disk change', { tags: 'system' }, async (_name, crash) => {
  for (let number = 1; ; number += CASE_STEP) {
    const changes = await runUpTo(number, crash(number)).catch(error => {
      throw new Error(`before change ${number}: ${error.message}`, { cause: error })
    })
    if (changes === undefined) continue
    expect(changes).toBeGreaterThan(100)
    return
  }
})
