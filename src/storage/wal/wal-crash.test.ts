/**
 * Tests that power cuts do no harm to a write-ahead log. The first test repeats one script, which appends,
 * syncs and makes checkpoints. Each time, it cuts the power before a different change to the disk. The second
 * test runs random scripts with power cuts at random moments.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { CASE_STEP, casesByEffort } from '../../../test/support/harness/effort.ts'
import { forEachSeed } from '../../../test/support/harness/seeds.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { openWal, type Wal } from './wal.ts'

const FOLDER = '/data/wal'
const SEGMENT_BYTES = 2_048

/** All appended entries, and the number of entries that a crash must not lose. */
class Model {
  readonly entries: string[] = []
  acknowledged = 0
  durable = 0
  /**
   * Sequence number of the newest checkpoint that was begun, and of the newest one that was completed. After
   * a crash, the log must have one of these two checkpoints.
   */
  checkpointBegun = 0
  checkpointed = 0
}

interface Reopened {
  wal: Wal
  start: number
  entries: string[]
}

async function open(disk: MemoryDisk): Promise<Reopened> {
  const entries: string[] = []
  const { wal, checkpoint } = await openWal(
    { disk, clock: new ManualClock(), folder: FOLDER, segmentBytes: SEGMENT_BYTES },
    (_sequence, bytes) => entries.push(bytes.toString()),
  )
  return { wal, start: checkpoint?.sequence ?? 0, entries }
}

/**
 * Opens the log and checks it. Then appends, syncs and makes checkpoints in random order, until the power is
 * cut or all steps are done.
 */
async function play(
  disk: MemoryDisk,
  model: Model,
  random: SeededRandom,
  steps: number,
  isDead: () => boolean,
) {
  const { wal, start, entries } = await open(disk)
  check(model, start, entries)
  const append = async (durable: boolean) => {
    const text = `${model.entries.length}:`.padEnd(random.below(400), 'x')
    model.entries.push(text)
    const sequence = await wal.append([Buffer.from(text)], { durable })
    expect(model.entries[sequence]).toBe(text)
    model.acknowledged = Math.max(model.acknowledged, sequence + 1)
    if (durable) model.durable = Math.max(model.durable, sequence + 1)
  }
  for (let step = 0; step < steps && !isDead(); step++) {
    const kind = random.below(12)
    if (kind === 0) {
      await wal.sync()
      model.durable = model.acknowledged
    } else if (kind === 1) {
      const sequence = Math.max(model.checkpointed, model.acknowledged - random.below(20))
      model.checkpointBegun = sequence
      await wal.checkpoint(sequence, Buffer.from(String(sequence)))
      model.checkpointed = sequence
      model.durable = Math.max(model.durable, sequence)
    } else {
      await Promise.all(Array.from({ length: 1 + random.below(3) }, () => append(random.below(3) === 0)))
    }
  }
  await wal.close()
  model.durable = model.acknowledged
}

/**
 * Checks that the log has all entries after its checkpoint, in order, and that no durable entry is missing.
 */
function check(model: Model, start: number, entries: readonly string[]): void {
  const end = start + entries.length
  expect(start).toBeGreaterThanOrEqual(model.checkpointed)
  expect(start).toBeLessThanOrEqual(model.checkpointBegun)
  expect(end).toBeGreaterThanOrEqual(model.durable)
  expect(end).toBeLessThanOrEqual(model.entries.length)
  expect(entries).toEqual(model.entries.slice(start, end))
  // The next run on this disk continues with the entries that were found, so the model keeps only these.
  model.entries.length = end
  model.acknowledged = end
  model.durable = end
  model.checkpointed = start
  model.checkpointBegun = start
}

/**
 * Runs a script, and cuts the power before the change to the disk that has the number `cutBefore`. Returns
 * undefined if the power was cut. If the script ends before that change, returns the number of changes that
 * the script has made.
 */
async function live(
  disk: MemoryDisk,
  model: Model,
  { cutBefore, seed, steps }: { cutBefore: number; seed: number; steps: number },
): Promise<number | undefined> {
  let die!: () => void
  const death = new Promise<undefined>(resolve => {
    die = () => resolve(undefined)
  })
  let isDead = false
  disk.beforeChange = change => {
    if (change.number < cutBefore) return
    isDead = true
    disk.powerOff()
    die()
  }
  const life = play(disk, model, new SeededRandom(seed), steps, () => isDead).catch(error => {
    if (!isDead) throw error
  })
  // Returns immediately after the power cut, without waiting for the end of the script.
  await Promise.race([life, death])
  if (isDead) return undefined
  disk.powerOff()
  return disk.changes
}

async function reopen(disk: MemoryDisk, model: Model): Promise<void> {
  const { start, entries } = await open(disk)
  check(model, start, entries)
  // When a log is opened, all entries that it finds become durable. So a second crash must not lose any of
  // them.
  const again = await open(disk.crash())
  check(model, again.start, again.entries)
}

test('a power cut before any change to the disk loses no durable entry, and leaves no wrong one', async () => {
  let number = 0
  for (let changes: number | undefined; changes === undefined;) {
    number += CASE_STEP
    for (const isWeak of [false, true]) {
      const disk = new MemoryDisk({ folders: ['/data'] })
      const model = new Model()
      changes = await live(disk, model, { cutBefore: number, seed: 7, steps: 40 })
      await reopen(disk.crash(isWeak ? { random: new SeededRandom(number), order: 'weak' } : {}), model)
    }
  }
  expect(number).toBeGreaterThan(100)
})

test('repeated power cuts and torn writes lose no durable entry', () =>
  forEachSeed(casesByEffort({ quick: 30, ci: 300, long: 5_000 }), async seed => {
    const random = new SeededRandom(seed)
    let disk = new MemoryDisk({ folders: ['/data'] })
    const model = new Model()
    for (let life = 0; life < 4; life++) {
      await live(disk, model, { cutBefore: 1 + random.below(120), seed: random.u32(), steps: 40 })
      disk = random.below(5) === 0 ? disk.crash({ keep: 'all' }) : disk.crash({ random, order: 'weak' })
    }
    await reopen(disk, model)
  }))
