import { expect, test } from 'vitest'
import { ReadScheduler } from './read-scheduler.ts'

const nextTurn = () => new Promise<void>(resolve => setImmediate(resolve))

test('many reads with large answers leave turns of the event loop to others', async () => {
  const turns = new ReadScheduler(nextTurn)
  const done: number[] = []
  const read = async (i: number, bytes: number) => {
    await turns.begin()
    await turns.encode(bytes)
    done.push(i)
  }
  const large = Array.from({ length: 40 }, (_, i) => read(i, 1_000_000))
  let before = 0
  while (done.length < 40) {
    await nextTurn()
    expect(done.length - before).toBeLessThanOrEqual(2)
    before = done.length
  }
  await Promise.all(large)
  expect(done).toEqual(done.toSorted((a, b) => a - b))
})

test('small reads do not wait while the turn has room', async () => {
  const turns = new ReadScheduler(nextTurn)
  expect(turns.begin()).toBeUndefined()
  expect(turns.encode(1_000)).toBeUndefined()
  expect(turns.encode(2_000_000)).toBeUndefined()
  const late = turns.begin()
  expect(late).toBeInstanceOf(Promise)
  await late
})
