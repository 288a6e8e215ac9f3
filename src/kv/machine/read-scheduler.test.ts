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

test.each([50, 500])('only a few of %i reads hold a large value at the same time', async length => {
  const scheduler = new ReadScheduler(nextTurn)
  let [holders, holdersMax] = [0, 0]
  const read = async () => {
    await scheduler.begin()
    holdersMax = Math.max(holdersMax, ++holders)
    await scheduler.visit(512)
    await scheduler.encode(1 << 20)
    holders--
  }
  await read()
  await Promise.all(Array.from({ length }, read))
  expect(holdersMax).toBeLessThanOrEqual(4)
})

test('small reads share turns again soon after a large answer', async () => {
  let turns = 0
  const scheduler = new ReadScheduler(() => nextTurn().then(() => void turns++))
  await scheduler.encode(1 << 20)
  await Promise.all(Array.from({ length: 320 }, () => scheduler.begin()))
  expect(turns).toBeLessThan(25)
})
