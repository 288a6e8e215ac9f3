import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { put } from '../engine/engine.contract.ts'
import { openBtree } from './btree.ts'

const PAGE_BYTES = 512

/**
 * Opens an engine with short log segments, so that a checkpoint removes most batches from the log. The tree
 * can then not be rebuilt from the log alone.
 */
function open(disk: MemoryDisk) {
  const options = { pageBytes: PAGE_BYTES, segmentBytes: 1_024 }
  return openBtree({ disk, clock: new ManualClock(), folder: '/engine', ...options })
}

test('finds the tree when one of the two meta pages is corrupted', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'] })
  for (const value of ['one', 'two', 'three']) {
    const engine = await open(disk)
    for (let i = 0; i < 20; i++) await engine.write([put(Buffer.from(`filler ${i}`), Buffer.alloc(100))])
    await engine.write([put(Buffer.from('key'), Buffer.from(value))])
    await engine.close()
    for (const page of [0, 1]) {
      const survivor = disk.afterCrash({ keep: 'all' })
      survivor.flip('/engine/tree.btree', page * PAGE_BYTES + 20)
      const again = await open(survivor)
      expect(String(await again.get(Buffer.from('key')))).toBe(value)
      await again.close()
    }
  }
})
