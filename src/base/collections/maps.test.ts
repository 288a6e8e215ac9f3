import { expect, test } from 'vitest'
import { addToSet, adjustCount, deleteNested } from './maps.ts'

test('a key is deleted together with its last item', () => {
  const sets = new Map<string, Set<number>>()
  for (const item of [1, 2]) addToSet(sets, 'a', item)
  deleteNested(sets, 'a', 1)
  expect(sets.get('a')).toEqual(new Set([2]))
  deleteNested(sets, 'a', 2)
  expect(sets.size).toBe(0)
})

test('a count that returns to 0 leaves no entry', () => {
  const counts = new Map<string, number>()
  expect([2, -1, -1].map(change => adjustCount(counts, 'a', change))).toEqual([2, 1, 0])
  expect(counts.size).toBe(0)
})
