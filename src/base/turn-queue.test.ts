import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/manual-clock.ts'
import { nextTurn } from './clock.ts'
import { TurnQueue } from './turn-queue.ts'

/** Lets callers work for a millisecond each, after some promises. Returns who has worked in which turn. */
async function turnsOf(callers: number): Promise<number[][]> {
  const clock = new ManualClock()
  const queue = new TurnQueue(clock)
  const turns: number[][] = [[]]
  const work = async (caller: number) => {
    await queue.wait()
    await Promise.resolve().then(() => clock.freeze(1))
    turns.at(-1)!.push(caller)
  }
  for (let caller = 0; caller < callers; caller++) void work(caller)
  while (clock.mono() < callers) await nextTurn(clock).then(() => turns.push([]))
  return turns
}

test.each([50, 1_000])('%i callers work in their order, and take at most 13 ms of a turn', async callers => {
  const turns = await turnsOf(callers)
  expect(turns.flat()).toEqual(Array.from({ length: callers }, (_, caller) => caller))
  expect(Math.max(...turns.map(({ length }) => length))).toBeLessThanOrEqual(13)
})

test('a caller does not wait while the turn has time', () => {
  expect(new TurnQueue(new ManualClock()).wait()).toBeUndefined()
})
