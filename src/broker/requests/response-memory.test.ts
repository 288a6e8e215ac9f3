import { expect, test } from 'vitest'
import { FAIR_SHARE_BYTES, ResponseMemory, type ResponseReservation } from './response-memory.ts'

const fetcher = { user: '', clientHost: '', isClosed: false, onClose: () => () => {} }
const MIB = 1 << 20
const inFile = () => false
const inMemory = () => true

/** Reserves memory, and throws if the reservation has to wait. */
function reserveNow(memory: ResponseMemory, bytes: number, where = inFile): ResponseReservation {
  const given = memory.reserve(bytes, where, fetcher)
  if (given instanceof Promise) throw new Error('it has to wait')
  return given
}

test('concurrent reads share the free memory', () => {
  const memory = new ResponseMemory(4 * MIB)
  const first = reserveNow(memory, 3 * MIB)
  expect(reserveNow(memory, 3 * MIB).bytes).toBe(MIB)
  expect(reserveNow(memory, 3 * MIB).bytes).toBe(FAIR_SHARE_BYTES)
  expect(memory.bytes).toBe(4 * MIB + FAIR_SHARE_BYTES)
  first.settle(1_000)
  expect(memory.bytes).toBe(MIB + FAIR_SHARE_BYTES + 1_000)
  expect(reserveNow(memory, 100).bytes).toBe(100)
})

test('a hit is counted when the limit is passed, and not again while it stays exceeded', () => {
  const memory = new ResponseMemory(MIB)
  for (let i = 0; i < 3; i++) reserveNow(memory, MIB).settle(MIB)
  expect(memory.timesExhausted).toBe(1)
})

test('when memory is full, a few reads run at a time and in order, but cached records need not wait', async () => {
  const memory = new ResponseMemory(MIB)
  memory.add(MIB)
  const under = Array.from({ length: 8 }, () => reserveNow(memory, MIB))
  const order: string[] = []
  const waiting = ['a', 'b'].map(async name => {
    const reservation = await memory.reserve(MIB, inFile, fetcher)
    order.push(name)
    return reservation
  })
  expect(reserveNow(memory, MIB, inMemory).bytes).toBe(FAIR_SHARE_BYTES)
  await Promise.resolve()
  expect(order).toEqual([])
  under[3]!.settle(0)
  const first = await waiting[0]!
  expect(order).toEqual(['a'])
  expect(first.bytes).toBe(FAIR_SHARE_BYTES)
  first.settle(0)
  ;(await waiting[1]!).settle(0)
  for (const [index, one] of under.entries()) if (index !== 3) one.settle(0)
  expect(memory.bytes).toBe(MIB + FAIR_SHARE_BYTES)
  for (let i = 0; i < 8; i++) reserveNow(memory, MIB)
  expect(memory.reserve(MIB, inFile, fetcher)).toBeInstanceOf(Promise)
})

test.each([60, 600])(
  '%i fetches of one byte that each find a huge batch stay below the critical level',
  async count => {
    const memory = new ResponseMemory(32 * MIB)
    let served = 0
    const fetch = async () => {
      const reservation = await memory.reserve(1, inFile, fetcher)
      reservation.settle(20 * MIB)
      served++
    }
    for (let i = 0; i < count; i++) void fetch()
    for (let sent = 0; sent < count; sent++) {
      await new Promise(setImmediate)
      expect(memory.isCritical).toBe(false)
      memory.add(-20 * MIB)
    }
    expect([served, memory.bytes]).toEqual([count, 0])
  },
)

test('clients take turns at reading, and a fetch stops waiting when its connection closes', async () => {
  const memory = new ResponseMemory(32 * MIB)
  const [first] = Array.from({ length: 8 }, () => reserveNow(memory, 1))
  const closing = Promise.withResolvers<void>()
  const onClose = (run: () => void) => {
    void closing.promise.then(run)
    return () => {}
  }
  const order: string[] = []
  const reads = ['ann', 'ann', 'ann', 'bob', 'gone'].map(async user => {
    const connection = { ...fetcher, user, isClosed: user === 'gone', onClose }
    const reservation = await memory.reserve(1, inFile, connection)
    order.push(user)
    reservation.settle(0)
  })
  closing.resolve()
  await closing.promise
  first!.settle(0)
  await Promise.all(reads)
  expect([order, memory.bytes]).toEqual([['gone', 'ann', 'bob', 'ann', 'ann'], 7])
})
