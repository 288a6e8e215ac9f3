import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/manual-clock.ts'
import { Patience } from './patience.ts'

test('each wait has its own time, although there is one timer', async () => {
  const clock = new ManualClock()
  const patience = new Patience(clock, 100)
  const ended: string[] = []
  const wait = (name: string) =>
    patience.until(new Promise(() => {})).catch(error => ended.push(`${name}: ${error.message}`))
  wait('first')
  expect(await patience.until(Promise.resolve('answer'))).toBe('answer')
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
  const patience = new Patience<void>(clock, 100)
  const [first, second, third] = [patience.begin(), patience.begin(), patience.begin()]
  expect([patience.end(second.number), patience.end(second.number)]).toEqual([second, undefined])
  expect([patience.end(first.number), patience.size]).toEqual([first, 1])
  const timedOut = expect(third.promise).rejects.toThrow('timed out')
  await clock.advance(100)
  await timedOut
  const fourth = patience.begin()
  expect([patience.end(third.number), patience.end(fourth.number)]).toEqual([undefined, fourth])
})
