import { expect, test } from 'vitest'
import {
  type OffsetGap,
  offsetsBetween,
  pastGap,
  shiftOffset,
  withGap,
  withoutOffsets,
} from './offset-gaps.ts'

const gapsOf = (...pairs: [number, number][]): OffsetGap[] => pairs.map(([start, end]) => ({ start, end }))
const gaps = gapsOf([2, 5], [6, 9])

test('only an offset inside a gap moves to its end', () => {
  expect([-1, 1, 2, 4, 5, 6, 9].map(offset => pastGap(gaps, offset))).toEqual([-1, 1, 5, 5, 5, 9, 9])
})

test('a shift passes exactly that many offsets outside the gaps', () => {
  expect(offsetsBetween(0, 10, gaps)).toBe(4)
  for (let offset = 0; offset < 12; offset++)
    for (let count = 0; count < 6; count++) {
      expect(offsetsBetween(offset, shiftOffset(offset, count, gaps), gaps)).toBe(count)
      expect(offsetsBetween(shiftOffset(offset, -count, gaps), offset, gaps)).toBe(count)
    }
})

test('gaps that touch become one, and offsets that return split them', () => {
  expect(withGap(gaps, { start: 5, end: 6 })).toEqual(gapsOf([2, 9]))
  expect(withGap(gaps, { start: 0, end: 1 })).toEqual(gapsOf([0, 1], [2, 5], [6, 9]))
  expect(withoutOffsets(gaps, 3, 4)).toEqual(gapsOf([2, 3], [4, 5], [6, 9]))
})
