import { connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { nodeClock } from './node-clock.ts'
import { listenOnTcp } from './tcp-listener.ts'

test('a busy event loop accepts many connections for each step of its work', async () => {
  const count = 100
  let accepted = 0
  const { server, bound } = await listenOnTcp(
    { host: '127.0.0.1', port: 0 },
    {
      accept(socket) {
        accepted++
        socket.destroy()
      },
      failed: undefined,
    },
  )
  const clients = Array.from({ length: count }, () => connect(bound).on('error', () => {}))
  onTestFinished(() => {
    for (const client of clients) client.destroy()
    server.close()
  })
  let steps = 0
  for (; accepted < count; steps++) {
    await nodeClock.scheduler.requests.nextTurn('flood')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
  }
  expect(steps).toBeLessThan(count / 4)
})
