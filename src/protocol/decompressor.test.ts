/**
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { batchOfHeaders } from '../../test/support/fixtures/dense-batches.ts'
import { Compression, compress } from './compression.ts'
import { Decompressor } from './decompressor.ts'

test('only two large outputs are in use at a time, and small ones pass them', async () => {
  const decompressor = new Decompressor(new ManualClock())
  const large = batchOfHeaders(400_000)
  const gate = Promise.withResolvers<void>()
  const use = vi.fn(() => gate.promise)
  const all = Promise.all(Array.from({ length: 20 }, () => decompressor.open(large, 0, use)))
  await vi.waitUntil(() => use.mock.calls.length >= 2)
  expect(await decompressor.open(batchOfHeaders(10), 0, batch => batch.count)).toBe(1)
  expect(use).toHaveBeenCalledTimes(2)
  gate.resolve()
  await all
  expect(use).toHaveBeenCalledTimes(20)
})

test('the large outputs of one flow do not wait for the backlog of another', async () => {
  const decompressor = new Decompressor(new ManualClock())
  const bytes = compress(Compression.gzip, Buffer.alloc(300_000))
  const order: string[] = []
  const inflate = (flow: string) =>
    decompressor.decompress(Compression.gzip, bytes, () => order.push(flow), decompressor.limits, {
      flow,
      requireLeft() {},
    })
  await Promise.all([...Array<string>(40).fill('flood'), 'other'].map(inflate))
  expect(order.indexOf('other')).toBeLessThan(30)
})
