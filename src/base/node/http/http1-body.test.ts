import type { IncomingMessage, ServerResponse } from 'node:http'
import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { nextTurn } from '../../clock.ts'
import { Semaphore } from '../../semaphore.ts'
import { Http1Body } from './http1-body.ts'

test.each([10, 100])('%i refused bodies are dropped a few parts in each turn', async count => {
  const clock = new ManualClock()
  const bodies = { clock, requestMs: 1_000, freeBytes: 0, drops: new Semaphore(4) }
  const requests = Array.from({ length: count }, () => {
    const request = new PassThrough({ objectMode: true })
    for (let part = 0; part < 3; part++) request.write(Buffer.alloc(1))
    return Object.assign(request, { headers: { 'content-length': '3' }, complete: true })
  })
  const discarded = requests.map(request =>
    new Http1Body(request as object as IncomingMessage, {} as ServerResponse, bodies, false).discard(),
  )
  const unreadParts = () => requests.reduce((sum, request) => sum + request.readableLength, 0)
  for (let before = 2 * count; before > 0; before = unreadParts()) {
    await nextTurn(clock)
    expect(before - unreadParts()).toBeLessThanOrEqual(4)
  }
  expect(await Promise.all(discarded)).not.toContain(false)
})
