import { expect, test } from 'vitest'
import { Interner } from './interner.ts'

test('equal values share one object, until very many others have come', () => {
  const lists = new Interner<readonly number[]>(list => list.join())
  const first = lists.intern([1, 2])
  expect(lists.intern([1, 2])).toBe(first)
  expect(lists.intern([2, 1])).toEqual([2, 1])
  for (let i = 0; i < 10_000; i++) lists.intern([i])
  expect(lists.intern([1, 2])).not.toBe(first)
})
