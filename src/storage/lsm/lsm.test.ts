/**
 * @module-tag system
 */
import { durableBySync } from '../../../test/support/fakes/durable-by-sync.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import type { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { describeDurableEngine } from '../engine/crash.contract.ts'
import { describeEngine } from '../engine/engine.contract.ts'
import { openLsm } from './lsm.ts'
import type { LsmOptions } from './lsm-options.ts'

/** With these limits, a few hundred batches are enough to fill several levels. */
const tiny = {
  memtableBytes: 6 << 10,
  blockBytes: 512,
  tableBytes: 8 << 10,
  levelBytes: 16 << 10,
  levelRatio: 3,
  level0Tables: 2,
  cacheBytes: 16 << 10,
  walSegmentBytes: 4_096,
  manifestBytes: 2_048,
}

/**
 * With these limits, value files are emptied all the time: some because many of their values are no longer in
 * use, and others because they are small.
 */
const separated = { largeValueBytes: 8, valueFileBytes: 16 << 10 }

function open(disk: MemoryDisk, options: Partial<LsmOptions> = {}) {
  return openLsm({ disk, clock: new ManualClock(), folder: '/engine', ...tiny, ...options })
}

describeEngine('LSM tree', disk => open(disk))

/**
 * Without a cache, every value is read from the disk, which is slow. These size limits are therefore larger
 * than those of the other tests, so that fewer tables are written and merged.
 */
const uncached = { cacheBytes: 0, memtableBytes: 64 << 10, tableBytes: 32 << 10, levelBytes: 64 << 10 }

describeEngine('LSM tree, compressed, without a cache, with most values in value files', disk =>
  open(disk, { ...separated, ...uncached, compression: 'lz4' }),
)

describeDurableEngine('LSM tree, half of its values in value files', disk =>
  open(disk, { ...separated, largeValueBytes: 30 }),
)

describeDurableEngine(
  'LSM tree without a log',
  async disk => durableBySync(await open(disk, { isLogged: false })),
  500,
)
