import { expect, test } from 'vitest'
import { BufferPool, type BufferRef } from '../../../base/buffer-pool.ts'
import { Flight } from '../../journal/flight.ts'
import { TailCache } from '../tail-cache.ts'
import { LogTail } from './log-tail.ts'
import { SlabAllocator } from './slab-allocator.ts'

/**
 * Returns an empty tail, and a function that adds one record: `bytes` times the lowest byte of its offset.
 */
function openTail(cacheBytes = 24 << 20) {
  const pool = new BufferPool()
  const cache = new TailCache(cacheBytes)
  const tail: LogTail = new LogTail(
    { cache, slabs: new SlabAllocator(pool) },
    { requestWriteOut: () => {}, dropped: entry => tail.dropped(entry) },
  )
  let [offset, position] = [0, 0]
  function add(
    bytes: number,
    { isWritten = false, segment = 0, request = undefined as BufferRef | undefined } = {},
  ): void {
    const flight = new Flight(segment, position, offset, { first: -1, max: -1, maxOffset: -1 })
    flight.bytes = bytes
    flight.endOffset = offset + 1
    flight.parts = [(request?.buffer.subarray(0, bytes) ?? Buffer.alloc(bytes)).fill(offset++)]
    if (request) flight.refs = [request]
    tail.add(flight, isWritten)
    position += bytes
  }
  return { pool, cache, tail, add }
}

test.each([1_000, 10_000])('%i small appends share entries of about 16 KiB', count => {
  const { cache, tail, add } = openTail()
  for (let i = 0; i < count; i++) add(200)
  expect(cache.places).toBeLessThan(count / 80 + 10)
  const expected = Buffer.concat(Array.from({ length: count }, (_, i) => Buffer.alloc(200, i)))
  expect(Buffer.concat(tail.nextRun()!.parts).equals(expected)).toBe(true)
})

test('an append that follows the beginning of a write is left for the next write', () => {
  const { tail, add } = openTail()
  add(100)
  add(10) // this entry has room for 190 more bytes
  const run = tail.nextRun()!
  add(10)
  tail.wrote(run)
  expect(tail.nextRun()).toMatchObject({ position: 110, parts: [Buffer.alloc(10, 2)] })
})

test('an entry ends with its segment, and is written either completely or not at all', () => {
  const { tail, add } = openTail()
  add(100)
  add(10)
  add(10, { isWritten: true })
  add(10, { isWritten: true, segment: 3 })
  expect(tail.from(0)!.map(({ endOffset }) => endOffset)).toEqual([1, 2, 3, 4])
})

test('an entry that the cache has dropped does not grow', () => {
  const { tail, add } = openTail()
  add(100, { isWritten: true })
  add(10, { isWritten: true })
  tail.dropBelow(2)
  add(10, { isWritten: true })
  expect(tail.from(2)).toMatchObject([{ baseOffset: 2, parts: [Buffer.alloc(10, 2)] }])
})

test('a log can keep less than the cache would, but keeps what is not written', () => {
  const { tail, add } = openTail()
  for (let offset = 0; offset < 5; offset++) add(40_000, { isWritten: offset !== 3 })
  tail.limit(100_000)
  expect(tail.first?.baseOffset).toBe(3)
  tail.limit(40_000)
  expect(tail.first?.baseOffset).toBe(3)
})

test('the memory of a write in progress is not reused, even if the tail is cleared', () => {
  const { pool, tail, add } = openTail()
  add(256 << 10)
  const run = tail.nextRun()!
  tail.clear()
  expect(pool.freeBytes).toBe(0)
  tail.release(run)
  expect(pool.freeBytes).toBe(256 << 10)
})

test.each([1_000, 4_000])('%i batches of 4 kB share entries, which fill most of their memory', count => {
  const { cache, add } = openTail()
  for (let i = 0; i < count; i++) add(4_000)
  expect(cache.places).toBeLessThan(count / 10)
  expect(cache.bytes).toBeLessThan(1.2 * count * 4_000)
})

test.each([
  { bytes: 16 << 10, requestBytes: 256 << 10, isKept: true },
  { bytes: 16 << 10, requestBytes: 1 << 20, isKept: false },
  { bytes: 4 << 10, requestBytes: 4 << 10, isKept: false },
])(
  'a batch of $bytes bytes keeps its request of $requestBytes: $isKept',
  ({ bytes, requestBytes, isKept }) => {
    const { pool, tail, add } = openTail()
    const request = pool.acquire(requestBytes)
    add(bytes, { request })
    expect(request.isReleased).toBe(!isKept)
    tail.clear()
    expect(request.isReleased).toBe(true)
  },
)

test('batches that cannot be written do not keep their requests beyond the limit', () => {
  const { pool, cache, add } = openTail(1 << 20)
  for (let i = 0; i < 128; i++) add(16 << 10, { request: pool.acquire(256 << 10) })
  expect(cache.bytes).toBeLessThan(4 << 20)
})

test('a large cache leaves the shared slabs of requests alone', () => {
  const { pool, add } = openTail(80 << 20)
  const request = pool.acquire(256 << 10)
  add(16 << 10, { request })
  expect(request.isReleased).toBe(true)
})
