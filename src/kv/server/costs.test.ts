/**
 * Runs every operation in a small store and in a large one, and compares the work of their engines. A new
 * operation needs a line here.
 *
 * @module-tag system
 */
import { beforeAll, expect, test } from 'vitest'
import { allOf, keyOf, MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { completeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { CompareTarget, RangeRequest, RequestOp, SortOrder, SortTarget } from '../messages.ts'

const SIZES = [640, 5_120]
const value = Buffer.from('value')
const BEAT = keyOf(300)
const page = { key: keyOf(256), rangeEnd: allOf().rangeEnd, limit: 100 }

interface Sized {
  readonly one: MemoryStore
  readonly size: number
  /** The revision after the keys were put for the first time. */
  readonly old: number
}
const stores: Sized[] = []

/** A store has `size` keys, leases and former keys, and a key with `size` versions. */
beforeAll(async () => {
  for (const size of SIZES) {
    const one = await MemoryStore.open()
    const many = <T>(make: (i: number) => T) => Array.from({ length: size }, (_, i) => make(i))
    await one.commit(many(i => ({ grant: { lease: BigInt(i + 1), ttl: 60 } })))
    await one.fill(size, { value })
    const old = one.store.revision
    await one.fill(size, { prefix: 'gone/' })
    await one.store.deleteRange(allOf('gone/'))
    await one.fill(size, { value, prefix: 'key/new/' })
    await one.commit(many(() => ({ txn: { success: [{ put: { key: BEAT, value } }] } })))
    // The first count builds the index.
    await one.store.range({ ...allOf(), countOnly: true })
    stores.push({ one, size, old })
  }
})

type Operation = (sized: Sized) => Promise<unknown>

const constant: Readonly<Record<string, Operation>> = {
  'a get': ({ one }) => one.store.range({ key: BEAT }),
  'a get at an old revision': ({ one, old }) => one.store.range({ key: BEAT, revision: old }),
  'a page': ({ one }) => one.store.range(page),
  'a page at an old revision': ({ one, old }) => one.store.range({ ...page, revision: old }),
  'a page in ascending order': ({ one }) => one.store.range({ ...page, sortOrder: SortOrder.ASCEND }),
  'the last key': ({ one }) => one.store.range({ ...allOf(), limit: 1, sortOrder: SortOrder.DESCEND }),
  'a count': ({ one }) => one.store.range({ ...allOf(), countOnly: true }),
  'a count at an old revision': ({ one, old }) =>
    one.store.range({ ...allOf(), countOnly: true, revision: old }),
  'a put': ({ one }) => one.store.put({ key: BEAT, value, prevKv: true }),
  'a put with a lease and a session': ({ one }) =>
    one.store.put({ key: keyOf(1), lease: 1n }, { lease: 2n, sequence: 1 }),
  'a deletion of a key': ({ one }) => one.store.deleteRange({ key: keyOf(2) }),
  'a deletion of ten keys': ({ one }) => one.store.deleteRange({ key: keyOf(10), rangeEnd: keyOf(20) }),
  'a comparison and a put': ({ one }) =>
    one.transact({ compare: [{ key: BEAT, target: CompareTarget.MOD }], failure: [{ put: { key: BEAT } }] }),
  'a transaction that reads a page': ({ one }) => one.transact({ success: [{ range: page }] }),
  'a lock among many that were released': ({ one }) => {
    const first = { ...allOf('gone/'), limit: 1, sortTarget: SortTarget.CREATE }
    return one.transact({ success: [{ put: { key: keyOf(1, 'gone/') } }, { range: first }] })
  },
  'the grant of a lease': ({ one }) => one.store.propose({ grant: { lease: -1n, ttl: 60 } }),
  'the renewal of a lease': ({ one }) => one.region.askForLease(3n, true),
  'the end of a lease': ({ one }) => one.store.propose({ revoke: { lease: 1n } }),
}

/** The last ones change the stores. */
const linear: Readonly<Record<string, Operation>> = {
  'a read of all keys': ({ one }) => one.store.range(allOf()),
  'a read of all keys at an old revision': ({ one, old }) => one.store.range({ ...allOf(), revision: old }),
  'a read of all keys by their age': ({ one }) => one.store.range({ ...allOf(), sortTarget: SortTarget.MOD }),
  'a comparison of all keys': ({ one }) =>
    one.transact({ compare: [{ ...allOf(), target: CompareTarget.LEASE }] }),
  'a deletion of all keys': ({ one }) => one.store.deleteRange({ ...allOf(), prevKv: true }),
  'a compaction': async ({ one }) => {
    await one.store.compact(one.store.revision)
    await one.region.cleaner.run()
  },
}

async function growthOf(operation: Operation): Promise<number> {
  const costs = []
  for (const sized of stores) costs.push(await sized.one.costOf(() => operation(sized)))
  const [small, large] = costs
  return Math.max((large!.reads + 1) / (small!.reads + 1), (large!.bytes + 1) / (small!.bytes + 1))
}

test.each(Object.entries(constant))(
  '%s costs the same in a store of eight times the size',
  async (_, run) => {
    expect(await growthOf(run)).toBeLessThan(1.5)
  },
)

test.each(Object.entries(linear))('%s costs about eight times as much there', async (_, run) => {
  expect(await growthOf(run)).toBeLessThan(12)
})

test('the reads of a transaction end when its client has gone', async () => {
  const one = await MemoryStore.open()
  await one.fill(2_000, { value: Buffer.alloc(200) })
  const success = Array(16).fill(
    completeMessage(RequestOp, { range: completeMessage(RangeRequest, allOf()) }),
  )
  const readsOf = async (leaves: boolean) => {
    const caller = { hasGone: false, timeoutMs: undefined }
    // The header is the first thing that a response needs.
    const headerOf = (revision: number) => {
      caller.hasGone = leaves
      return { revision }
    }
    const serve = () => one.store.serveTxn({ compare: [], success, failure: [] }, { caller, headerOf })
    return (await one.costOf(() => serve().catch(() => {}))).reads
  }
  expect(await readsOf(true)).toBeLessThan((await readsOf(false)) / 10)
})
