/**
 * Performs random operations on logs, as a broker would. Some operations are still in progress when the next
 * one begins.
 */
import { pick } from '../../../src/base/random.ts'
import type { LogSettings } from '../../../src/storage/log/log-settings.ts'
import type { LogModel } from '../checkers/log-model.ts'
import type { LogWorld } from '../fixtures/log-world.ts'

const TOPICS = ['red', 'green', 'blue']
const PRODUCERS = [7, 8]

const SYNC_POLICIES: Partial<LogSettings>[] = [
  { syncEveryRecords: 1 },
  { syncEveryRecords: 1 },
  { syncEveryRecords: 5 },
  { syncEveryRecords: 5, syncEveryMs: 400 },
  { syncEveryRecords: Number.POSITIVE_INFINITY },
  { syncEveryRecords: Number.POSITIVE_INFINITY, syncEveryMs: 700 },
]

function settingsOf(world: LogWorld): Partial<LogSettings> {
  const segmentBytes = pick(world.random, [1_500, 4_000, 20_000, 2 ** 30])
  return {
    ...pick(world.random, SYNC_POLICIES),
    segmentBytes,
    indexIntervalBytes: pick(world.random, [1, 300, 4_096]),
  }
}

/** Performs one random operation. Resolves with true, or with false if the simulated machine has stopped. */
export async function step(world: LogWorld): Promise<boolean> {
  const { random } = world
  const live = usable(world)
  const model = live.length > 0 ? pick(world.random, live) : undefined
  const dice = random.below(20)
  if (!model || dice === 0) return createOne(world)
  if (dice < 12) return appendSome(world, model)
  if (dice < 14) return readOne(world, model)
  if (dice === 14) return checkpoint(world)
  if (dice === 15) return pass(world, random.below(900))
  if (dice === 16) return pass(world, 0)
  if (dice === 17 && random.below(3) === 0) return deleteOne(world, model)
  if (dice === 17) return moveStart(world, model)
  if (dice === 18) void checkpoint(world).catch(() => {})
  if (dice === 19 && random.below(3) === 0) {
    const truncated = world.truncate(model)
    if (random.below(2) === 0) return truncated
    truncated.catch(() => {})
  }
  if (dice === 19 && random.below(4) === 0) {
    const restarted = world.restart(model)
    if (random.below(2) === 0) return restarted
    restarted.catch(() => {})
  }
  if (dice === 19) world.commit(model)
  return !world.isDead
}

/** Returns the partitions that accept appends. */
function usable(world: LogWorld): LogModel[] {
  return [...world.models.values()].filter(model => model.log !== undefined && !model.isTruncating)
}

async function appendSome(world: LogWorld, model: LogModel): Promise<boolean> {
  const { random } = world
  const appended: Promise<void>[] = []
  for (let left = random.below(5); left >= 0; left--) {
    const bytes = random.below(4) === 0 ? 2_000 + random.below(3_000) : 60 + random.below(900)
    const producerId = random.below(2) === 0 ? pick(world.random, PRODUCERS) : -1
    appended.push(world.append(model, bytes, producerId))
    if (random.below(3) === 0) model = pick(world.random, usable(world))
  }
  const done = Promise.all(
    appended.map(one => one.catch(error => (world.isDead ? undefined : Promise.reject(error)))),
  )
  if (random.below(3) === 0) {
    done.catch(() => {})
    return !world.isDead
  }
  return world.until(done)
}

async function createOne(world: LogWorld): Promise<boolean> {
  const missing = TOPICS.filter(topic => !world.models.has(topic))
  return missing.length === 0 || world.create(pick(world.random, missing), settingsOf(world))
}

async function deleteOne(world: LogWorld, model: LogModel): Promise<boolean> {
  const deleted = world.delete(model.topic)
  if (world.random.below(2) === 0) return deleted
  // Creates the topic again without waiting for the deletion. The old folder may still have its original
  // name.
  const created = world.create(model.topic, settingsOf(world), model.directory)
  return (await deleted) && (await created)
}

async function moveStart(world: LogWorld, model: LogModel): Promise<boolean> {
  const { random } = world
  const { startOffset, endOffset } = model.log!
  const moved = world.moveStart(model, startOffset + random.below(endOffset - startOffset + 2))
  if (random.below(2) === 0) return world.until(moved)
  moved.catch(() => {})
  return !world.isDead
}

async function readOne(world: LogWorld, model: LogModel): Promise<boolean> {
  const log = model.log!
  const limit = log.durableEnd
  const batch = model.batches.length > 0 ? pick(world.random, model.batches) : undefined
  if (!batch || batch.endOffset > limit || batch.baseOffset < log.startOffset) return true
  const offset = batch.baseOffset + world.random.below(batch.endOffset - batch.baseOffset)
  const bytesMax = 1 + world.random.below(6_000)
  const expected = model.batches.indexOf(batch)
  return world.until(
    Promise.resolve(log.read(offset, bytesMax, limit, true)).then(({ parts, refs }) => {
      const bytes = Buffer.concat(parts)
      for (const ref of refs) ref.release()
      let at = 0
      for (const next of model.batches.slice(expected)) {
        if (at >= bytes.length) break
        if (!bytes.subarray(at, at + next.bytes.length).equals(next.bytes))
          throw new Error(`wrong bytes at ${next.baseOffset}`)
        at += next.bytes.length
      }
      if (at === 0) throw new Error('nothing was read')
      if (at > Math.max(bytesMax, batch.bytes.length))
        throw new Error(`${at} bytes are more than ${bytesMax}`)
    }),
  )
}

async function checkpoint(world: LogWorld): Promise<boolean> {
  const covered = [...world.models.values()].map(model => model.batches.filter(batch => batch.isAcked))
  const alive = await world.until(Promise.all(world.directories.map(directory => directory.checkpoint())))
  if (alive) for (const batch of covered.flat()) if (!batch.isReplaced) batch.isDurable = true
  return alive
}

/**
 * Advances the time, which starts the work that is due, such as syncs because of `flush.ms`. In half of the
 * cases, also waits until this work has ended.
 */
async function pass(world: LogWorld, ms: number): Promise<boolean> {
  world.clock.pass(ms)
  if (world.random.below(2) === 0) return !world.isDead
  await world.settle()
  return !world.isDead
}
