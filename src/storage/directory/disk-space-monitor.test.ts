import { expect, test } from 'vitest'
import { strictTasks } from '../../../test/support/fakes/strict-tasks.ts'
import { type OneLog, openOneLog, ROOT } from '../../../test/support/fixtures/one-log.ts'
import type { DiskSpace as Space } from '../../base/disk.ts'
import { type LogFields, silentLogger } from '../../base/logger.ts'
import { DiskSpaceMonitor, type DiskSpaceMonitorOptions } from './disk-space-monitor.ts'

const GIB = 2 ** 30

interface Watched {
  one: OneLog
  space: DiskSpaceMonitor
  events: string[]
  calls: string[]
  /** Sets the free space, and makes `space` check it immediately. */
  free(bytes: number): Promise<void>
  /** Sets the free space that the next check finds. */
  answers(bytes: number): void
}

async function watch(more: Partial<DiskSpaceMonitorOptions> = {}, totalBytes = 100 * GIB): Promise<Watched> {
  const one = await openOneLog()
  let answer: Space = { availableBytes: totalBytes, totalBytes }
  const events: string[] = []
  const calls: string[] = []
  const note = (fields: LogFields) => void events.push(fields.event)
  const disk = Object.assign(Object.create(one.disk), { space: async () => answer })
  const space = new DiskSpaceMonitor({
    disk,
    clock: one.clock,
    logger: { ...silentLogger, info: note, warn: note, error: note },
    directories: [one.directory],
    reserveBytes: GIB,
    reserveRatio: 0.05,
    alertRatio: 0.8,
    alertBytes: 100 * GIB,
    ...more,
  })
  space.onFull.subscribe(() => void calls.push('reserve'))
  const answers = (availableBytes: number) => {
    answer = { availableBytes, totalBytes }
  }
  const free = async (availableBytes: number) => {
    answers(availableBytes)
    await space.poll()
  }
  return { one, space, events, calls, free, answers }
}

const settled = () => new Promise(resolve => setImmediate(resolve))

test('producers are refused below the reserve, and accepted again when 10 % more is free', async () => {
  const { space, free } = await watch()
  await free(GIB)
  expect(space.refusalOf(ROOT)).toBeUndefined()
  await free(GIB - 1)
  expect(space.refusalOf(ROOT)).toMatch(/1073741823 bytes free, and its reserve is 1073741824/)
  await free(1.1 * GIB - 1)
  expect(space.refusalOf(ROOT)).toBeDefined()
  await free(1.1 * GIB)
  expect(space.refusalOf(ROOT)).toBeUndefined()
})

test('the reserve of a small disk is a share of its size', async () => {
  const { space, free } = await watch({}, GIB)
  await free(0.05 * GIB)
  expect(space.refusalOf(ROOT)).toBeUndefined()
  await free(0.05 * GIB - 2)
  expect(space.refusalOf(ROOT)).toBeDefined()
})

test('a reserve of 0 never refuses producers', async () => {
  const { space, free } = await watch({ reserveBytes: 0 })
  await free(0)
  expect([space.refusalOf(ROOT), space.throttleMs]).toEqual([undefined, 0])
})

test('producers are slowed down below twice the reserve, the more the less space is left', async () => {
  const { space, free } = await watch()
  const at = async (bytes: number) => {
    await free(bytes)
    return space.throttleMs
  }
  expect(await at(2 * GIB)).toBe(0)
  expect(await at(1.75 * GIB)).toBe(250)
  expect(await at(1.5 * GIB)).toBe(500)
  expect(await at(GIB)).toBe(1_000)
  expect(await at(0)).toBe(1_000)
  expect(await at(3 * GIB)).toBe(0)
})

test('the alert is logged once at 80 %, and again only after it has ended', async () => {
  const { events, free, space } = await watch()
  const alerting = () => [...space.directories].map(one => one.isAlerting)
  await free(20.5 * GIB)
  expect(alerting()).toEqual([false])
  await free(20 * GIB)
  await free(19 * GIB)
  await free(21 * GIB)
  expect(alerting()).toEqual([true])
  await free(23 * GIB)
  expect(alerting()).toEqual([false])
  await free(19 * GIB)
  expect(events).toEqual(['disk-nearly-full', 'disk-nearly-full'])
})

test('a large disk that is 80 % full raises the alert only when few bytes are free too', async () => {
  const { events, free } = await watch({ alertBytes: 10 * GIB }, 265 * GIB)
  await free(53 * GIB)
  await free(10 * GIB)
  expect(events).toEqual([])
  await free(9.9 * GIB)
  await free(10.5 * GIB)
  await free(9.9 * GIB)
  expect(events).toEqual(['disk-nearly-full'])
})

test('the alert comes before a large reserve slows producers down', async () => {
  const { events, free } = await watch({ alertBytes: 10 * GIB, reserveBytes: 20 * GIB }, 1000 * GIB)
  await free(39 * GIB)
  expect(events).toEqual(['disk-nearly-full'])
})

test('onFull is notified once when free space falls below the reserve', async () => {
  const { calls, free } = await watch()
  await free(GIB / 2)
  await free(GIB / 3)
  expect(calls).toEqual(['reserve'])
  await free(10 * GIB)
  await free(GIB / 2)
  expect(calls).toEqual(['reserve', 'reserve'])
})

test('the broker’s own records may use all but an eighth of the reserve, and essential ones all of it', async () => {
  const { one, free } = await watch()
  const { environment } = one.directory
  await free(GIB / 8)
  expect(environment.full).toBeUndefined()
  await free(GIB / 8 - 1)
  expect(environment.full).toMatch(/bytes free/)
  const append = () => one.log.append(Buffer.alloc(0), 0)
  expect(append).toThrow(/bytes free/)
  one.log.spareBytes = Infinity
  expect(append).not.toThrow(/bytes free/)
  await free(10 * GIB)
  expect(environment.full).toBeUndefined()
})

test('records can be deleted on a full disk', async () => {
  const { one, free } = await watch()
  await free(0)
  expect(await one.log.moveStart(0)).toBe(0)
})

test('free space is checked every second, so writes resume soon', async () => {
  const { one, space, free, answers } = await watch()
  await free(0)
  await space.start(strictTasks(one.clock))
  await one.clock.advance(1_000)
  expect(space.refusalOf(ROOT)).toBeDefined()
  answers(10 * GIB)
  await one.clock.advance(1_000)
  expect(space.refusalOf(ROOT)).toBeUndefined()
  space.close()
  await one.clock.advance(10_000)
})

test('onFull is repeated every five seconds until free space is above the reserve', async () => {
  const { one, space, calls, free } = await watch()
  await free(0)
  await space.start(strictTasks(one.clock))
  expect(calls).toEqual(['reserve'])
  for (let second = 0; second < 11; second++) await one.clock.advance(1_000)
  expect(calls).toHaveLength(3)
  await free(10 * GIB)
  await one.clock.advance(20_000)
  expect(calls).toHaveLength(3)
  space.close()
})

test('near the reserve, free space is also checked when producers write', async () => {
  const { space, free, answers } = await watch()
  await free(2 * GIB)
  answers(GIB - 1)
  space.wrote(ROOT, GIB / 32)
  await settled()
  expect(space.refusalOf(ROOT)).toBeUndefined()
  space.wrote(ROOT, GIB / 32)
  await settled()
  expect(space.refusalOf(ROOT)).toBeDefined()
})

test('writes trigger checks even if there was much free space, since other programs may fill the disk', async () => {
  const { space, free, answers } = await watch()
  await free(60 * GIB)
  answers(0)
  space.wrote(ROOT, GIB / 32)
  await settled()
  expect(space.refusalOf(ROOT)).toBeUndefined()
  space.wrote(ROOT, GIB / 32)
  await settled()
  expect(space.refusalOf(ROOT)).toBeDefined()
})

test('a disk with unknown free space never refuses producers, and is reported once', async () => {
  const one = await openOneLog()
  const events: string[] = []
  const unknown = () => Promise.reject(new Error('ENOSYS'))
  const disk = Object.assign(Object.create(one.disk), { space: unknown })
  const space = new DiskSpaceMonitor({
    disk,
    clock: one.clock,
    logger: { ...silentLogger, warn: fields => void events.push(fields.event) },
    directories: [one.directory],
    reserveBytes: GIB,
    reserveRatio: 0.05,
    alertRatio: 0.8,
    alertBytes: 100 * GIB,
  })
  await space.poll()
  await space.poll()
  expect(events).toEqual(['disk-space-unknown'])
  expect([space.refusalOf(ROOT), space.throttleMs]).toEqual([undefined, 0])
  disk.space = async () => ({ availableBytes: 100 * GIB, totalBytes: 100 * GIB })
  await space.poll()
  disk.space = unknown
  await space.poll()
  expect(events).toHaveLength(2)
})
