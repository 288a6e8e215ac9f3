import { expect, test, vi } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import type { Connection } from '../../base/network.ts'
import { Peers } from '../../cluster/links/peers.ts'
import { Tunnels } from './tunnels.ts'

const ALICE = { user: 'alice', clientHost: '10.0.0.1', clientPort: 0, listenerName: 'any' }

/**
 * Returns the tunnels of a broker that runs alone, the ends that it serves, and the chunks that these read.
 */
function openTunnels() {
  const clock = new ManualClock()
  const metadata = { controllerId: () => 1, replayedEnd: () => 0, async whenReplayed() {} }
  const peers = new Peers(1, metadata)
  const served: Connection[] = []
  const read: Buffer[] = []
  const accept = (connection: Connection) => {
    served.push(connection)
    return { data: (chunk: Buffer) => void read.push(Buffer.from(chunk)), drain() {}, close() {} }
  }
  const tunnels = new Tunnels({ nodeId: 1, peers, clock, random: new SeededRandom(1), accept })
  const open = async () => {
    const end = tunnels.open(1, ALICE, () => false)
    await send(end, Buffer.from('hello'))
    return end
  }
  return { clock, peers, tunnels, served, read, open }
}

const send = (end: Connection, ...parts: Buffer[]) => new Promise<void>(resolve => end.send(parts, resolve))

test('parts of any size arrive in order, with one chunk in each turn of the event loop', async () => {
  const { read, open } = openTunnels()
  const end = await open()
  const random = new SeededRandom(2)
  const parts = [0, 1, 131_071, 131_072, 0, 400_000, 7].map(length => random.bytes(length))
  const sent = Promise.all([send(end, ...parts.slice(0, 3)), send(end, ...parts.slice(3))])
  await new Promise(setImmediate)
  expect(read.length).toBeLessThanOrEqual(2)
  await sent
  expect(Buffer.concat(read.slice(1)).equals(Buffer.concat(parts))).toBe(true)
  expect(end.pendingBytes).toBe(0)
})

test('bytes for a paused end stay pending, and hold up no other tunnel', async () => {
  const { clock, served, read, open } = openTunnels()
  const ends = await Promise.all(Array.from({ length: 100 }, open))
  for (const one of served) one.pause()
  const sent = Promise.all(ends.map(end => send(end, Buffer.from('more'))))
  await clock.advance(2_500)
  expect(read).toHaveLength(100)
  expect(ends.map(end => end.pendingBytes)).toEqual(Array(100).fill(4))
  await open()
  for (const one of served) one.resume()
  await sent
  expect(read).toHaveLength(201)
  expect(clock.timers).toBe(0)
})

test('an end that is told to end sends its bytes first', async () => {
  const { clock, served, open } = openTunnels()
  const end = await open()
  const chunks: Buffer[] = []
  await new Promise<void>(resolve => {
    end.events = { data: chunk => void chunks.push(chunk), drain() {}, close: () => resolve() }
    served[0]!.send([Buffer.alloc(300_000)])
    served[0]!.end()
  })
  expect([Buffer.concat(chunks).length, clock.timers]).toEqual([300_000, 0])
})

test.each(['client', 'broker', 'link'])('nothing is left of tunnels that the %s closes', async who => {
  const { clock, peers, tunnels, served, open } = openTunnels()
  const ends = await Promise.all(Array.from({ length: 10 }, open))
  for (const one of served) one.pause()
  const released = Promise.all(ends.map(end => send(end, Buffer.alloc(200_000))))
  await clock.advance(100)
  expect(tunnels.count).toBe(20)
  if (who === 'link') peers.lost(1)
  else for (const end of who === 'client' ? ends : served) end.destroy()
  await released
  await clock.settle()
  expect([tunnels.count, clock.timers]).toEqual([0, 0])
})

test('a tunnel closes if a chunk gets no receipt', async () => {
  const { tunnels } = openTunnels()
  const end = tunnels.open(2, ALICE, () => false)
  await send(end, Buffer.from('hello'))
  expect([end.isClosed, tunnels.count]).toEqual([true, 0])
})

test('the other end learns of a close although the first message about it is refused', async () => {
  const { peers, tunnels, open } = openTunnels()
  const end = await open()
  vi.spyOn(peers, 'call').mockRejectedValueOnce(new Error('too late'))
  end.destroy()
  await vi.waitFor(() => expect(tunnels.count).toBe(0))
})
