import { expect, test } from 'vitest'
import { planCollection } from './garbage-plan.ts'

test.each([
  ['leaves segments that are mostly alive', [49, 0, 10], false, undefined],
  ['merges adjacent segments that are half dead', [100, 50, 100, 0, 100], false, [[4], [0, 1, 2]]],
  ['begins with what needs no room on a full disk', [100, 10, 100, 0], true, [[0], [2], [1]]],
])('the plan %s', (_, dead, isDiskFull, expected) => {
  const segments = dead.map((deadBytes, baseOffset) => ({
    baseOffset,
    endOffset: baseOffset + 1,
    sizeBytes: 100,
    indexBytes: 0,
    deadBytes,
    tombstoneBytes: 0,
  }))
  const plan = planCollection(segments, { segmentBytes: 100, indexBytesMax: 1, isDiskFull })
  expect(plan?.groups.map(group => group.map(({ baseOffset }) => baseOffset))).toEqual(expected)
})
