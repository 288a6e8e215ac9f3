import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { TimeoutQueue } from './timeout-queue.ts'

test('each wait has its own time, although there is one timer', async () => {
  const clock = new ManualClock()
  const timeouts = new TimeoutQueue(clock, 100)
  const ended: string[] = []
  const wait = (name: string) =>
    timeouts.until(new Promise(() => {})).catch(error => ended.push(`${name}: ${error.message}`))
  wait('first')
  expect(await timeouts.until(Promise.resolve('answer'))).toBe('answer')
  await clock.advance(60)
  wait('second')
  expect(clock.timers).toBe(1)
  await clock.advance(50)
  expect(ended).toEqual(['first: etcdserver: request timed out'])
  await clock.advance(50)
  expect(ended).toHaveLength(2)
  expect(clock.timers).toBe(0)
})

test('a wait is found by its number once, in any order, and not after its time', async () => {
  const clock = new ManualClock()
  const timeouts = new TimeoutQueue<void>(clock, 100)
  const [first, second, third] = [timeouts.begin(), timeouts.begin(), timeouts.begin()]
  expect([timeouts.end(second.number), timeouts.end(second.number)]).toEqual([second, undefined])
  expect([timeouts.end(first.number), timeouts.size]).toEqual([first, 1])
  const timedOut = expect(third.promise).rejects.toThrow('timed out')
  await clock.advance(100)
  await timedOut
  const fourth = timeouts.begin()
  expect([timeouts.end(third.number), timeouts.end(fourth.number)]).toEqual([undefined, fourth])
})
