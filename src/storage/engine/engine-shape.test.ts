import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { openBtree } from '../btree/btree.ts'
import type { EngineOperation } from '../engine.ts'
import type { BtreeShape, LsmShape } from '../engine-shape.ts'
import { openLsm } from '../lsm/lsm.ts'

const putsOf = (count: number): EngineOperation[] =>
  Array.from({ length: count }, (_, index) => {
    return { type: 'put', key: Buffer.from(String(index).padStart(5, '0')), value: Buffer.alloc(50) }
  })

test('an LSM tree shows which tables it merges, and where they are afterwards', async () => {
  const [disk, clock] = [new MemoryDisk(), new ManualClock()]
  const engine = await openLsm({ disk, clock, folder: '/engine', memtableBytes: 4_096, level0Tables: 2 })
  const shape = () => engine.shape!() as LsmShape
  const until = async (isTrue: () => boolean) => {
    for (let turns = 0; turns < 500 && !isTrue(); turns++) await clock.settle()
  }
  const merge = Promise.withResolvers<void>()
  disk.fail({
    on: 'write',
    path: '.table',
    times: Infinity,
    wait: async () => (shape().compaction ? merge.promise : undefined),
  })
  for (let round = 0; round < 2; round++) await engine.write(putsOf(100))
  await until(() => shape().compaction !== null)
  const merging = { entries: 100, isMerging: true }
  expect(shape()).toMatchObject({
    compaction: { level: 0, target: 1 },
    levels: [{ limit: 2, tables: [merging, merging] }, { tableCount: 0 }],
  })
  merge.resolve()
  await until(() => shape().compaction === null)
  expect(shape().levels).toMatchObject([{ tables: [] }, { tables: [{ entries: 100, isMerging: false }] }])
  await engine.close()
})

test('a B+tree shows its depth and its fill from the pages in memory, and reads no others', async () => {
  const options = { disk: new MemoryDisk(), clock: new ManualClock(), folder: '/engine', pageBytes: 512 }
  const engine = await openBtree(options)
  await engine.write(putsOf(1_000))
  const { depth, levels } = engine.shape!() as BtreeShape
  expect([depth, levels.length, levels[0]!.pages]).toEqual([3, 3, 1])
  const leaves = levels[2]!
  expect(leaves.isExact).toBe(true)
  expect(leaves.fills.length).toBeLessThan(leaves.pages)
  expect(leaves.pages * 512 * leaves.fills[0]!).toBeGreaterThan(1_000 * 55)
  expect(Math.max(...leaves.fills)).toBeLessThanOrEqual(1)
  await engine.close()

  const again = await openBtree(options)
  await again.get(Buffer.from('00000'))
  const { diskReads } = again.stats()
  expect(again.shape!()).toMatchObject({ depth: 3, levels: [{}, { isExact: true }, { isExact: false }] })
  expect(again.stats().diskReads).toBe(diskReads)
  await again.close()
})
