import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { withOwnBuffers } from './own-buffers.ts'

test('bytes become buffers with their own memory, even in objects of another realm', () => {
  const made = runInNewContext(
    '({ tables: [{ from: new Uint8Array([1, 2]) }], count: 2, gaps: new Map(), shared: new Int32Array(1) })',
  )
  const { tables, count, gaps, shared } = withOwnBuffers(made)
  expect(Buffer.isBuffer(tables[0].from)).toBe(true)
  expect([...tables[0].from]).toEqual([1, 2])
  expect(tables[0].from.buffer.byteLength).toBe(2)
  expect(count).toBe(2)
  expect(gaps).toBe(made.gaps)
  expect(shared).toBe(made.shared)
})

test('a slice of shared memory is not copied', () => {
  const shared = new Uint8Array(new SharedArrayBuffer(4))
  const slice = withOwnBuffers(shared.subarray(1, 3))
  shared.set([1, 2, 3, 4])
  expect(slice).toEqual(Buffer.of(2, 3))
})
