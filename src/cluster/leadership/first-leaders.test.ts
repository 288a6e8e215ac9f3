import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { FirstLeaders } from './first-leaders.ts'

test('a request for a new topic goes on after a second, even if a partition gets no leader', async () => {
  const clock = new ManualClock()
  const leaders = new FirstLeaders(clock, () => 0)
  const waiting = leaders.wait('id', new Set([0, 1]))
  const request = leaders.of('id')!.then(() => 'goes on')
  leaders.found('id', 0)
  await clock.advance(1_000)
  await waiting
  expect(await Promise.race([request, Promise.resolve().then(() => 'hangs')])).toBe('goes on')
})
