/**
 * The options of an LSM tree and their defaults. The values that the broker uses are in
 * `../directory/engine-folder.ts`.
 */
import type { Clock } from '../../base/clock.ts'
import type { Disk } from '../../base/disk.ts'
import type { LevelLimits } from './compaction-picker.ts'
import type { TableCompression } from './table/table-format.ts'
import type { TableSizes } from './table-writer.ts'

export interface LsmOptions {
  disk: Disk
  clock: Clock
  folder: string
  /**
   * Whether the tree has a write-ahead log. If it has none, a crash loses the batches that are not yet in a
   * table, and the owner of the tree must be able to write these batches again.
   */
  isLogged?: boolean
  /** Size in bytes at which a memtable is flushed. The nodes of its skip list are included. */
  memtableBytes?: number
  /** Size in bytes at which a block of a table is full. */
  blockBytes?: number
  /** Size in bytes at which a compaction ends a table and begins the next one. */
  tableBytes?: number
  /**
   * Maximum size of level 1 in bytes. Each deeper level may be `levelRatio` times as large as the one above
   * it.
   */
  levelBytes?: number
  levelRatio?: number
  /** A compaction begins if level 0 has at least this many tables. */
  level0Tables?: number
  /**
   * Minimum size in bytes of values that are stored in value files, and not in the tables themselves. With
   * `Infinity`, all values are in the tables.
   */
  largeValueBytes?: number
  /**
   * When the value file that a compaction writes reaches this size in bytes, the compaction ends both this
   * file and the table that points into it.
   */
  valueFileBytes?: number
  cacheBytes?: number
  filterBitsPerKey?: number
  compression?: TableCompression
  walSegmentBytes?: number
  manifestBytes?: number
}

/** Writers slow down if the number of tables in level 0 reaches this multiple of `level0Tables`. */
export const SLOW_FACTOR = 2
/** Writers must wait if the number of tables in level 0 reaches this multiple of `level0Tables`. */
export const STOP_FACTOR = 3

type Defaults = Required<Omit<LsmOptions, 'disk' | 'clock' | 'folder' | 'walSegmentBytes'>>

const DEFAULTS: Defaults = {
  isLogged: true,
  memtableBytes: 8 << 20,
  blockBytes: 4 << 10,
  tableBytes: 8 << 20,
  levelBytes: 64 << 20,
  levelRatio: 10,
  level0Tables: 4,
  // A value of this size would fill a whole block, so it is stored in a value file.
  largeValueBytes: 4 << 10,
  valueFileBytes: 64 << 20,
  cacheBytes: 32 << 20,
  filterBitsPerKey: 10,
  compression: 'none',
  manifestBytes: 1 << 20,
}

export type LsmSettings = LsmOptions & Defaults

export function lsmSettingsOf(options: LsmOptions): LsmSettings {
  return { ...DEFAULTS, ...options }
}

export function tableSizesOf(settings: LsmSettings): TableSizes {
  const { blockBytes, filterBitsPerKey, compression } = settings
  const { tableBytes, largeValueBytes, valueFileBytes } = settings
  const tableOptions = { blockBytes, filterBitsPerKey, compression }
  return { tableOptions, tableBytes, largeValueBytes, valueFileBytes }
}

export function levelLimitsOf({ level0Tables, levelBytes, levelRatio }: LsmSettings): LevelLimits {
  return { level0Tables, levelBytes, ratio: levelRatio }
}
