import { expect, test, vi } from 'vitest'
import { strictTasks } from '../../../test/support/fakes/strict-tasks.ts'
import {
  append,
  FOLDER,
  type OneLog,
  openHourly,
  openOneLog,
  rollWith,
  segmentFiles,
} from '../../../test/support/fixtures/one-log.ts'
import { silentLogger } from '../../base/logger.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import { RetentionEnforcer } from './retention-enforcer.ts'

const HOUR = 3_600_000

function keeperOf({ directory, clock }: OneLog, time = new RetentionClock(clock)): RetentionEnforcer {
  return new RetentionEnforcer({
    directories: [directory],
    clock,
    time,
    logger: silentLogger,
    intervalMs: 300_000,
  })
}

test('removes the active segment when all of it has expired, and starts a new one', async () => {
  const one = await openHourly({ retentionMs: HOUR, fileDeleteDelayMs: 0 })
  one.clock.freeze(2 * HOUR)
  await keeperOf(one).run()
  expect((await segmentFiles(one.disk)).filter(name => name.endsWith('.log'))).toEqual(['4.log'])
  await append(one, [{ key: 'k', value: 'new' }])
  expect([one.log.startOffset, one.log.endOffset]).toEqual([4, 5])
})

test('a log that retention has emptied is still empty after a restart, and has the same offset', async () => {
  const one = await openHourly({ retentionMs: HOUR, fileDeleteDelayMs: 0 })
  one.clock.freeze(2 * HOUR)
  await keeperOf(one).run()
  const again = await openOneLog({}, { disk: one.disk.crash(), clock: one.clock })
  expect(again.log.damage).toBeUndefined()
  expect([again.log.startOffset, again.log.endOffset]).toEqual([4, 4])
  await append(again, [{ key: 'k', value: 'new' }])
  expect(again.log.endOffset).toBe(5)
})

test('a segment without timestamps is as old as the time since it was first seen', async () => {
  const one = await openOneLog({ retentionMs: HOUR, fileDeleteDelayMs: 0 })
  await append(one, [{ key: 'k', value: 'v', timestamp: -1 }])
  await rollWith(one)
  const keeper = keeperOf(one)
  await keeper.run()
  expect(one.log.startOffset).toBe(0)
  one.clock.freeze(HOUR + 1)
  await keeper.run()
  expect(one.log.startOffset).toBe(2)
})

test('a segment without timestamps expires although the clock was ahead when it was first seen', async () => {
  const one = await openOneLog({ retentionMs: HOUR, fileDeleteDelayMs: 0 })
  await append(one, [{ key: 'k', value: 'v', timestamp: -1 }])
  await rollWith(one)
  const keeper = keeperOf(one)
  for (const ms of [1_000 * HOUR, -1_000 * HOUR]) {
    one.clock.leap(ms)
    await keeper.run()
  }
  one.clock.freeze(HOUR + 1)
  await keeper.run()
  expect(one.log.startOffset).toBe(2)
})

test('removes files after file.delete.delay.ms, or at once when the disk is nearly full', async () => {
  const one = await openHourly({ retentionMs: HOUR, fileDeleteDelayMs: 60_000 })
  const keeper = keeperOf(one)
  const deleted = async () => (await one.disk.list(FOLDER)).filter(name => name.endsWith('.deleted')).length
  await keeper.run()
  expect(await deleted()).toBeGreaterThan(0)
  await one.clock.advance(59_000)
  expect(await deleted()).toBeGreaterThan(0)
  await one.clock.advance(1_000)
  await one.clock.settle()
  expect(await deleted()).toBe(0)
  one.clock.freeze(HOUR)
  await keeper.run({ urgent: true })
  expect(one.log.startOffset).toBe(4)
  expect(await deleted()).toBe(0)
})

test('removes one file at a time, so that the disk has threads left for appends', async () => {
  const one = await openHourly({ retentionMs: HOUR, fileDeleteDelayMs: 60_000 })
  const keeper = keeperOf(one)
  await keeper.run()
  await one.log.moveStart(one.log.startOffset + 1)
  await keeper.run()
  const slowDisk = Promise.withResolvers<void>()
  const remove = vi.spyOn(one.disk, 'remove').mockReturnValue(slowDisk.promise)
  await one.clock.advance(60_000)
  expect(remove).toHaveBeenCalledOnce()
  slowDisk.resolve()
  await one.clock.settle()
  expect(remove).toHaveBeenCalledTimes(
    (await one.disk.list(FOLDER)).filter(name => name.endsWith('.deleted')).length,
  )
})

test('runs at its interval, and stops when it is closed', async () => {
  const one = await openHourly({ retentionMs: HOUR })
  const keeper = keeperOf(one)
  keeper.start(strictTasks(one.clock), 30_000)
  await one.clock.advance(29_999)
  expect(one.log.startOffset).toBe(0)
  await one.clock.advance(1)
  await keeper.run()
  expect(one.log.startOffset).toBe(3)
  await keeper.close()
  const timers = one.clock.timers
  await one.clock.advance(600_000)
  expect(one.clock.timers).toBeLessThanOrEqual(timers)
})

test('removes producers that were silent for producer.id.expiration.ms', async () => {
  const one = await openOneLog({ retentionMs: Number.POSITIVE_INFINITY })
  await append(one, [{ key: 'a', value: '1' }], { producerId: 5, producerEpoch: 0, baseSequence: 0 })
  one.clock.freeze(24 * HOUR - 1)
  await keeperOf(one).run()
  expect(one.log.producers.producerCount).toBe(1)
  one.clock.freeze(1)
  await keeperOf(one).run()
  expect(one.log.producers.producerCount).toBe(0)
})

test('deletes neither records nor producers if the clock is a year ahead at the start', async () => {
  const settings = { retentionMs: HOUR, fileDeleteDelayMs: 0 }
  const before = await openOneLog(settings)
  await append(before, [{ key: 'a', value: '1' }], { producerId: 5, producerEpoch: 0, baseSequence: 0 })
  await before.close()
  const { clock } = before
  clock.leap(365 * 24 * HOUR)
  const time = new RetentionClock(clock)
  const one = await openOneLog(settings, { disk: before.disk.crash(), clock, time })
  const keeper = keeperOf(one, time)
  const run = async () => {
    await keeper.run()
    return [one.log.startOffset, one.log.producers.producerCount]
  }
  expect(await run()).toEqual([0, 1])
  clock.freeze(300_000)
  expect(await run()).toEqual([0, 1])
  clock.freeze(300_000)
  // Two later readings have now confirmed the time of the wall clock, so the broker must assume that it was
  // off for a year.
  expect(await run()).toEqual([1, 0])
})

test('a follower removes an idle active segment that is below the start of its leader', async () => {
  const one = await openHourly({ fileDeleteDelayMs: 0 })
  one.log.isFollowing = true
  await one.log.moveStart(4)
  await keeperOf(one).run()
  expect((await segmentFiles(one.disk)).filter(name => name.endsWith('.log'))).toEqual(['4.log'])
})

test('a follower closes an active segment with deleted records, so that it goes with the next move', async () => {
  const one = await openHourly({ fileDeleteDelayMs: 0 })
  const keeper = keeperOf(one)
  one.log.isFollowing = true
  for (const start of [4, 5]) {
    await append(one, [{ key: 'k', value: 'new' }])
    await one.log.moveStart(start)
    await keeper.run()
  }
  expect(one.log.segments.map(({ baseOffset }) => baseOffset)).toEqual([5])
})

test('removes an expired active segment whose records were deleted before', async () => {
  const one = await openHourly({ retentionMs: HOUR, fileDeleteDelayMs: 0 })
  await one.log.moveStart(4)
  one.clock.freeze(2 * HOUR)
  await keeperOf(one).run()
  expect((await segmentFiles(one.disk)).filter(name => name.endsWith('.log'))).toEqual(['4.log'])
})

test('a round for one log waits until that log has been copied', async () => {
  const one = await openHourly({ retentionMs: HOUR, fileDeleteDelayMs: 0 })
  one.clock.freeze(2 * HOUR)
  one.log.pin()
  const round = keeperOf(one).runOn(one.log)
  await one.clock.settle()
  expect(one.log.startOffset).toBe(0)
  one.log.unpin()
  await round
  expect(one.log.startOffset).toBe(4)
})
