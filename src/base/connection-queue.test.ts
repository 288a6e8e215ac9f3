import { expect, test } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { ConnectionQueue } from './connection-queue.ts'

function open(sizeMax?: number) {
  const clock = new ManualClock()
  const queue = new ConnectionQueue(clock, sizeMax)
  const state = { room: 0, admitted: [] as string[], dropped: [] as string[] }
  /** The first letter of a name is its source. */
  const add = (name: string, bytes = 0) =>
    queue.add(name[0]!, {
      tryAdmit() {
        if (state.room === 0) return false
        state.room--
        state.admitted.push(name)
        return true
      },
      drop: () => void state.dropped.push(name),
      heldBytes: () => bytes,
    })
  return { clock, queue, state, add }
}

test('sources take turns, each with its newest connection', async () => {
  const { clock, state, add } = open()
  for (const name of ['a1', 'a2', 'a3', 'b1', 'b2']) add(name)
  for (const room of [1, 4]) {
    state.room = room
    await clock.advance(50)
  }
  expect([state.admitted, clock.timers]).toEqual([['a3', 'b2', 'a2', 'b1', 'a1'], 0])
})

test('a full queue drops the oldest connection of the source that has most', () => {
  const { queue, state, add } = open(3)
  for (const name of ['b1', 'a1', 'a2', 'a3', 'c1']) add(name)
  expect([state.dropped, queue.size]).toEqual([['a1', 'a2'], 3])
})

test('drops a connection after a minute, and those whose bytes do not fit', async () => {
  const { clock, state, add } = open()
  for (const name of ['a1', 'a2']) add(name, 40 << 20)
  await clock.advance(59_000)
  expect(state.dropped).toEqual(['a1'])
  await clock.advance(1_000)
  expect(state.dropped).toEqual(['a1', 'a2'])
})

test('a connection that has closed leaves no timer', () => {
  const { clock, queue, add } = open()
  add('a1')()
  expect([queue.size, clock.timers]).toEqual([0, 0])
})
