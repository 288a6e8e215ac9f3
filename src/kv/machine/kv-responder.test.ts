/**
 * @module-tag system
 */

import { expect, test } from 'vitest'
import { allOf, keyOf, MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { StreamedMessage } from '../../protocol/protobuf/streamed-message.ts'
import { SortOrder, SortTarget, TxnRequest } from '../messages.ts'
import type { RangePart } from '../mvcc/range.ts'

const MEGABYTE = Buffer.alloc(1 << 20, 'x')
const call = { headerOf: (revision: number) => ({ revision }) }

async function openLarge(count: number) {
  const one = await MemoryStore.open({ limits: { requestMemory: 8 << 20 } })
  await one.fill(count, { value: MEGABYTE })
  return one
}

async function streamAll({ store }: MemoryStore) {
  const response = await store.serveRange(allOf(), undefined, call)
  if (!(response instanceof StreamedMessage)) throw new Error('the response is in memory')
  return response
}

test('a response that is larger than the memory for requests comes in small parts', async () => {
  const one = await openLarge(20)
  const response = await streamAll(one)
  const sizes: number[] = []
  for await (const { kvs } of response.parts() as AsyncIterable<Partial<RangePart>>)
    if (kvs) sizes.push(kvs.length)
  expect(sizes).toEqual(Array.from({ length: 20 }, () => 1))
  response.release()
  expect(one.engine.stats().openSnapshots).toBe(0)
})

test('all parts show the revision of the request, also after a compaction', async () => {
  const one = await openLarge(3)
  const response = await streamAll(one)
  const seen: unknown[] = []
  for await (const { kvs, count } of response.parts() as AsyncIterable<Partial<RangePart>>) {
    seen.push(...(kvs ?? []).map(({ modRevision }) => modRevision), ...(count ? [`${count} keys`] : []))
    await one.store.put({ key: keyOf(2) })
    await one.store.put({ key: keyOf(9) })
    await one.store.compact(one.store.revision)
    await one.region.cleaner.run()
  }
  expect(seen).toEqual([2, 3, 4, '3 keys'])
})

test('a response that is released is read no further', async () => {
  const one = await openLarge(5)
  const response = await streamAll(one)
  const readOn = async () => {
    for await (const _ of response.parts()) response.release()
  }
  await expect(readOn()).rejects.toThrow('server stopped')
})

test.each([SortTarget.KEY, SortTarget.MOD, SortTarget.CREATE])(
  'the last of many large values is served in order %i',
  async sortTarget => {
    const { store } = await openLarge(12)
    const response = await store.range({ ...allOf(), limit: 1, sortOrder: SortOrder.DESCEND, sortTarget })
    expect([response.kvs!.map(({ key }) => key), response.more, response.count]).toEqual([
      [keyOf(11)],
      true,
      12,
    ])
  },
)

test('a page for a caller in this process ends at its size, and says that there is more', async () => {
  const one = await openLarge(5)
  const { kvs, more } = await one.store.page(allOf(), undefined, 3 << 20)
  expect([kvs!.length, more, one.engine.stats().openSnapshots]).toEqual([3, true, 0])
  expect((await one.store.page(allOf(), undefined, 5 << 20)).more).toBe(false)
})

test('a large sort does not wait for the clients of others', async () => {
  const one = await MemoryStore.open()
  await one.fill(3, { value: MEGABYTE })
  const byValue = { ...allOf(), sortTarget: SortTarget.VALUE }
  for (let reader = 0; reader < 3; reader++) {
    const response = (await one.store.serveRange(byValue, undefined, call)) as StreamedMessage
    const parts = response.parts()[Symbol.asyncIterator]()
    await parts.next() // the header
    await parts.next()
  }
  expect((await one.store.range(byValue)).kvs).toHaveLength(3)
})

test('transactions with many operations wait for each other, although they are small', async () => {
  const one = await MemoryStore.open({ limits: { requestMemory: 1 << 20 } })
  const success = Array.from({ length: 128 }, () => ({ range: allOf() }))
  const append = one.log.append.bind(one.log)
  let most = 0
  one.log.append = commands => {
    most = Math.max(most, one.region.pendingCount)
    return append(commands)
  }
  await Promise.all(Array.from({ length: 12 }, () => one.transact({ success })))
  expect([most, one.engine.stats().openSnapshots]).toEqual([3, 0])
})

test('a transaction that repeats a large range gets an error in place of its response', async () => {
  const memory = await openLarge(4)
  const ranges = Array.from({ length: 40 }, (_, index) => ({ range: { ...allOf(), limit: 10 + index } }))
  const answered = memory.transact({ success: [...ranges, { put: { key: keyOf(9) } }] }).then(() => true)
  await expect(answered).rejects.toThrow('larger than max: the transaction was applied')
  expect((await memory.store.range({ key: keyOf(9) })).count).toBe(1)
  expect(memory.engine.stats().openSnapshots).toBe(0)
})

test('repeated scans count although their filter returns no keys', async () => {
  const memory = await MemoryStore.open()
  await memory.fill(2_000)
  const success = Array(127).fill({ range: { ...allOf(), minModRevision: 1e9 } })
  await expect(memory.transact({ success }).then(() => true)).rejects.toThrow('larger than max')
})

test('distinct ranges, and one large range among small ones, may exceed the budget for repeats', async () => {
  const memory = await openLarge(70)
  const distinct = Array.from({ length: 70 }, (_, index) => ({
    key: keyOf(index),
    rangeEnd: keyOf(index + 1),
  }))
  const counts = Array(5).fill({ ...allOf(), countOnly: true })
  for (const ranges of [distinct, [...counts, allOf()]]) {
    const { responses } = await memory.transact({ success: ranges.map(range => ({ range })) })
    expect(responses!.flatMap(({ range }) => range!.kvs ?? []).length).toBe(70)
  }
})

test('repeated scans count the values that they read and do not return', async () => {
  const memory = await openLarge(4)
  const success = Array(40).fill({ range: { ...allOf(), keysOnly: true } })
  await expect(memory.transact({ success }).then(() => true)).rejects.toThrow('larger than max')
})

test('a transaction may count a range in each operation, but not in thousands of nested ones', async () => {
  const memory = await MemoryStore.open()
  await memory.fill(600)
  const counts = (length: number) => Array(length).fill({ range: { ...allOf(), countOnly: true } })
  expect((await memory.transact({ success: counts(128) })).responses).toHaveLength(128)
  const success = Array(30).fill({ txn: encodeMessage(TxnRequest, { success: counts(80) }) })
  await expect(memory.transact({ success }).then(() => true)).rejects.toThrow('larger than max')
})
