import { expect, test } from 'vitest'
import { planCollection } from './garbage-plan.ts'

test.each([
  ['leaves segments that are mostly alive', [49, 0, 10], 1_000, undefined],
  ['merges adjacent segments that are half dead', [100, 50, 100, 0, 100], 1_000, [[4], [0, 1, 2]]],
  ['begins with what needs no room on a full disk', [100, 10, 100, 0], 0, [[0], [2], [1]]],
  ['takes less garbage when there is more of it than room', [30, 0, 10], 39, [[0], [2]]],
  ['takes the best of the nearly live segments on a full disk', [1, 3, 2], 0, [[1]]],
])('the plan %s', (_, dead, freeBytes, expected) => {
  const segments = dead.map((deadBytes, baseOffset) => ({
    baseOffset,
    endOffset: baseOffset + 1,
    sizeBytes: 100,
    indexBytes: 0,
    deadBytes,
    tombstoneBytes: 0,
    isDamaged: false,
  }))
  const garbageBytes = dead.reduce((sum, bytes) => sum + bytes)
  const plan = planCollection(segments, { segmentBytes: 100, indexBytesMax: 1, freeBytes, garbageBytes })
  expect(plan?.groups.map(group => group.map(({ baseOffset }) => baseOffset))).toEqual(expected)
})
