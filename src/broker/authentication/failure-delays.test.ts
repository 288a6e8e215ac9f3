import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { FailureDelays } from './failure-delays.ts'

test('each failure from an address doubles the delay, until it has had none for a minute', async () => {
  const clock = new ManualClock()
  const delays = new FailureDelays(clock, 100)
  const fail = (times: number, client = '/10.0.0.1') =>
    Array.from({ length: times }, () => delays.failed(client))
  expect(fail(8)).toEqual([100, 200, 400, 800, 1_600, 3_200, 5_000, 5_000])
  expect(fail(1, '/10.0.0.2')).toEqual([100])
  expect([...fail(1, '/2001:db8::1'), ...fail(1, '/2001:db8::2')]).toEqual([100, 200])
  expect(fail(3, '/127.0.0.1')).toEqual([100, 100, 100])
  await clock.advance(60_000)
  expect(fail(2)).toEqual([100, 200])
})
