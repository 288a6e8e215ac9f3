import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { NodeClock } from './node-clock.ts'
import { realTime, type TimeSource } from './time/real-time.ts'

const DAY_MS = 24 * 3_600_000

/** Timers that the test advances. */
const source: TimeSource = {
  ...realTime,
  start: (delayMs, run) => setTimeout(run, delayMs),
  stop: timer => clearTimeout(timer as NodeJS.Timeout),
}

beforeEach(() => {
  vi.useFakeTimers()
})
afterEach(() => {
  vi.useRealTimers()
})

test('a timer beyond the range of Node runs on time', () => {
  const run = vi.fn()
  new NodeClock({ source }).after(60 * DAY_MS, run)
  vi.advanceTimersByTime(60 * DAY_MS - 1)
  expect(run).not.toHaveBeenCalled()
  vi.advanceTimersByTime(1)
  expect(run).toHaveBeenCalledTimes(1)
  vi.advanceTimersByTime(60 * DAY_MS)
  expect(run).toHaveBeenCalledTimes(1)
})

test('a cancelled timer never runs, even a long one', () => {
  const run = vi.fn()
  const timer = new NodeClock({ source }).after(60 * DAY_MS, run)
  vi.advanceTimersByTime(59 * DAY_MS)
  timer.cancel()
  vi.advanceTimersByTime(10 * DAY_MS)
  expect(run).not.toHaveBeenCalled()
  expect(vi.getTimerCount()).toBe(0)
})

test('a timer is counted until it runs or is cancelled', () => {
  const clock = new NodeClock({ source })
  const far = clock.after(60 * DAY_MS, () => {})
  const near = clock.after(10, () => {
    expect(clock.timers).toBe(1)
    clock.after(10, () => {})
  })
  expect(clock.timers).toBe(2)
  vi.advanceTimersByTime(10)
  near.cancel()
  expect(clock.timers).toBe(2)
  far.cancel()
  far.cancel()
  expect(clock.timers).toBe(1)
  vi.advanceTimersByTime(10)
  expect(clock.timers).toBe(0)
})

test('a timer keeps the process alive only with `keepsAlive`', () => {
  vi.useRealTimers()
  const held = () => process.getActiveResourcesInfo().filter(name => name === 'Timeout').length
  const before = held()
  const idle = new NodeClock().after(DAY_MS, () => {})
  expect(held()).toBe(before)
  const holding = new NodeClock({ keepsAlive: true }).after(DAY_MS, () => {})
  expect(held()).toBe(before + 1)
  holding.cancel()
  idle.cancel()
  expect(held()).toBe(before)
})

test('a deadline that has passed is no negative delay, of which Node would warn', () => {
  const start = vi.fn()
  new NodeClock({ source: { ...source, start } }).after(-5, () => {})
  expect(start.mock.lastCall![0]).toBe(0)
})
