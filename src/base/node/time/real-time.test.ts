import { mock } from 'node:test'
import timers from 'node:timers'
import { afterEach, describe, expect, test, vi } from 'vitest'
import { findRealTime, realTime } from './real-time.ts'

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  mock.timers.reset()
})

const findNow = () => findRealTime({ ...timers, setTimeout, clearTimeout, performance, Date })

describe.each([
  ['the fake timers of vitest', () => vi.useFakeTimers({ now: 0 })],
  ['the fake timers of node:test', () => mock.timers.enable()],
  [
    'spies',
    () => {
      vi.spyOn(globalThis, 'setTimeout').mockReturnValue(undefined as never)
      vi.spyOn(performance, 'now').mockReturnValue(0)
      vi.spyOn(Date, 'now').mockReturnValue(0)
    },
  ],
])('with %s', (_, fake) => {
  test.each([
    ['before', () => realTime],
    ['after', findNow],
  ])('a source that was found %s them keeps the real time', async (_, find) => {
    const wall = Date.now()
    fake()
    const time = find()
    const mono = time.mono()
    const stopped = vi.fn()
    time.stop(time.start(1, stopped, true))
    await new Promise<void>(resolve => time.start(3, resolve, true))
    await new Promise<void>(resolve => time.soon(resolve))
    expect(stopped).not.toHaveBeenCalled()
    expect(time.mono()).toBeGreaterThan(mono)
    expect(time.wall()).toBeGreaterThanOrEqual(wall)
  })
})

test('a substitute timer keeps the process alive only if it is told to, and until it is stopped', () => {
  vi.useFakeTimers()
  const time = findNow()
  const held = () => process.getActiveResourcesInfo().filter(name => name === 'Timeout').length
  const before = held()
  const started = [false, true].map(keepsAlive => time.start(60_000, () => {}, keepsAlive))
  expect(held()).toBe(before + 1)
  for (const timer of started) time.stop(timer)
  expect(held()).toBe(before)
  expect(vi.getTimerCount()).toBe(0)
})

test("without fakes, the timers are Node's plain ones, which are faster", () => {
  const timer = realTime.start(1, () => {}, false)
  realTime.stop(timer)
  expect(timer).toHaveProperty('hasRef')
})
