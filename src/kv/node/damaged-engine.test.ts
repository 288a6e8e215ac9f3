/**
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { contentsOf } from '../../../test/support/checkers/folder-contents.ts'
import { StoreBroker } from '../../../test/support/fixtures/store-broker.ts'
import { LockedError } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { checkEngine } from '../../storage/directory/engine-check.ts'

const FOLDER = '/data/engine-kv'
const VALUE = 'x'.repeat(2_000)
const COUNT = 30

/** Flips a bit in the middle of the largest file of the engine. */
async function damage(disk: MemoryDisk): Promise<void> {
  const files = await Promise.all(
    (await disk.list(FOLDER)).map(async name => {
      const file = await disk.open(`${FOLDER}/${name}`, { mode: 'read' })
      return { path: file.path, size: await file.size() }
    }),
  )
  const { path, size } = files.sort((a, b) => b.size - a.size)[0]!
  disk.flip(path, Math.floor(size / 2))
}

test.each(['lsm', 'btree'] as const)(
  'a damaged %s engine is built again from the log while the broker runs',
  async kind => {
    const settings = { 'loggerhead.offsets.engine': kind, 'loggerhead.kv.memory.bytes': 1 << 20 }
    const disk = new MemoryDisk()
    const first = await StoreBroker.start(settings, disk)
    for (let i = 0; i < COUNT; i++) await first.put(`key ${i}`, VALUE)
    await first.broker.close()
    await damage(disk)
    expect(await Array.fromAsync(checkEngine(disk, FOLDER))).toHaveLength(1)

    const store = await StoreBroker.start(settings, disk)
    const readAll = async () => {
      for (let i = 0; i < COUNT; i++) expect(await store.get(`key ${i}`)).toBe(VALUE)
    }
    await vi.waitFor(readAll, { timeout: 30_000 })
    // The damage may be where only a write comes across it.
    await vi.waitFor(() => store.put('key 1', 'new'), { timeout: 30_000 })
    await vi.waitFor(async () => expect(await store.get('key 1')).toBe('new'), { timeout: 30_000 })
  },
)

test.each(['lsm', 'btree'] as const)(
  'a broker that has lost its lock leaves its %s engine alone',
  { tags: 'system' },
  async kind => {
    const disk = new MemoryDisk()
    const lock = disk.lock.bind(disk)
    const noticed = Promise.withResolvers<void>()
    let isLost = false
    const renew = async () => {
      if (!isLost) return
      setImmediate(noticed.resolve)
      throw new LockedError('/data', 'another process')
    }
    disk.lock = async (...given) => ({ ...(await lock(...given)), renew })
    const store = await StoreBroker.start({ 'loggerhead.offsets.engine': kind }, disk)
    await store.put('key', VALUE)
    const before = await contentsOf(disk, FOLDER)
    isLost = true
    await noticed.promise
    await store.broker.close()
    expect(await contentsOf(disk, FOLDER)).toEqual(before)
  },
)
