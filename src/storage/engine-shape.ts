/** Describes how an engine has arranged its entries at the moment. A shape has no keys and no values. */

export type EngineShape = LsmShape | BtreeShape

export interface LsmShape {
  readonly kind: 'lsm'
  /** Sizes of the memtables, oldest first. All but the last are full, and wait for their flush. */
  readonly memtableBytes: readonly number[]
  readonly memtableBytesMax: number
  /** The levels down to the deepest one that has tables or gets some, and at least two. */
  readonly levels: readonly LsmLevel[]
  /** The compaction that is running, if any. */
  readonly compaction: { readonly level: number; readonly target: number } | null
}

export interface LsmLevel {
  readonly tableCount: number
  readonly bytes: number
  /** The number of tables at which level 0 is compacted, or the size at which a deeper level is. */
  readonly limit: number
  /** The first tables. `isMerging` marks those that the running compaction reads. */
  readonly tables: readonly { number: number; bytes: number; entries: number; isMerging: boolean }[]
}

export interface BtreeShape {
  readonly kind: 'btree'
  readonly pageBytes: number
  /** Number of all pages in the file. */
  readonly pageCount: number
  readonly freePages: number
  /** Number of levels, the leaves included. Null while the root is not in memory. */
  readonly depth: number | null
  /** The levels from the root down, as far as any of their pages are in memory. */
  readonly levels: readonly BtreeLevel[]
}

export interface BtreeLevel {
  /** Estimated from the sample of the level above, unless `isExact`. */
  readonly pages: number
  readonly isExact: boolean
  /** For each page of a sample in key order, the part of it that is used, from 0 to 1. */
  readonly fills: readonly number[]
}
