/**
 * Flushes a full memtable: writes its entries to a new table of level 0.
 *
 * A crash at any moment loses nothing, because the steps have a fixed order:
 * 1. The table and its file name become durable.
 * 2. An edit of the manifest adds the table, and becomes durable.
 * 3. The memtable and its part of the log are dropped.
 */
import type { Clock } from '../../base/clock.ts'
import type { LsmContext } from './lsm-context.ts'
import type { Memtable } from './memtable.ts'
import { mergeRuns } from './merge.ts'
import { SkipListCursor } from './skip-list.ts'
import type { SnapshotList } from './snapshot-list.ts'
import type { TableSizes } from './table-writer.ts'
import type { VersionSet } from './version-set.ts'

/** Dependencies of flushes and compactions. */
export interface TableWork {
  clock: Clock
  context: LsmContext
  levels: VersionSet
  snapshots: SnapshotList
  sizes: TableSizes
  /** This signal is aborted when the engine is closed. */
  signal: AbortSignal
}

/**
 * Writes a memtable to a new table. Resolves when the table is part of the tree. If the promise rejects, the
 * memtable can be flushed again.
 */
export async function flushMemtable(memtable: Memtable, work: TableWork): Promise<void> {
  const { levels, snapshots } = work
  const { walEnd: walStart, lastSequence } = memtable
  // A memtable becomes one table, because the number of tables in level 0 decides when to compact.
  const { POSITIVE_INFINITY: unlimited } = Number
  const sizes = { ...work.sizes, tableBytes: unlimited, valueFileBytes: unlimited }
  const tables = await mergeRuns(
    [new SkipListCursor(memtable.entries)],
    memtable.fragmentsFor(snapshots.moments()),
    { snapshots: snapshots.sequences(), isBottom: false },
    { ...work, sizes, numbers: levels.numbers, emptied: new Set() },
  )
  await levels.replace([], tables, 0, { walStart, lastSequence })
}
