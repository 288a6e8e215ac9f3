import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { append, openOneLog } from '../../../test/support/fixtures/one-log.ts'
import { serve } from '../../../test/support/fixtures/one-partition.ts'
import type { ClientSession } from '../requests/session.ts'
import { waitForAppend } from './waiting-fetches.ts'

async function open() {
  const one = await openOneLog()
  return { one, partition: await serve(one), clock: new ManualClock() }
}

function session(isClosed = false): ClientSession {
  return { isClosed, onClose: () => () => {} } as unknown as ClientSession
}

test('an append ends the wait', async () => {
  const { one, partition, clock } = await open()
  const waiting = waitForAppend(new Map([[partition, partition.highWatermark]]), 60_000, session(), clock)
  await append(one, [{ key: 'a', value: '' }])
  await clock.settle()
  expect(await waiting).toBe('moved')
  expect(clock.timers).toBe(0)
})

test('an append since the partition was read is noticed at once', async () => {
  const { one, partition, clock } = await open()
  const seen = partition.highWatermark
  await append(one, [{ key: 'a', value: '' }])
  expect(await waitForAppend(new Map([[partition, seen]]), 60_000, session(), clock)).toBe('moved')
  expect(clock.timers).toBe(0)
})

test('there is no wait for a client that has disconnected', async () => {
  const { partition, clock } = await open()
  expect(await waitForAppend(new Map([[partition, 0]]), 60_000, session(true), clock)).toBe('closed')
  expect(clock.timers).toBe(0)
})
