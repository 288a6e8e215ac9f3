import { expect, test } from 'vitest'
import { BufferPool } from './buffer-pool.ts'

const KIB = 1 << 10
const MIB = 1 << 20

test('reuses a released buffer', () => {
  const pool = new BufferPool()
  const ref = pool.acquire(120 * KIB)
  const { buffer } = ref
  expect(buffer.length).toBe(128 * KIB)
  ref.release()
  expect(pool.freeBytes).toBe(128 * KIB)
  expect(pool.acquire(128 * KIB).buffer).toBe(buffer)
  expect(pool.freeBytes).toBe(0)
})

test('does not reuse a buffer before its last reference is released', () => {
  const pool = new BufferPool()
  const ref = pool.acquire(1)
  ref.retain()
  ref.release()
  expect(pool.acquire(1).buffer).not.toBe(ref.buffer)
  ref.release()
  expect(pool.acquire(1).buffer).toBe(ref.buffer)
})

test('refuses to retain or release a buffer that was released', () => {
  const pool = new BufferPool()
  const ref = pool.acquire(1)
  ref.release()
  expect(() => ref.release()).toThrow(/was released/)
  expect(() => ref.retain()).toThrow(/was released/)
  expect(pool.freeBytes).toBe(4 * KIB)
})

test('keeps no more bytes than its limit', () => {
  const pool = new BufferPool(3 * MIB)
  const refs = [1, 2, 3, 4].map(() => pool.acquire(MIB))
  for (const ref of refs) ref.release()
  expect(pool.freeBytes).toBe(3 * MIB)
})

test('allocates very large buffers in their exact size and does not keep them', () => {
  const pool = new BufferPool(64 * MIB)
  expect(pool.acquire(16 * MIB).buffer.length).toBe(16 * MIB)
  const ref = pool.acquire(16 * MIB + 1)
  expect(ref.buffer.length).toBe(16 * MIB + 1)
  ref.release()
  expect(pool.freeBytes).toBe(0)
})

test('never allocates from a shared pool', () => {
  const pool = new BufferPool()
  for (const bytes of [0, 1, 64 * KIB, 3 * MIB]) {
    const { buffer } = pool.acquire(bytes)
    expect(buffer.length).toBeGreaterThanOrEqual(Math.max(bytes, 1))
    expect(buffer.buffer.byteLength).toBe(buffer.length)
  }
})

test('frees buffers of sizes no longer in use to make room', () => {
  const pool = new BufferPool(1 << 20)
  const large = [pool.acquire(512 << 10), pool.acquire(512 << 10)]
  for (const ref of large) ref.release()
  const small = pool.acquire(64 << 10)
  const { buffer } = small
  small.release()
  expect(pool.freeBytes).toBeLessThanOrEqual(1 << 20)
  expect(pool.acquire(64 << 10).buffer).toBe(buffer)
  expect(large.map(ref => ref.buffer.length)).toContain(0)
})

test('frees buffers that it does not keep at once', () => {
  const pool = new BufferPool()
  const ref = pool.acquire(17 * MIB)
  ref.release()
  expect(ref.buffer.buffer.byteLength).toBe(0)
})

test('rounds small sizes up to a power of two', () => {
  const pool = new BufferPool()
  const sizes = [1, 4 * KIB, 4 * KIB + 1, 20 * KIB, 64 * KIB, 64 * KIB + 1]
  expect(sizes.map(bytes => pool.acquire(bytes).buffer.length / KIB)).toEqual([4, 4, 8, 32, 64, 80])
})

test('frees the buffers that were not needed for 15 seconds', () => {
  const pool = new BufferPool()
  const refs = [1, 2, 3].map(() => pool.acquire(MIB))
  for (const ref of refs) ref.release()
  pool.trim(0)
  pool.acquire(MIB).release()
  pool.trim(14_999)
  expect(pool.freeBytes).toBe(3 * MIB)
  pool.trim(15_000)
  expect(refs.map(({ buffer }) => buffer.length)).toEqual([0, 0, MIB])
  pool.trim(30_000)
  expect(pool.freeBytes).toBe(0)
})

test.each([100, 1_000])('%i requests of varying megabytes share a few buffers that nearly fit', count => {
  const pool = new BufferPool(64 * MIB)
  for (let i = 0; i < count; i++) {
    const bytes = MIB + ((i * 1_234_567) % (7 * MIB))
    const ref = pool.acquire(bytes)
    expect(ref.buffer.length / bytes).toSatisfy(ratio => ratio >= 1 && ratio <= 1.5)
    ref.release()
  }
  expect(pool.counters.made).toBeLessThan(13)
})
