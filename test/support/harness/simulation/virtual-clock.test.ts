import { expect, test } from 'vitest'
import { SeededRandom } from '../../fakes/seeded-random.ts'
import { CpuMeter } from './cpu-meter.ts'
import { EventHeap } from './event-heap.ts'
import { Schedule } from './schedule.ts'
import { VirtualClock } from './virtual-clock.ts'

function twoClocks() {
  const schedule = new Schedule()
  const log: string[] = []
  const [one, other] = ['one', 'other'].map(name => new VirtualClock(schedule, name))
  return { schedule, log, one: one!, other: other! }
}

test('work runs at its time and in order, and hours pass at once', async () => {
  const { schedule, log, one, other } = twoClocks()
  const note = (text: string) => () => void log.push(`${text} at ${one.mono()}`)
  other.after(7_200_000, note('late'), 'test')
  one.after(5, note('timer'), 'test')
  other.after(5, note('timer of the other'), 'test')
  one.after(1, note('cancelled'), 'test').cancel()
  one.soon(note('soon'))
  expect([one.timers, other.timers]).toEqual([1, 2])
  await schedule.run(7_200_000)
  expect(log).toEqual(['soon at 0', 'timer at 5', 'timer of the other at 5', 'late at 7200000'])
  expect([one.timers, other.timers, schedule.now]).toEqual([0, 0, 7_200_000])
})

test('all promises run to the end before the next piece of work', async () => {
  const { schedule, log, one } = twoClocks()
  one.soon(async () => {
    for (let i = 0; i < 1_000; i++) await undefined
    log.push('first')
  })
  one.soon(() => log.push('second'))
  await schedule.run(0)
  expect(log).toEqual(['first', 'second'])
})

test('a paused process runs nothing until it resumes, although its time passes', async () => {
  const { schedule, log, one, other } = twoClocks()
  one.after(10, () => log.push('one'), 'test')
  one.after(20, () => log.push('one again'), 'test')
  const cancelled = one.after(20, () => log.push('cancelled'), 'test')
  other.after(30, () => log.push('other'), 'test')
  one.pause()
  await schedule.run(50)
  expect(log).toEqual(['other'])
  expect(one.mono()).toBe(50)
  one.resume()
  cancelled.cancel()
  await schedule.run(0)
  expect(log).toEqual(['other', 'one', 'one again'])
})

test('a stopped process never runs anything again', async () => {
  const { schedule, log, one } = twoClocks()
  one.soon(() => log.push('one'))
  one.stop()
  one.resume()
  one.after(1, () => log.push('one'), 'test')
  await schedule.run(10)
  expect(log).toEqual([])
})

test('a clock may be fast, and its wall clock may jump', async () => {
  const schedule = new Schedule()
  const fast = new VirtualClock(schedule, 'fast', { rate: 2 })
  const start = fast.wall()
  let firedAt = 0
  const fire = () => {
    firedAt = schedule.now
  }
  fast.after(100, fire, 'test')
  await schedule.run(1_000)
  expect([firedAt, fast.mono(), fast.wall() - start]).toEqual([50, 2_000, 2_000])
  fast.leap(-5_000)
  expect([fast.mono(), fast.wall() - start]).toEqual([2_000, -3_000])
})

test('finishing a promise rejects if the work goes on while the time stands still', async () => {
  const { schedule } = twoClocks()
  const spin = () => void schedule.add(0, spin)
  spin()
  await expect(schedule.finish(new Promise(() => {}))).rejects.toThrow('the time stands still')
})

test('finishing a promise returns its result, and rejects if it fails or takes too long', async () => {
  const { schedule, one } = twoClocks()
  const pause = (ms: number) => new Promise<void>(resolve => one.after(ms, resolve, 'test'))
  expect(await schedule.finish(pause(5).then(() => 'done'))).toBe('done')
  expect(schedule.now).toBe(5)
  await expect(schedule.finish(pause(5).then(() => Promise.reject(new Error('no'))))).rejects.toThrow('no')
  await expect(schedule.finish(pause(500), 100)).rejects.toThrow('not finished after 100 ms')
  const broken = () => {
    throw new Error('broken')
  }
  one.soon(broken)
  await expect(schedule.run(10)).rejects.toThrow('broken')
})

test('the trace depends on everything that runs, on its time and on what is noted', async () => {
  const traceOf = async (delayMs: number, tag: string, text: string) => {
    const { schedule, one } = twoClocks()
    one.after(delayMs, () => schedule.note(text), tag)
    await schedule.run(10)
    return schedule.traceHash
  }
  const traces = [await traceOf(1, 'a', 'x'), await traceOf(1.5, 'a', 'x'), await traceOf(1, 'b', 'x')]
  traces.push(await traceOf(1, 'a', 'y'))
  expect(new Set(traces).size).toBe(4)
  expect(await traceOf(1, 'a', 'x')).toBe(traces[0])
})

test('the heap returns events by time, then in the order in which they were added', () => {
  const random = new SeededRandom(1)
  const heap = new EventHeap()
  const added: { at: number; number: number }[] = []
  const found: number[] = []
  for (let number = 0; number < 5_000; number++) {
    const at = random.below(100)
    const event = heap.push(at, () => found.push(number))
    if (random.below(4) === 0) event.cancel()
    else added.push({ at, number })
  }
  for (let event = heap.pop(); event; event = heap.pop()) event.run()
  expect(found).toEqual(added.toSorted((a, b) => a.at - b.at).map(({ number }) => number))
})

test('with a meter, work waits for the turn before it, but only in its own process', async () => {
  const { schedule, log, one, other } = twoClocks()
  const real = { mono: 0, cpu: 0 }
  schedule.meter = new CpuMeter({ mono: () => real.mono, cpu: () => real.cpu })
  one.slowdown = 2
  one.soon(async () => {
    await undefined
    // For 70 ms, the machine has run another program.
    Object.assign(real, { mono: 100, cpu: 30 })
    other.soon(() => log.push(`its message at ${other.mono()}`))
  })
  for (const ms of [5, 6]) one.after(ms, () => log.push(`timer ${ms} at ${one.mono()}`), 'test')
  other.after(5, () => log.push(`timer of the other at ${other.mono()}`), 'test')
  await schedule.run(100)
  expect(log).toEqual(['timer of the other at 5', 'its message at 60', 'timer 5 at 60', 'timer 6 at 60'])
  expect([one.longestTurnMs, other.longestTurnMs]).toEqual([60, 0])
})
