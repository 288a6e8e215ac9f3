import { expect, test } from 'vitest'
import { SampleRing, SampleTable, SLOTS } from './sample-table.ts'

test('a slot without a sample never shows the one of an earlier lap', () => {
  const ring = new SampleRing(2)
  ring.write(1, SLOTS, [7, 8])
  ring.write(SLOTS + 3, SLOTS + 3, [1, 2])
  const read = (slot: number) => ring.read(slot, 1)
  expect([3, 4, SLOTS, SLOTS + 2, SLOTS + 3, SLOTS + 4].map(read)).toEqual([NaN, 8, 8, NaN, 2, NaN])
})

test('a full table refuses new rows until old ones have left the window', () => {
  const table = new SampleTable(1)
  table.ensure('old')!.write(5, 5, [1])
  table.sweep(4 + SLOTS, () => false)
  expect(table.ensure('new')).toBeUndefined()
  table.sweep(5 + SLOTS, () => false)
  expect(table.ensure('new')).toBeDefined()
})
