import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { BatchWindow } from './batch-window.ts'

/**
 * Queues requests that take a quarter of a millisecond each, beside a Kafka client. The first ones join a
 * window. Returns the time at which it has closed for each of them.
 */
async function closingTimesOf(queued: number, joining: number): Promise<number[]> {
  const clock = new ManualClock()
  const [window, requests] = [new BatchWindow(clock), new SchedulingGroup(clock, 'background')]
  clock.scheduler.clients.record(0, 0)
  const serve = async (_: unknown, index: number) => {
    await requests.yield()
    clock.freeze(1 / 4)
    if (index < joining) await window.join()
    return clock.mono()
  }
  await requests.pause() // the share adapts to the client
  return (await Promise.all(Array.from({ length: queued }, serve))).slice(0, joining)
}

test('queued requests share a window, although each turn has room for only a few', async () => {
  expect(new Set(await closingTimesOf(40, 40))).toEqual(new Set([10]))
})

test('a window does not wait for queued work that adds nothing', async () => {
  expect((await closingTimesOf(100, 1))[0]).toBeLessThan(5)
})

test('a flood keeps a window open for about 20 ms', async () => {
  expect((await closingTimesOf(400, 400))[0]).toBeLessThan(25)
})
