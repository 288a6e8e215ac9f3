import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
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

/**
 * Lets many callers work for an eighth of a millisecond each. `otherMs` returns the time of all other work
 * in a turn. Returns the callers' time and the whole time of the turns 50 to 99.
 */
async function steadyTurns(otherMs: (ownMs: number, turn: number) => number) {
  const clock = new ManualClock()
  const queue = new TurnQueue(clock)
  for (let caller = 0; caller < 5_000; caller++) void queue.run(() => clock.freeze(1 / 8))
  const turns: { ownMs: number; wholeMs: number }[] = []
  while (turns.length < 100) {
    const beganMs = clock.mono()
    await nextTurn(clock)
    const ownMs = clock.mono() - beganMs
    clock.freeze(otherMs(ownMs, turns.length))
    turns.push({ ownMs, wholeMs: clock.mono() - beganMs })
  }
  return turns.slice(50)
}

test('turns stay short if nine tenths of the work of a caller come later', async () => {
  const turns = await steadyTurns(ownMs => 9 * ownMs)
  expect(turns.reduce((sum, { wholeMs }) => sum + wholeMs, 0) / turns.length).toBeLessThan(20)
})

test('callers keep a twentieth of turns that others make long', async () => {
  for (const { ownMs, wholeMs } of await steadyTurns(() => 60))
    expect(ownMs).toBeGreaterThanOrEqual(wholeMs / 20)
})

test('callers get their whole share again when turns are short', async () => {
  for (const { ownMs } of await steadyTurns((_, turn) => (turn < 20 ? 25 : 0))) expect(ownMs).toBe(5)
})

test('a caller does not wait while the turn has time', () => {
  expect(new TurnQueue(new ManualClock()).wait()).toBeUndefined()
})

test.each([50, 500])('%i long loops together take at most 8 ms of a turn', async loops => {
  const clock = new ManualClock()
  const queue = new TurnQueue(clock)
  const loop = async () => {
    await queue.yield()
    for (let step = 0; step < 5; step++) {
      clock.freeze(1)
      await queue.pause()
    }
  }
  for (let count = 0; count < loops; count++) void loop()
  while (clock.mono() < 5 * loops) {
    const beganMs = clock.mono()
    await nextTurn(clock)
    expect(clock.mono() - beganMs).toBeLessThanOrEqual(8)
  }
})
