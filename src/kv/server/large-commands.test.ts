/**
 * @module-tag system
 */
import { describe, expect, test } from 'vitest'
import { MemoryRegionLog } from '../../../test/support/fakes/memory-region-log.ts'
import { allOf, keyOf, MemoryStore } from '../../../test/support/fakes/memory-store.ts'
import { decodeStored, encodeMessage } from '../../protocol/protobuf/protobuf-message.ts'
import { encodeCommand } from '../machine/command.ts'
import { checkKv } from '../machine/kv-check.ts'
import { CompareResult, CompareTarget, TxnRequest, TxnResponse } from '../messages.ts'

const MEGABYTE = Buffer.alloc(1 << 20, 'x')
const put = { key: Buffer.from('other'), value: Buffer.from('1') }
const keysOf = (count: number) => Array.from({ length: count }, (_, i) => keyOf(i))

test('a session goes on after a response with 20,000 keys, also from the log', async () => {
  const one = await MemoryStore.open()
  await one.fill(20_000, { value: Buffer.from('job') })
  await one.store.propose({ grant: { lease: 1n, ttl: 60 } })
  const read = () => one.transact({ success: [{ put }, { range: allOf() }] }, { lease: 1n, sequence: 1 })
  const first = encodeMessage(TxnResponse, await read())
  expect(decodeStored(TxnResponse, first).responses[1]!.range!.kvs).toHaveLength(20_000)
  await one.store.deleteRange(allOf())
  expect(encodeMessage(TxnResponse, await read()).equals(first)).toBe(true)
  const { header } = await one.store.put(put, { lease: 1n, sequence: 2 })
  expect((await MemoryStore.open({ log: one.log })).store.revision).toBe(header!.revision)
})

test('the end of a lease with large values is written in small parts', async () => {
  const one = await MemoryStore.open()
  await one.store.propose({ grant: { lease: 1n, ttl: 60 } })
  await one.fill(20, { value: MEGABYTE, lease: 1n })
  expect(await one.largestWriteOf(() => one.store.propose({ revoke: { lease: 1n } }))).toBeLessThan(4 << 20)
  expect((await one.store.range(allOf())).count).toBe(0)
})

test('many small commands that replace large values do not share one batch', async () => {
  const one = await MemoryStore.open()
  await one.fill(10, { value: MEGABYTE })
  const work = () => Promise.all(keysOf(10).map(key => one.store.deleteRange({ key })))
  expect(await one.largestWriteOf(work)).toBeLessThan(4 << 20)
})

test.each([
  { what: 'deletes', operation: (key: Buffer) => ({ deleteRange: { key, prevKv: true } }) },
  { what: 'replaces', operation: (key: Buffer) => ({ put: { key, prevKv: true } }) },
  { what: 'copies', operation: (key: Buffer) => ({ put: { key, prevKv: true, ignoreValue: true } }) },
])(
  'a small transaction that $what large values is written in parts, and returns them',
  async ({ operation }) => {
    const one = await MemoryStore.open()
    await one.fill(12, { value: MEGABYTE })
    const { revision } = one.store
    const largest = await one.largestWriteOf(async () => {
      const { responses, header } = await one.transact({ success: keysOf(12).map(key => operation(key)) })
      const previous = responses!.map(one => one.put?.prevKv ?? one.deleteRange!.prevKvs![0]!)
      expect(previous.map(({ key, value }) => [key, value!.length])).toEqual(
        keysOf(12).map(key => [key, 1 << 20]),
      )
      expect(header!.revision).toBe(revision + 1)
    })
    expect(largest).toBeLessThan(5 << 20)
    expect(one.engine.stats().openSnapshots).toBe(0)
  },
)

test('a transaction deletes any number of keys, and each of its reads sees its own moment', async () => {
  const one = await MemoryStore.open()
  await one.fill(10_100)
  const count = { range: { ...allOf(), countOnly: true } }
  const some = { key: keyOf(50), rangeEnd: allOf().rangeEnd, prevKv: true }
  const inner = encodeMessage(TxnRequest, { success: [{ deleteRange: some }, count] })
  const { responses } = await one.transact({
    success: [count, { txn: inner }, { put: { key: keyOf(-1) } }, count],
  })
  const nested = decodeStored(TxnResponse, Buffer.from(responses![1]!.txn!)).responses
  const counts = [responses![0]!, nested[1]!, responses![3]!].map(({ range }) => range!.count)
  expect(counts).toEqual([10_100, 50, 51])
  expect(nested[0]!.deleteRange!.deleted).toBe(10_050)
  expect(nested[0]!.deleteRange!.prevKvs).toHaveLength(10_050)
})

test('a transaction that would fail after a large deletion changes nothing', async () => {
  const one = await MemoryStore.open()
  await one.fill(2_000)
  const success = [{ deleteRange: allOf() }, { put: { ...put, lease: 9n } }]
  await expect(one.transact({ success })).rejects.toThrow('requested lease not found')
  expect((await one.store.range({ ...allOf(), countOnly: true })).count).toBe(2_000)
})

test('a store is consistent, and shows nothing new, between the parts of a transaction', async () => {
  const one = await MemoryStore.open()
  await one.fill(2_000)
  const { machine } = one.region
  const problems: string[] = []
  const looks: Promise<unknown>[] = []
  machine.onPart = () => {
    const snapshot = one.engine.snapshot()
    looks.push(checkKv({ ...one.engine, ...snapshot } as never, problem => problems.push(problem)))
  }
  await one.transact({ success: [{ put }, { deleteRange: allOf() }] })
  expect(looks.length).toBeGreaterThan(1)
  for (const look of looks) expect(await look).toMatchObject({ keys: 2_000 })
  expect(problems).toEqual([])
})

describe('work that the size of a request does not show is refused before anything changes', () => {
  test('if it copies more than 64 MiB', async () => {
    const one = await MemoryStore.open()
    await one.fill(65, { value: MEGABYTE })
    const { revision } = one.store
    const success = keysOf(65).map(key => ({ put: { key, ignoreValue: true } }))
    await expect(one.transact({ success })).rejects.toThrow('change fewer keys at once')
    expect(one.store.revision).toBe(revision)
  })

  test('if it compares more than 256 MiB', async () => {
    const one = await MemoryStore.open()
    await one.fill(3, { value: MEGABYTE })
    const exists = { ...allOf(), target: CompareTarget.VERSION, result: CompareResult.GREATER }
    const compare = (length: number) => one.transact({ compare: Array.from({ length }, () => exists) })
    expect((await compare(85)).succeeded).toBe(true)
    await expect(compare(86)).rejects.toThrow('a transaction can compare')
  })
})

test('the quota counts the values that a small request copies', async () => {
  const one = await MemoryStore.open({ limits: { quota: 8 << 20 } })
  await one.fill(1, { value: MEGABYTE })
  const copy = async () => {
    for (let i = 0; i < 20; i++) await one.store.put({ key: keyOf(0), ignoreValue: true })
  }
  await expect(copy()).rejects.toThrow('database space exceeded')
})

test('a repeated write whose keys are compacted says that it was carried out', async () => {
  const one = await MemoryStore.open()
  await one.fill(1, { value: MEGABYTE })
  await one.store.propose({ grant: { lease: 1n, ttl: 60 } })
  const write = () => one.store.put({ key: keyOf(0), prevKv: true }, { lease: 1n, sequence: 1 })
  const { header } = await write()
  expect((await write()).prevKv!.value).toHaveLength(MEGABYTE.length)
  await one.store.compact(header!.revision!)
  await expect(write()).rejects.toThrow('this write has already been applied')
  expect([one.store.revision, one.engine.stats().openSnapshots]).toEqual([header!.revision, 0])
})

test.each([
  { what: 'a new kind of command', command: Buffer.of(0xf2, 0x07, 0) },
  { what: 'a new field in a known command', command: Buffer.of(0x1a, 4, 0x08, 1, 0x78, 1) },
  { what: 'the rules of a later feature level', command: encodeCommand({ txn: {}, level: 99 }) },
  {
    what: 'the rules of an earlier level',
    command: encodeCommand({ txn: { success: [{ put }] }, level: 0 }),
  },
])('a replica stops at $what, and applies nothing after it', async ({ command }) => {
  const log = new MemoryRegionLog()
  const one = await MemoryStore.open({ log })
  await one.store.put(put)
  await log.append([{ origin: Buffer.alloc(0), command }])
  await expect(one.store.put(put)).rejects.toThrow('server stopped')
  expect(one.region.machine).toMatchObject({ appliedEnd: 1, revision: 2 })
})
