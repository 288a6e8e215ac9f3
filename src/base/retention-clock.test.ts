import { describe, expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { RetentionClock } from './retention-clock.ts'

const DAY = 86_400_000

test('follows the wall clock while both clocks agree', () => {
  const clock = new ManualClock(100 * DAY)
  const time = new RetentionClock(clock)
  time.read()
  clock.freeze(300_000)
  expect(time.read()).toBe(100 * DAY + 300_000)
})

test('trusts a jump forward only after two more readings agree with it', () => {
  const clock = new ManualClock(100 * DAY)
  const time = new RetentionClock(clock)
  time.read()
  clock.leap(30 * DAY)
  clock.freeze(300_000)
  expect(time.read()).toBe(100 * DAY + 300_000)
  clock.freeze(300_000)
  expect(time.read()).toBe(100 * DAY + 600_000)
  clock.freeze(300_000)
  expect(time.read()).toBe(130 * DAY + 900_000)
})

test('readings in quick succession confirm nothing', () => {
  const clock = new ManualClock(100 * DAY)
  const time = new RetentionClock(clock)
  time.read()
  clock.leap(30 * DAY)
  for (let i = 0; i < 10; i++) expect(time.read()).toBe(100 * DAY)
})

test('a jump that is undone has no effect', () => {
  const clock = new ManualClock(100 * DAY)
  const time = new RetentionClock(clock)
  time.read()
  clock.leap(30 * DAY)
  clock.freeze(300_000)
  time.read()
  clock.leap(-30 * DAY)
  clock.freeze(300_000)
  expect(time.read()).toBe(100 * DAY + 600_000)
})

test('each further jump must be confirmed again', () => {
  const clock = new ManualClock(100 * DAY)
  const time = new RetentionClock(clock)
  time.read()
  for (let i = 0; i < 6; i++) {
    clock.leap(DAY)
    clock.freeze(300_000)
    expect(time.read()).toBe(100 * DAY + (i + 1) * 300_000)
  }
})

test('follows a clock that goes back at once', () => {
  const clock = new ManualClock(100 * DAY)
  const time = new RetentionClock(clock)
  time.read()
  clock.leap(-5 * DAY)
  expect(time.read()).toBe(95 * DAY)
})

test('does not trust a jump that lasts a minute, however often the clock is read', () => {
  const clock = new ManualClock(100 * DAY)
  const time = new RetentionClock(clock)
  clock.leap(30 * DAY)
  for (let second = 1; second <= 60; second++) {
    clock.freeze(1_000)
    expect(time.read()).toBe(100 * DAY + second * 1_000)
  }
})

/** Reads the retention clock several times, until it trusts a jump of the wall clock. */
function confirm(clock: ManualClock, time: RetentionClock): void {
  for (let i = 0; i < 3; i++) {
    time.read()
    clock.freeze(300_000)
  }
  time.read()
}

describe('after a start', () => {
  test('a clock far ahead of the stored time must be confirmed, as after months without running', () => {
    const clock = new ManualClock(100 * DAY)
    const time = new RetentionClock(clock)
    time.resumeFrom(90 * DAY)
    time.resumeFrom(89 * DAY) // another log directory has stored an older time
    expect(time.read()).toBe(90 * DAY)
    expect(time.ageOf(88 * DAY)).toBe(2 * DAY)
    confirm(clock, time)
    expect(time.read()).toBe(clock.wall())
    expect(time.ageOf(88 * DAY)).toBe(12 * DAY + 900_000)
  })

  test('a clock earlier than the stored time is trusted at once', () => {
    const time = new RetentionClock(new ManualClock(100 * DAY))
    time.resumeFrom(110 * DAY)
    expect(time.read()).toBe(100 * DAY)
  })
})

describe('a timestamp from a slow clock', () => {
  test('is not decades old after the clock was corrected', () => {
    const clock = new ManualClock(0)
    const time = new RetentionClock(clock)
    clock.freeze(60_000)
    const stamped = clock.wall()
    clock.freeze(60_000)
    clock.leap(20_000 * DAY)
    confirm(clock, time)
    expect(time.read()).toBe(clock.wall())
    expect(time.ageOf(stamped)).toBe(960_000)
    expect(time.ageOf(19_000 * DAY)).toBe(clock.wall() - 19_000 * DAY)
  })

  test('has the right age even after the clock was set back and corrected', () => {
    const clock = new ManualClock(100 * DAY)
    const time = new RetentionClock(clock)
    clock.freeze(DAY)
    clock.leap(-20 * DAY)
    const stamped = clock.wall()
    clock.freeze(300_000)
    expect(time.read()).toBe(81 * DAY + 300_000)
    clock.leap(20 * DAY)
    confirm(clock, time)
    expect(time.ageOf(stamped)).toBe(1_200_000)
  })
})

test('an era in which the clock was behind survives a crash, and further starts', () => {
  let saved = new RetentionClock(new ManualClock(20_000 * DAY)).save()
  const start = (wall: number) => {
    const clock = new ManualClock(wall)
    const time = new RetentionClock(clock)
    time.resumeFrom(saved.timeMs, saved.clockHistory)
    confirm(clock, time)
    const { needsSaving } = time
    saved = JSON.parse(JSON.stringify(time.save()))
    return { time, needsSaving }
  }
  expect([start(19_900 * DAY).needsSaving, start(19_950 * DAY).needsSaving]).toEqual([true, true])
  start(20_001 * DAY)
  const { time, needsSaving } = start(20_002 * DAY)
  const agesInDays = [19_900.1, 19_950.1, 19_990].map(day => Math.floor(time.ageOf(day * DAY) / DAY))
  expect([agesInDays, needsSaving]).toEqual([[0, 0, 12], false])
})

test('the time waits for the clock of another node, until only others have been heard for ten minutes', () => {
  const clock = new ManualClock(100 * DAY)
  const time = new RetentionClock(clock)
  time.hear(2, 60 * DAY)
  clock.freeze(DAY)
  expect([time.read(), time.problem]).toEqual([
    61 * DAY,
    expect.stringMatching(/node 2 is up to \d+ min behind/),
  ])
  time.hear(3, clock.wall())
  expect([time.read(), time.problem]).toEqual([101 * DAY, undefined])
  expect([time.ageOf(60 * DAY), time.ageOf(90 * DAY)]).toEqual([DAY, 11 * DAY])
})
