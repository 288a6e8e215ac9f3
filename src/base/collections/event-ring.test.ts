import { expect, test } from 'vitest'
import { EventRing } from './event-ring.ts'

test.each([
  { added: 0, kept: [], since: 100 },
  { added: 3, kept: [103, 102, 101], since: 100 },
  { added: 4, kept: [104, 103, 102], since: 101 },
  { added: 8, kept: [108, 107, 106], since: 105 },
])('after $added events, a ring of three has all since $since', ({ added, kept, since }) => {
  let now = 100
  const ring = new EventRing<{ name: string }>(3, { wall: () => now })
  for (let count = 0; count < added; count++) ring.add({ name: `event ${++now}` })
  expect(ring.newestFirst()).toEqual(kept.map(at => ({ at, name: `event ${at}` })))
  expect(ring.since).toBe(since)
})
