/**
 * Counts the work of a store with regions while many requests compete.
 *
 * @module-tag system
 */
import { beforeEach, expect, test, vi } from 'vitest'
import { MemoryRegions } from '../../../test/support/fakes/memory-regions.ts'
import { nextTurn } from '../../base/clock.ts'
import { completeMessage, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { findBlocker } from '../machine/locks.ts'
import { TxnLock } from '../machine/shard-messages.ts'
import { Compare, CompareResult, PutRequest, RequestOp, TxnRequest } from '../messages.ts'
import { txnFootprintOf } from '../mvcc/footprint.ts'
import { spanOf } from '../mvcc/keys.ts'
import { ALL_KEYS, storedSpan } from '../mvcc/spans.ts'
import { LockQueue } from './lock-queue.ts'
import { RoutedView } from './routed-reads.ts'

let world: MemoryRegions
beforeEach(async () => {
  world = await MemoryRegions.open()
})

const b = (text: string) => Buffer.from(text)
const RANGE = { key: b('h'), rangeEnd: b('i') }
const times = <T>(length: number, make: (index: number) => T) => Array.from({ length }, (_, at) => make(at))
const putOf = (key: string) =>
  completeMessage(RequestOp, { put: completeMessage(PutRequest, { key: b(key) }) })

/** Fills `RANGE` with one key for each page. */
const fillPages = (count: number) =>
  world.finish(
    Promise.all(times(count, at => world.store.put({ key: b(`h${at}`), value: Buffer.alloc(256 << 10) }))),
  )

/** Returns a copy of an object that reports each read of a field. */
const observed = <T extends object>(object: T, field: keyof T, onRead: () => void): T => ({
  ...object,
  get [field]() {
    onRead()
    return object[field]
  },
})

test.each([50, 200])('each of %i waiters for one key is compared with only a few others', async count => {
  const queue = new LockQueue(world.regionOf(1).machine, world.clock, world.store.routing.router.turns)
  let accesses = 0
  const writes = new Proxy([spanOf(b('h'))], { get: (...wanted) => ++accesses && Reflect.get(...wanted) })
  const order: number[] = []
  const run = (age: number) =>
    queue.run({ reads: [], writes }, age, 0, () => nextTurn(world.clock).then(() => order.push(age)))
  await world.finish(Promise.all(times(count, run)))
  expect(order).toEqual(times(count, age => age))
  expect(accesses).toBeLessThan(5 * count)
})

test.each([10, 1_000])('the spans of a command are read once, not for each of %i locks', count => {
  let accesses = 0
  const writes = times(100, at => observed(spanOf(b(`h${at}`)), 'from', () => accesses++))
  const lockOn = (key: string) => completeMessage(TxnLock, { writes: [storedSpan(spanOf(b(key)))] })
  const locks = [...times(count, at => lockOn(`h${at}x`)), lockOn('h7')]
  expect(findBlocker(locks, { reads: [], writes })).toBe(locks.at(-1))
  expect(accesses).toBe(100)
})

test('comparisons end when their client has gone, and their locks are released', async () => {
  await fillPages(1)
  const caller = { hasGone: false, timeoutMs: undefined }
  let scans = 0
  for (let count = 0; count < 50; count++)
    world.intercept(
      ({ read }) => read?.versions,
      serve => {
        caller.hasGone = ++scans >= 3
        return serve()
      },
    )
  const compare = times(50, () => completeMessage(Compare, { ...RANGE, result: CompareResult.GREATER }))
  const transaction = world.store.transact({ compare, success: [putOf('q')] }, undefined, { caller })
  await expect(world.finish(transaction)).rejects.toMatchObject({ error: 'TIMED_OUT' })
  await world.clock.advance(50)
  expect([scans, world.store.routing.stats.locks]).toEqual([3, 0])
})

test.each([[['h']], [['a', 'h']]])(
  'a write of %j is not tried again after its client has gone',
  async keys => {
    const decide = world.hold('request', ({ command }) => command?.decide)
    await world.waits(world.store.transact({ success: [putOf('h'), putOf('q')] }))
    const caller = { hasGone: false, timeoutMs: undefined }
    const write = world.store.transact({ success: keys.map(putOf) }, undefined, { caller })
    expect(await world.waits(write)).toBe(true)
    caller.hasGone = true
    expect(await world.waits(write, 1_500)).toBe(false)
    decide()
  },
)

test('long scans wait on their broker, so a region has only a few of their pages to read', async () => {
  await fillPages(2)
  const { promise: resumed, resolve: resume } = Promise.withResolvers<void>()
  let pages = 0
  for (let count = 0; count < 20; count++)
    world.intercept(
      ({ read }) => read?.versions && !read.span!.from.equals(RANGE.key),
      serve => {
        pages++
        return resumed.then(serve)
      },
    )
  const scans = Promise.all(times(20, () => world.store.range({ ...RANGE, maxModRevision: 1 })))
  await world.waits(scans)
  expect(pages).toBe(8)
  expect((await world.finish(world.store.range({ key: b('h1'), keysOnly: true }))).count).toBe(1)
  resume()
  expect((await world.finish(scans)).map(({ count }) => count)).toEqual(times(20, () => 2))
})

test('the many keys of a lease are not kept in memory, and each reading yields the same ones', async () => {
  const { store } = world
  await store.propose({ grant: { lease: 7n, ttl: 600 } })
  const keys = ['a', 'h', 'q'].flatMap(first => times(3, at => `${first}${at}`.padEnd(30_000)))
  await world.finish(Promise.all(keys.map(key => store.put({ key: b(key), lease: 7n }))))
  await world.finish(store.put({ key: b('i') }))
  const listing = await world.finish(store.listKeysOf(7n))
  const read = async () => (await world.finish(Array.fromAsync(listing.read()))).flat()
  const first = await read()
  await world.finish(store.deleteRange(RANGE))
  const second = await read()
  expect([first.map(String), second.map(String)]).toEqual([keys, keys])
  expect(second[0] === first[0]).toBe(false)
})

test('a prefetch does not keep a large value from every region', async () => {
  const { store } = world
  const keys = ['a', 'h', 'q'].map(b)
  await world.finish(Promise.all(keys.map(key => store.put({ key, value: Buffer.alloc(600_000) }))))
  const view = new RoutedView(store.routing.router, { revision: store.revision })
  await world.finish(view.prefetch(keys))
  const ask = vi.spyOn(store.routing.router, 'ask')
  const versions = await world.finish(Promise.all(keys.map(key => view.get(key))))
  expect(versions.map(version => version?.key)).toEqual(keys)
  expect(ask.mock.calls.filter(([, { read }]) => read)).toHaveLength(2)
})

test('many overlapping ranges of a transaction are routed as one', () => {
  const compare = times(10, () => ['ce', 'ad', 'bc', 'x\0', 'yz'])
    .flat()
    .map(([from, to]) => completeMessage(Compare, { key: b(from!), rangeEnd: b(to!) }))
  const { reads } = txnFootprintOf({ compare, success: [], failure: [] })
  expect(reads).toEqual([{ from: b('a'), to: b('e') }, { from: b('x') }])
})

test('each region stores only its own writes of a transaction', async () => {
  const prepared: string[] = []
  world.intercept(
    ({ command }) => void (command?.prepare && prepared.push(`${txnFootprintOf(command.prepare.txn!).keys}`)),
    serve => serve(),
  )
  const nest = (txn: Partial<TxnRequest>) =>
    completeMessage(RequestOp, { txn: encodeMessage(TxnRequest, txn) })
  const compare = [completeMessage(Compare, { key: b('h'), result: CompareResult.GREATER })]
  const success = [
    nest({ success: [putOf('h')] }),
    nest({ compare, success: [putOf('q')], failure: [putOf('r')] }),
  ]
  await world.finish(world.store.transact({ success }))
  expect(prepared).toEqual(['h', 'q,r'])
  const { kvs } = await world.finish(world.store.range({ key: b('a'), rangeEnd: b('z') }))
  expect(kvs!.map(({ key }) => `${key}`)).toEqual(['h', 'r'])
})

test.each([50_000, 600_000])(
  'changes of %i bytes are merged in parts that do not grow with the regions',
  async bytes => {
    const keys = times(Math.ceil(1.8e6 / bytes), at => `${'qah'[at % 3]}${at}`)
    for (const key of keys) await world.finish(world.store.put({ key: b(key), value: Buffer.alloc(bytes) }))
    const view = new RoutedView(world.store.routing.router, { revision: world.store.revision })
    const parts = await world.finish(
      Array.fromAsync(view.changes(ALL_KEYS, { modRevision: 2, change: 0 }, false)),
    )
    expect(parts.flat().map(({ key }) => `${key}`)).toEqual(keys)
    expect(Math.max(...parts.map(({ length }) => length * bytes))).toBeLessThanOrEqual(600_000)
  },
)

/** Grants leases that each have one key. */
const grantLeases = (prefix: string, ids: readonly bigint[]) =>
  world.finish(
    Promise.all(
      ids.map(async lease => {
        await world.store.propose({ grant: { lease, ttl: 600 } })
        await world.store.put({ key: b(`${prefix}${lease}`), lease })
      }),
    ),
  )

test.each([40, 100])('%i leases end in turns, and hold up no lease of another region', async count => {
  const ids = times(count, at => BigInt(at + 2))
  await grantLeases('h', ids)
  await grantLeases('q', [1n])
  const resumes = ids.map(() =>
    world.hold('response', ({ region, command }) => region === 1 && command?.prepare),
  )
  const revoked = Promise.all(ids.map(lease => world.store.revoke(lease)))
  await world.waits(revoked, 300)
  expect(world.store.routing.stats.locks).toBe(32)
  expect(await world.waits(world.store.revoke(1n))).toBe(false)
  for (const resume of resumes) resume()
  await world.finish(revoked)
  expect((await world.finish(world.store.range(RANGE))).count).toBe(0)
})

test('a region that is behind does not append the prepares that have waited too long', async () => {
  const { machine } = world.regionOf(1)
  const { promise: resumed, resolve: resume } = Promise.withResolvers<void>()
  const apply = machine.apply.bind(machine)
  machine.apply = (...command) => resumed.then(() => apply(...command))
  const { committedEnd } = world.logs[1]!
  const writes = Promise.all(
    times(140, at => world.store.transact({ success: [putOf(`h${at}`), putOf(`q${at}`)] })),
  )
  await world.waits(writes, 1_500)
  expect(world.logs[1]!.committedEnd - committedEnd).toBe(128)
  resume()
  await world.finish(writes)
  expect(world.store.routing.stats.retries.aborted).toBe(12)
  expect((await world.finish(world.store.range(RANGE))).count).toBe(140)
})
