import { expect, test, vi } from 'vitest'
import { openMemoryRegion, storeOf } from '../../../test/support/fakes/memory-region.ts'
import { KvLocks } from './locks.ts'

const NAME = Buffer.from('lock')
const NO_VALUE = Buffer.alloc(0)

async function openLocks() {
  const { region, clock } = await openMemoryRegion()
  const store = storeOf(region, clock)
  const locks = new KvLocks(store)
  /** Lets the store work until a promise has settled. */
  const finish = async <T>(promise: Promise<T>): Promise<T> => {
    let isOver = false
    const over = () => (isOver = true)
    promise.then(over, over)
    while (!isOver) await clock.settle()
    return promise
  }
  const join = async (lease: bigint) => {
    await finish(region.propose({ grant: { lease, ttl: 60 } }))
    return (await finish(locks.join(NAME, lease, NO_VALUE))).place
  }
  const keys = async () => {
    const { kvs } = await finish(store.range({ key: Buffer.from('lock/'), rangeEnd: Buffer.from('lock0') }))
    return kvs!.map(({ key }) => String(key))
  }
  return { region, store, locks, clock, finish, join, keys }
}

test('the oldest place has the turn, then the next one', async () => {
  const { locks, clock, finish, join } = await openLocks()
  const [first, second, third] = [await join(0xan), await join(0xbn), await join(0xcn)]
  const { signal } = new AbortController()
  const order: string[] = []
  const wait = (name: string, place: typeof first) =>
    locks.whenFirst(NAME, place, signal).then(revision => order.push(`${name} ${revision !== undefined}`))
  const all = [wait('third', third), wait('second', second), wait('first', first)]
  await clock.settle()
  expect(order).toEqual(['first true'])
  await finish(locks.leave(first))
  await finish(all[1]!)
  expect(order).toEqual(['first true', 'second true'])
  await finish(locks.leave(second))
  await finish(all[0]!)
  expect(order).toEqual(['first true', 'second true', 'third true'])
})

test('a participant that stops waiting gives up its place, and the later ones move up', async () => {
  const { locks, clock, finish, join, keys } = await openLocks()
  const [, second, third] = [await join(0xan), await join(0xbn), await join(0xcn)]
  const gone = new AbortController()
  const waiting = locks.whenFirst(NAME, second, gone.signal)
  const patient = locks.whenFirst(NAME, third, new AbortController().signal)
  await clock.settle()
  gone.abort()
  await expect(finish(waiting)).rejects.toThrow('aborted')
  expect(await keys()).toEqual(['lock/a', 'lock/c'])
  await finish(locks.leave({ key: Buffer.from('lock/a'), revision: 2 }))
  expect(await finish(patient)).toBe(6)
})

test('a place that is lost with its lease never gets the turn', async () => {
  const { region, locks, clock, finish, join } = await openLocks()
  const [, second] = [await join(0xan), await join(0xbn)]
  const waiting = locks.whenFirst(NAME, second, new AbortController().signal)
  await clock.settle()
  await finish(region.propose({ revoke: { lease: 0xbn } }))
  expect(await finish(waiting)).toBeUndefined()
  await expect(finish(locks.update(second, 0xbn, NO_VALUE))).rejects.toThrow('election: not leader')
})

test('an observer sees each leader, and what it proclaims', async () => {
  const { locks, finish, join } = await openLocks()
  const stop = new AbortController()
  const leaders = locks.observe(NAME, stop.signal)[Symbol.asyncIterator]()
  const next = async () => {
    const { value } = await finish(Promise.resolve(leaders.next()))
    return value && `${value.kv.key}=${value.kv.value}`
  }
  const first = next()
  const place = await join(0xan)
  expect(await first).toBe('lock/a=')
  const second = next()
  await finish(locks.update(place, 0xan, Buffer.from('x')))
  expect(await second).toBe('lock/a=x')
  await join(0xbn)
  const third = next()
  await finish(locks.leave(place))
  expect(await third).toBe('lock/b=')
  const end = next()
  stop.abort()
  expect(await end).toBeUndefined()
})

test('the search for the leader ends when its client has gone', async () => {
  const { region, store, locks, finish } = await openLocks()
  const put = (_: unknown, index: number) => store.put({ key: Buffer.from(`lock/${index}`) })
  await finish(Promise.all(Array.from({ length: 600 }, put)))
  const caller = { hasGone: false, timeoutMs: undefined }
  const visit = vi.spyOn(region.machine.readScheduler, 'visit')
  await finish(locks.findFirst(NAME, caller))
  const steps = visit.mock.calls.length
  visit.mockClear().mockImplementation(() => {
    caller.hasGone = true
    return undefined
  })
  await expect(finish(locks.findFirst(NAME, caller))).rejects.toThrow('timed out')
  expect(visit.mock.calls.length).toBeLessThan(steps)
  visit.mockClear()
  await expect(finish(locks.findFirst(NAME, caller))).rejects.toThrow('timed out')
  expect(visit).not.toHaveBeenCalled()
})
