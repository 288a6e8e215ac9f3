import { expect, test, vi } from 'vitest'
import { StoreBroker } from '../../../test/support/fixtures/store-broker.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'

// So little memory that the store must write to disk while it opens.
const settings = { 'loggerhead.kv.memory.bytes': 1 << 20 }

test('the store stops while it waits for room on a full disk to open, and has lost nothing', async () => {
  const disk = new MemoryDisk()
  const first = await StoreBroker.start(settings, disk)
  for (let i = 0; i < 8; i++) await first.put(`${i}`, 'x'.repeat(200_000))
  await first.broker.close()
  await disk.removeDirectory('/data/engine-kv') // it is built again from the log

  const isFull = Promise.withResolvers<void>()
  const wait = async () => isFull.resolve()
  const makeRoom = disk.fail({ path: /engine-kv\/\d/, code: 'ENOSPC', times: Infinity, wait })
  const { broker } = await StoreBroker.start(settings, disk)
  const opening = broker.context.store.open()
  await isFull.promise
  await Promise.all([expect(opening).rejects.toThrow('server stopped'), broker.close()])

  makeRoom()
  const last = await StoreBroker.start(settings, disk)
  expect(await last.get('7')).toHaveLength(200_000)
})

test('a broker that starts again opens the store, so that leases end although no client asks it', async () => {
  const disk = new MemoryDisk()
  const first = await StoreBroker.start(settings, disk)
  await first.grant(7n)
  await first.broker.close()
  const { broker } = await StoreBroker.start(settings, disk)
  await vi.waitFor(() => expect(broker.context.store.stats?.leases).toBe(1), { timeout: 30_000 })
})
