import { connect, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { nodeClock } from './node-clock.ts'
import { listenOnTcp } from './tcp-listener.ts'

const { scheduler } = nodeClock
const BURST = 100

/** Opens a listener that closes each connection, and lets a burst of clients wait for it. */
async function listenToBurst(host: string, onAccept = (_dial: () => void) => {}) {
  const clients: Socket[] = []
  const counts = { accepted: 0 }
  const dial = () => void clients.push(connect(listener.address.port, '127.0.0.1').on('error', () => {}))
  const accept = (socket: Socket) => {
    counts.accepted++
    socket.destroy()
    onAccept(dial)
  }
  const listener = await listenOnTcp(
    { host, port: 0 },
    { accept, failed: undefined, carriesHeartbeats: true },
  )
  for (let count = 0; count < BURST; count++) dial()
  onTestFinished(() => {
    for (const client of clients) client.destroy()
    return listener.close()
  })
  return counts
}

test('a busy event loop accepts many connections for each step of its work', async () => {
  const counts = await listenToBurst('127.0.0.1')
  let steps = 0
  for (; counts.accepted < BURST; steps++) {
    await scheduler.requests.nextTurn('flood')
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
  }
  expect(steps).toBeLessThan(BURST / 4)
})

test.each(['127.0.0.1', '0.0.0.0'])(
  'waits for the backlog of %s, and serves only its clients',
  async host => {
    const first = Promise.withResolvers<void>()
    const counts = await listenToBurst(host, () => first.resolve())
    await first.promise
    await scheduler.afterBacklog()
    expect(counts.accepted).toBe(BURST)
  },
)

test('does not wait for the clients that connect later', async () => {
  const first = Promise.withResolvers<void>()
  let redials = 5 * BURST
  const counts = await listenToBurst('127.0.0.1', dial => {
    first.resolve()
    if (redials-- > 0) dial()
  })
  await first.promise
  await scheduler.afterBacklog()
  expect(counts.accepted).toSatisfy(count => count >= BURST && count < 3 * BURST)
})
