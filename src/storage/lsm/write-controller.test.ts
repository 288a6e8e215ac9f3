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

test('beside Kafka clients a merge rests, but less with each new table, and not before writers slow down', async () => {
  const rests: { ms: number; resume(): void }[] = []
  const core = { offer() {}, rest: (ms: number, resume: () => void) => void rests.push({ ms, resume }) }
  const clock = Object.assign(new ManualClock(), { core })
  const disk = new MemoryDisk({ folders: ['/engine'] })
  const engine = await openLsm({ disk, clock, folder: '/engine', isLogged: false })
  const flush = async () => {
    const keys = Array.from({ length: 300 }, (_, index) => Buffer.from(`key ${index}`))
    await engine.write(keys.map(key => ({ type: 'put', key, value: key })))
    await engine.sync()
    for (let i = 0; i < 20; i++) await clock.settle()
  }
  for (let tables = 1; tables < 4; tables++) await flush()
  const restsMs: (number | undefined)[] = []
  for (let tables = 4; tables < 8; tables++) {
    clock.scheduler.clients.record(clock.mono(), clock.mono())
    await flush()
    clock.freeze(2)
    if (tables > 4) rests.shift()!.resume()
    // The merge works for some milliseconds.
    await Promise.resolve()
    clock.freeze(2)
    for (let i = 0; i < 20; i++) await clock.settle()
    restsMs.push(rests[0]?.ms)
  }
  expect(restsMs).toEqual([12, 8, 4, undefined])
  await engine.close()
})
