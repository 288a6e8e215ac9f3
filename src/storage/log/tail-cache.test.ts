import { expect, test } from 'vitest'
import { BufferPool, type BufferRef } from '../../base/buffer-pool.ts'
import { TailCache, type TailEntry } from './tail-cache.ts'

const KIB_64 = 64 << 10

interface Owner {
  dropped: number[]
  asked: number
}

function entryOf(owner: Owner, baseOffset: number, refs: BufferRef[], written = true): TailEntry {
  return {
    owner: {
      requestWriteOut: () => void owner.asked++,
      dropped: entry => void owner.dropped.push(entry.baseOffset),
    },
    segment: 0,
    position: baseOffset * 100,
    baseOffset,
    endOffset: baseOffset + 1,
    bytes: 100,
    parts: [Buffer.alloc(100)],
    refs,
    written,
  }
}

const newOwner = (): Owner => ({ dropped: [], asked: 0 })

test('counts each buffer once', () => {
  const pool = new BufferPool()
  const cache = new TailCache(10 * KIB_64)
  const slab = pool.acquire(KIB_64)
  slab.retain()
  const owner = newOwner()
  cache.add(entryOf(owner, 0, [slab]))
  cache.add(entryOf(owner, 1, [slab]))
  cache.add(entryOf(owner, 2, [pool.acquire(KIB_64), pool.acquire(KIB_64)]))
  expect(cache.bytes).toBe(3 * KIB_64)
})

test('entries of all logs leave in the order in which they came, and release their buffers', () => {
  const pool = new BufferPool()
  const cache = new TailCache(2 * KIB_64)
  const [one, other] = [newOwner(), newOwner()]
  cache.add(entryOf(one, 0, [pool.acquire(KIB_64)]))
  cache.add(entryOf(other, 5, [pool.acquire(KIB_64)]))
  cache.add(entryOf(one, 1, [pool.acquire(KIB_64)]))
  expect([one.dropped, other.dropped, cache.bytes, pool.freeBytes]).toEqual([[0], [], 2 * KIB_64, KIB_64])
  cache.add(entryOf(one, 2, [pool.acquire(2 * KIB_64)]))
  expect([one.dropped, other.dropped, cache.bytes]).toEqual([[0, 1], [5], 2 * KIB_64])
})

test('keeps a buffer until the last of its entries has left', () => {
  const pool = new BufferPool()
  const cache = new TailCache(2 * KIB_64)
  const slab = pool.acquire(KIB_64)
  slab.retain()
  const owner = newOwner()
  cache.add(entryOf(owner, 0, [slab]))
  cache.add(entryOf(owner, 1, [pool.acquire(KIB_64)]))
  cache.add(entryOf(owner, 2, [slab]))
  cache.add(entryOf(owner, 3, [pool.acquire(KIB_64)]))
  expect([owner.dropped, cache.bytes]).toEqual([[0, 1], 2 * KIB_64])
})

test('keeps an entry that is not written yet, and asks its log to write it', () => {
  const pool = new BufferPool()
  const cache = new TailCache(KIB_64)
  const owner = newOwner()
  const unwritten = entryOf(owner, 0, [pool.acquire(KIB_64)], false)
  cache.add(unwritten)
  cache.add(entryOf(owner, 1, [pool.acquire(KIB_64)]))
  expect([owner.asked, owner.dropped, cache.bytes]).toEqual([1, [], 2 * KIB_64])
  unwritten.written = true
  cache.add(entryOf(owner, 2, [pool.acquire(KIB_64)]))
  expect([owner.dropped, cache.bytes]).toEqual([[0, 1], KIB_64])
})

test('entries that were removed early are not counted, and not dropped again', () => {
  const pool = new BufferPool()
  const cache = new TailCache(KIB_64)
  const owner = newOwner()
  const first = entryOf(owner, 0, [pool.acquire(KIB_64)])
  cache.add(first)
  cache.remove(first)
  cache.remove(first)
  expect(cache.bytes).toBe(0)
  cache.add(entryOf(owner, 1, [pool.acquire(KIB_64)]))
  cache.add(entryOf(owner, 2, [pool.acquire(KIB_64)]))
  expect([owner.dropped, cache.bytes, first.parts]).toEqual([[1], KIB_64, []])
})

test('an entry that is removed early leaves no gap, even while an older one stays', () => {
  const pool = new BufferPool()
  const cache = new TailCache(1 << 20)
  const owner = newOwner()
  const slab = pool.acquire(KIB_64)
  const oldest = entryOf(owner, 0, [slab])
  cache.add(oldest)
  for (let offset = 1; offset < 20_000; offset++) {
    slab.retain()
    const entry = entryOf(owner, offset, [slab])
    cache.add(entry)
    cache.remove(entry)
  }
  expect(cache.places).toBeLessThan(3_000)
  cache.remove(oldest)
  expect(cache.bytes).toBe(0)
})

test('removes a log with many entries without searching for each of them', () => {
  const pool = new BufferPool()
  const cache = new TailCache(1 << 20)
  const [owner, other] = [newOwner(), newOwner()]
  const slab = pool.acquire(KIB_64)
  const [ofOwner, ofOther] = [entryOf(owner, 0, [slab]), entryOf(other, 0, [slab])]
  const own: TailEntry[] = []
  for (let baseOffset = 0; baseOffset < 200_000; baseOffset++) {
    slab.retain()
    slab.retain()
    own.push({ ...ofOwner, baseOffset })
    cache.add({ ...ofOther, baseOffset })
    cache.add(own.at(-1)!)
  }
  // If the cache had to search its list for each entry, this test would take a minute.
  for (const entry of own) cache.remove(entry)
  cache.add(entryOf(other, 200_000, [pool.acquire(2 << 20)]))
  expect(other.dropped.slice(0, 3)).toEqual([0, 1, 2])
  expect(owner.dropped).toEqual([])
})
