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

test('only large copies may move to another thread, and never the memory of the caller', () => {
  const own = Buffer.allocUnsafeSlow(100_000)
  const copies: ArrayBuffer[] = []
  const { part } = withOwnBuffers({ own, part: own.subarray(1), small: own.subarray(0, 10) }, copies)
  expect(copies.map(copy => copy === part.buffer)).toEqual([true])
})
