import { expect, test } from 'vitest'
import { isInSpan, type KvSpan } from './keys.ts'
import { contains, hullOf, intersect, overlaps, shorten } from './spans.ts'

/** All keys of up to two bytes from a small alphabet, and all spans between them. */
const bytes = [0, 1, 0xff]
const keys = [[], ...bytes.map(one => [one]), ...bytes.flatMap(a => bytes.map(b => [a, b]))].map(one =>
  Buffer.from(one),
)
const spans: KvSpan[] = keys.flatMap(from => [
  { from },
  ...keys.filter(to => from.compare(to) < 0).map(to => ({ from, to })),
])
const keysIn = (span: KvSpan | undefined) => keys.filter(key => span && isInSpan(key, span))

test('the arithmetic of spans agrees with the sets of their keys', () => {
  const wrong = spans.flatMap(one =>
    spans.filter(other => {
      const shared = keysIn(one).filter(key => isInSpan(key, other)).length
      return (
        overlaps(one, other) !== shared > 0 ||
        keysIn(intersect(one, other)).length !== shared ||
        contains(one, other) !== (shared === keysIn(other).length) ||
        ![one, other].every(span => contains(hullOf([one, other]), span))
      )
    }),
  )
  expect(wrong).toEqual([])
})

test('a shortened span has short keys, and all keys of the long one', () => {
  for (const span of spans) {
    const short = shorten(span, 1)
    expect(contains(short, span) && short.from.length <= 1 && (short.to?.length ?? 0) <= 1).toBe(true)
  }
})
