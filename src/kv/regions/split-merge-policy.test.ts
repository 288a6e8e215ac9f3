import { expect, test } from 'vitest'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { RegionMap } from '../machine/region-map.ts'
import { RegionReport } from './messages.ts'
import { REPORT_MS, SplitMergePolicy } from './split-merge-policy.ts'

const MIB = 1 << 20
const keyOf = (number: number) => Buffer.from(`k${String(number).padStart(2, '0')}`)
const one = RegionMap.decode(undefined)
const two = one.withOwner({ from: Buffer.from('m') }, 1)
const reportOf = (fields: Partial<RegionReport>) => completeMessage(RegionReport, fields)

/** Returns the step after a region has reported the same load for some time. */
function stepAfter(ms: number, rate: number, numberAt: (index: number) => number) {
  const policy = new SplitMergePolicy()
  const samples = Array.from({ length: 64 }, (_, index) => keyOf(numberAt(index)))
  for (let now = REPORT_MS; now <= ms; now += REPORT_MS) policy.onReport(reportOf({ rate, samples }), now)
  return policy.next(one.pieces, ms)
}
const spread = (index: number) => (index * 37) % 64

test('splits a region above 64 MiB at its middle, unless it has only one key', () => {
  const stepFor = (bytes: number, middleKey: Buffer) => {
    const policy = new SplitMergePolicy()
    policy.onReport(reportOf({ bytes, middleKey }), 0)
    return policy.next(one.pieces, 0)
  }
  expect(stepFor(65 * MIB, keyOf(5))).toEqual({ split: keyOf(5) })
  expect(stepFor(64 * MIB, keyOf(5))).toBeUndefined()
  expect(stepFor(65 * MIB, Buffer.alloc(0))).toBeUndefined()
})

test('splits a region that is busy for 30 seconds at the middle of its requests', () => {
  expect(stepAfter(30_000, 3_000, spread)).toEqual({ split: keyOf(32) })
  expect(stepAfter(20_000, 3_000, spread)).toBeUndefined()
  expect(stepAfter(60_000, 1_000, spread)).toBeUndefined()
})

test('never splits for one hot key, or for rising keys', () => {
  expect(stepAfter(60_000, 9_000, index => (index % 8 === 0 ? spread(index) : 7))).toBeUndefined()
  expect(stepAfter(60_000, 9_000, index => index)).toBeUndefined()
})

test('merges neighbours that together stay under 16 MiB, after ten quiet minutes', () => {
  const stepFor = (bytes: number, now: number, rateAtHalfTime: number) => {
    const policy = new SplitMergePolicy()
    for (const region of [0, 1]) policy.onReport(reportOf({ region, bytes }), 0)
    policy.onReport(reportOf({ region: 1, bytes, rate: rateAtHalfTime }), 300_000)
    return policy.next(two.pieces, now)
  }
  expect(stepFor(7 * MIB, 600_000, 1)).toEqual({ merge: [0, 1] })
  expect(stepFor(7 * MIB, 599_000, 1)).toBeUndefined()
  expect(stepFor(8 * MIB, 600_000, 1)).toBeUndefined()
  expect(stepFor(7 * MIB, 600_000, 500)).toBeUndefined()
})
