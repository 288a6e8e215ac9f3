import { expect, test } from 'vitest'
import { formatEventId, ID_LENGTH_MAX, parseEventId, resumePosition } from './stream-position.ts'

const topicId = 'AAAAAAAAAAAAAAAAAAAA-Q'

test('an id holds any offsets', () => {
  const position = { topicId, offsets: [100, 97, 97, Number.MAX_SAFE_INTEGER, 0] }
  expect(parseEventId(formatEventId(position))).toEqual(position)
})

test('the id of 2,000 partitions that differ by up to 40,000 records fits into a header', () => {
  const offsets = Array.from({ length: 2_000 }, (_, partition) => 10 ** 12 + (partition % 2) * 40_000)
  expect(formatEventId({ topicId, offsets }).length).toBeLessThan(ID_LENGTH_MAX)
})

test.each(['', '7', topicId, `${topicId}.`, `${topicId}.1.-2`, `${topicId}.zzzzzzzzzzz`])(
  '%j is no id',
  text => {
    expect(parseEventId(text)).toBeUndefined()
  },
)

test('a new partition starts at 0, and one that this broker does not know yet keeps its offset', () => {
  const extent = { topicId, starts: [0, 0], ends: [9, 9] }
  const resumed = (offsets: number[]) => resumePosition({ topicId, offsets }, extent)
  expect(resumed([5])).toEqual({ position: { topicId, offsets: [5, 0] }, gaps: [] })
  expect(resumed([5, 9, 7])).toEqual({ position: { topicId, offsets: [5, 9, 7] }, gaps: [] })
})
