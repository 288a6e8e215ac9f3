import { expect, test } from 'vitest'
import { FifoQueue } from './fifo-queue.ts'

test('returns the elements in the order in which they were added, also between additions', () => {
  const queue = new FifoQueue<number>()
  const taken: number[] = []
  let next = 0
  for (let round = 0; round < 500; round++) {
    for (let i = 0; i <= round % 7; i++) queue.push(next++)
    for (let i = 0; i <= round % 5; i++) taken.push(queue.shift() ?? -1)
  }
  while (queue.length > 0) taken.push(queue.shift()!)
  expect(taken.filter(one => one >= 0)).toEqual(Array.from({ length: next }, (_, i) => i))
  expect(queue.shift()).toBeUndefined()
})
