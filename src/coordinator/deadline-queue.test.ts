import { expect, test, vi } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { InvariantError } from '../base/assert.ts'
import { silentLogger } from '../base/logger.ts'
import { DeadlineQueue } from './deadline-queue.ts'

class Sleeper {
  wakeAt: number
  readonly woken: number[] = []
  readonly #clock: ManualClock

  constructor(clock: ManualClock, wakeAt: number) {
    this.#clock = clock
    this.wakeAt = wakeAt
  }

  wake(): void {
    this.woken.push(this.#clock.mono())
    this.wakeAt = Number.POSITIVE_INFINITY
  }
}

test('wakes each sleeper at its time, with one timer for all', async () => {
  const clock = new ManualClock()
  const deadlines = new DeadlineQueue(clock, silentLogger)
  const random = new SeededRandom(7)
  const sleepers = Array.from({ length: 500 }, () => new Sleeper(clock, random.below(10_000)))
  const wanted = sleepers.map(({ wakeAt }) => [wakeAt])
  for (const sleeper of sleepers) deadlines.watch(sleeper)
  expect(clock.timers).toBe(1)
  await clock.advance(10_000)
  expect(sleepers.map(({ woken }) => woken)).toEqual(wanted)
  expect(clock.timers).toBe(0)
})

test('a deadline may move later without a call of watch, and earlier with one', async () => {
  const clock = new ManualClock()
  const deadlines = new DeadlineQueue(clock, silentLogger)
  const sleeper = new Sleeper(clock, 100)
  deadlines.watch(sleeper)
  for (const wakeAt of [200, 300]) {
    sleeper.wakeAt = wakeAt
    await clock.advance(90)
  }
  expect(sleeper.woken).toEqual([])
  sleeper.wakeAt = 190
  deadlines.watch(sleeper)
  await clock.advance(1_000)
  expect(sleeper.woken).toEqual([190])
})

test('a thousand heartbeats leave one entry in the heap', async () => {
  const clock = new ManualClock()
  const deadlines = new DeadlineQueue(clock, silentLogger)
  const sleeper = new Sleeper(clock, 100)
  for (let i = 0; i < 1_000; i++) {
    sleeper.wakeAt = clock.mono() + 100
    deadlines.watch(sleeper)
    if (i % 100 === 0) await clock.advance(10)
  }
  expect(deadlines.size).toBe(1)
})

test('does not wake a sleeper after forget', async () => {
  const clock = new ManualClock()
  const deadlines = new DeadlineQueue(clock, silentLogger)
  const sleeper = new Sleeper(clock, 100)
  deadlines.watch(sleeper)
  sleeper.wakeAt = Number.POSITIVE_INFINITY
  deadlines.forget(sleeper)
  await clock.advance(200)
  expect(sleeper.woken).toEqual([])
  expect(clock.timers).toBe(0)
})

test('after a pause of the process, heartbeats that have arrived are handled before members expire', async () => {
  const clock = new ManualClock()
  const deadlines = new DeadlineQueue(clock, silentLogger)
  const alive = new Sleeper(clock, 1_000)
  const gone = new Sleeper(clock, 1_000)
  deadlines.watch(alive)
  deadlines.watch(gone)
  clock.freeze(30_000)
  await clock.advance(1)
  alive.wakeAt = clock.mono() + 1_000
  await clock.advance(600)
  expect([alive.woken.length, gone.woken.length]).toEqual([0, 1])
  await clock.advance(600)
  expect(alive.woken.length).toBe(1)
})

test('close cancels the timer', () => {
  const clock = new ManualClock()
  const deadlines = new DeadlineQueue(clock, silentLogger)
  deadlines.watch(new Sleeper(clock, 100))
  deadlines.close()
  expect(clock.timers).toBe(0)
})

test('a sleeper that throws is logged and woken again later, and only a broken invariant escapes', async () => {
  const [clock, limited] = [new ManualClock(), vi.fn()]
  const deadlines = new DeadlineQueue(clock, { ...silentLogger, limited })
  const sleepers = [100, 100, 5_000].map(at => new Sleeper(clock, at))
  vi.spyOn(sleepers[0]!, 'wake').mockThrowOnce(new TypeError('injected'))
  vi.spyOn(sleepers[2]!, 'wake').mockThrowOnce(new InvariantError('injected'))
  for (const sleeper of sleepers) deadlines.watch(sleeper)
  await clock.advance(2_000)
  expect(sleepers.map(({ woken }) => woken)).toEqual([[1_100], [100], []])
  expect(limited).toHaveBeenCalledOnce()
  await expect(clock.advance(3_000)).rejects.toThrow(InvariantError)
})
