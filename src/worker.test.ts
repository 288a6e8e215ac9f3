/** @module-tag system */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { SeededRandom } from '../test/support/fakes/seeded-random.ts'
import { NodeClock } from './base/node/node-clock.ts'
import { NodeDisk } from './base/node/node-disk.ts'
import { openLsm } from './storage/lsm/lsm.ts'
import { mergeTables } from './storage/lsm/merge.ts'

test('compacts an LSM tree in a worker thread without changing its contents', async () => {
  const onLoop = vi.spyOn(mergeTables, 'run')
  const disk = new NodeDisk()
  const offloaded = vi.spyOn(disk, 'offload')
  const folder = await mkdtemp(join(tmpdir(), 'worker-'))
  const options = { disk, clock: new NodeClock(), folder, memtableBytes: 8 << 20, tableBytes: 4 << 20 }
  const random = new SeededRandom(7)
  const expected = new Map<string, Buffer>()
  let engine = await openLsm(options)
  for (let round = 0; round < 200; round++) {
    const batch = Array.from({ length: 1_000 }, () => {
      const key = `key ${random.below(100_000)}`
      // Some values are so large that the engine stores them outside its tables, in value files.
      const value = random.bytes(random.below(500) === 0 ? 6_000 : 200)
      expected.set(key, value)
      return { type: 'put', key: Buffer.from(key), value } as const
    })
    await engine.write(batch)
  }
  // The engine may still be merging tables when it is closed. An interrupted merge must not lose data.
  await engine.close()
  engine = await openLsm(options)
  for (const [key, value] of expected) expect((await engine.get(Buffer.from(key)))?.equals(value)).toBe(true)
  await engine.close()
  expect(offloaded).toHaveBeenCalled()
  expect(onLoop).not.toHaveBeenCalled()
  await rm(folder, { recursive: true })
})
