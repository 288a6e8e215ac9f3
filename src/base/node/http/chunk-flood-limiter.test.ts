import type { Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { ChunkFloodLimiter } from './chunk-flood-limiter.ts'

test.each([5, 50])('a new connection waits for one of %i bodies, not for all', async bodies => {
  const pieces = new ChunkFloodLimiter(new ManualClock(), () => [])
  let resumed = 0
  for (let count = 0; count < bodies; count++) pieces.later('bodies', () => resumed++)
  expect(await new Promise(resolve => pieces.later('connections', () => resolve(resumed)))).toBe(1)
})

test('padding that is worth many pieces pauses all connections for the rest of the turn', async () => {
  const clock = new ManualClock()
  const socket = new PassThrough().resume()
  const pieces = new ChunkFloodLimiter(clock, () => [socket as unknown as Socket])
  pieces.record(7_000)
  expect(socket.isPaused()).toBe(false)
  pieces.record(7_000)
  expect(socket.isPaused()).toBe(true)
  await clock.settle()
  expect(socket.isPaused()).toBe(false)
})
