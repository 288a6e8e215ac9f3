import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { openLsm } from './lsm.ts'

test('a write that has waited at the gate is not overtaken by the next one', async () => {
  const disk = new MemoryDisk()
  const clock = new ManualClock()
  const engine = await openLsm({ disk, clock, folder: '/engine', memtableBytes: 4_096, level0Tables: 100 })
  const key = Buffer.from('key')
  const put = (value: string) => engine.write([{ type: 'put', key, value: Buffer.from(value) }])
  const [tables, log] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  disk.fail({ on: 'write', path: '.table', wait: () => tables.promise })
  for (let i = 0; i < 3; i++) await put('x'.repeat(5_000))
  // The log is busy, so it writes the next two batches together.
  disk.fail({ on: 'sync', path: '.wal', wait: () => log.promise })
  const synced = engine.sync()
  const first = put('first')
  await clock.settle()
  tables.resolve()
  for (let i = 0; i < 50; i++) await clock.settle()
  const second = put('second')
  log.resolve()
  await Promise.all([synced, first, second])
  expect(String(await engine.get(key))).toBe('second')
  await engine.close()
})

test('a loop of writes lets other work run, although the tree has no log to wait for', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'] })
  const engine = await openLsm({ disk, clock: new ManualClock(), folder: '/engine', isLogged: false })
  const batch = new Array(100).fill({ type: 'delete', key: Buffer.from('a') })
  let hasRun = false
  setImmediate(() => {
    hasRun = true
  })
  for (let i = 0; i < 30; i++) await engine.write(batch)
  expect(hasRun).toBe(true)
})
