import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { isPromise } from '../../base/built-ins.ts'
import { RequestResources } from '../requests/request-resources.ts'
import { ResponseMemory } from '../requests/response-memory.ts'
import { SlowReaderEvictor } from './slow-readers.ts'

const fetcher = { user: '', clientHost: '', isClosed: false, onClose: () => () => {} }
const MIB = 1 << 20

/** The memory is overdrawn above 64 MiB, blocks fetches above 96, and is critical above 128. */
function withUnread(...mebibytes: number[]) {
  const clock = new ManualClock()
  const memory = new ResponseMemory(16 * MIB)
  const readers = mebibytes.map(size => ({
    pendingBytes: size * MIB,
    sendProgress: 0,
    usage: { bytesOut: 0 },
    isClosed: false,
    measureUnread() {},
    read(bytes: number) {
      this.sendProgress++
      this.pendingBytes -= bytes
      memory.add(-bytes)
    },
    closeFor() {
      this.isClosed = true
      this.read(this.pendingBytes)
    },
  }))
  new SlowReaderEvictor(clock, memory, new Set(readers))
  for (const { pendingBytes } of readers) memory.add(pendingBytes)
  return { clock, memory, readers, closed: () => readers.map(({ isClosed }) => isClosed) }
}

test('large requests and fetches wait until a client that reads nothing is closed', async () => {
  const { clock, memory, readers, closed } = withUnread(60, 50)
  const { serving } = new RequestResources(clock.scheduler.requests, memory)
  serving.wait('flow', MIB, () => {})
  const reservation = memory.reserve(MIB, () => true, fetcher)
  expect([serving.waitingCount, isPromise(reservation)]).toEqual([1, true])
  readers[0]!.read(1)
  await clock.advance(2_000)
  expect([closed(), serving.waitingCount]).toEqual([[false, true], 0])
  await reservation
})

test('nobody is closed if clients read fast enough to make room', async () => {
  const { clock, readers, closed } = withUnread(40, 40)
  readers[0]!.read(20 * MIB)
  await clock.advance(10_000)
  expect(closed()).toEqual([false, false])
})

test('as many of the clients that read only a trickle are closed as it takes, the largest first', async () => {
  const { clock, readers, closed } = withUnread(...Array(20).fill(3), ...Array(8).fill(5))
  for (let seconds = 0; seconds < 10; seconds += 2) {
    for (const reader of readers) reader.read(1)
    await clock.advance(2_000)
  }
  expect(closed()).toEqual([...Array(20).fill(false), ...Array(8).fill(true)])
})

test('clients that read one response after another stay, and then make room for a large request', async () => {
  const { clock, memory, readers, closed } = withUnread(30, 40)
  const { serving } = new RequestResources(clock.scheduler.requests, memory)
  serving.wait('flow', MIB, () => {})
  for (let seconds = 0; seconds < 10; seconds += 2) {
    for (const reader of readers) {
      reader.sendProgress++
      reader.usage.bytesOut += reader.pendingBytes
    }
    await clock.advance(2_000)
  }
  const reservation = memory.reserve(MIB, () => true, fetcher)
  expect([closed(), isPromise(reservation)]).toEqual([[false, false], true])
  readers[0]!.read(30 * MIB)
  await reservation
  expect(serving.waitingCount).toBe(0)
})

test('at the critical level, the largest is closed at once', async () => {
  const { clock, closed } = withUnread(40, 60, 40)
  await clock.settle()
  expect(closed()).toEqual([false, true, false])
})
