/**
 * The interface of a key-value engine: an ordered store of keys and values.
 *
 * Invariants, which the contract tests in `engine/` check for every engine:
 * - Keys are compared as unsigned bytes. A key comes before all longer keys that begin with it.
 * - A batch is atomic: after a crash, the engine has either all of its operations or none of them.
 * - If a crash loses a batch, it also loses all later batches.
 *
 * An engine knows nothing of Kafka.
 */
import type { EngineShape } from './engine-shape.ts'

export interface KeyValueEngine {
  /**
   * Returns a copy of the key's value, or undefined if the engine does not have the key. Returns a promise
   * only if the disk has to be read.
   */
  get(key: Buffer): Buffer | undefined | Promise<Buffer | undefined>
  /**
   * Applies all operations in order, as one batch. The caller may change its buffers as soon as the call
   * returns, before the promise resolves.
   *
   * Resolves when readers can see the batch. With `durable`, resolves when this batch and all earlier ones
   * are also synced.
   *
   * Rejects with ENOSPC if the disk is full. In that case no operation of the batch is applied, and later
   * writes may succeed.
   *
   * Rejects with an `EngineFailedError` if a write or a sync has failed. From then on, the engine rejects
   * every write until it is opened again. Reads still work, unless the failure has left a batch partly
   * applied.
   */
  write(batch: readonly EngineOperation[], options?: { durable?: boolean }): Promise<void>
  /**
   * Makes all earlier batches durable. Rejects with ENOSPC if the disk is full. In that case, the caller may
   * call `sync` again later.
   *
   * An engine without a log does not accept the option `durable` of `write`. Its batches become durable only
   * through `sync`.
   */
  sync(): Promise<void>
  /**
   * Removes the keys and values that completed batches have deleted or replaced from all files. Reads and
   * writes go on meanwhile.
   *
   * An LSM tree waits for the snapshots that do not see all of these batches, and removes a file that an open
   * scan reads when the scan ends. A B+tree waits for all snapshots and scans that were opened before it has
   * rewritten its last page.
   *
   * Rejects if the engine is closed meanwhile. Rejects with ENOSPC if the disk is full, and may then be
   * called again.
   */
  erase(): Promise<void>
  /** Returns the entries from `from` (included) to `to` (excluded), as they are at the time of the call. */
  scan(range: EngineRange, options?: ScanOptions): EngineScan
  /** Returns a view of the current entries. The engine keeps these entries until the snapshot is released. */
  snapshot(): EngineSnapshot
  stats(): EngineStats
  /** Describes the tree, without reading the disk. An engine without files has no such method. */
  shape?(): EngineShape
  /**
   * Ends background work and closes the files. Does not guarantee that all batches are durable. If they must
   * be, the caller has to call `sync` first.
   */
  close(): Promise<void>
}

export interface EngineRange {
  /** Lower bound of the range (included). If undefined, the range begins with the smallest key. */
  from?: Buffer
  /** Upper bound of the range (excluded). If undefined, the range ends with the largest key. */
  to?: Buffer
}

export interface ScanOptions {
  /** True to return the entries in descending order of their keys. */
  reverse?: boolean
  /** Maximum number of entries to return. */
  limit?: number
  /** True if the caller does not need the values. They are then empty. */
  keysOnly?: boolean
  /** False for a scan that reads much, and only once. An LSM tree then adds nothing to its cache. */
  fillsCache?: boolean
}

/** The value of every entry in a scan that returns only keys. */
export const NO_VALUE: Buffer = Buffer.alloc(0)

export interface EngineEntry {
  key: Buffer
  value: Buffer
}

/** An entry as two ranges of the engine's own memory. */
export type BorrowedEntry = Readonly<
  EngineEntry & Record<'keyStart' | 'keyEnd' | 'valueStart' | 'valueEnd', number>
>

/** The entry is valid only during the call. A visitor neither throws nor uses the engine. */
export type EntryVisitor = (entry: BorrowedEntry) => void

/**
 * The entries of a range, in order. They can be read only once, either with a `for await` loop or with calls
 * of `take`. The loop closes the scan when it ends, even if the caller leaves the loop early.
 */
export interface EngineScan extends AsyncIterable<EngineEntry> {
  /**
   * Returns the next entries, at most `max`, and fewer if they are large. Returns an empty array at the end
   * of the scan. Returns a promise only if the disk has to be read, or if the scan pauses for other work
   * while it passes a long stretch of deleted entries.
   */
  take(max: number): readonly EngineEntry[] | Promise<readonly EngineEntry[]>
  /** Works like `take`, but may spare the copies. Returns the number of entries that `visitor` has seen. */
  visit(max: number, visitor: EntryVisitor): number | Promise<number>
  /**
   * Ends the scan. Until then, the engine keeps replaced and deleted entries that the scan may need. May be
   * called more than once.
   */
  close(): void
}

/**
 * Maximum lengths of keys and values, in bytes. A batch with a longer key or value is rejected with a
 * `RangeError`.
 */
export const KEY_BYTES_MAX = 65_535
export const VALUE_BYTES_MAX = 256 << 20
/** Maximum total length of the keys and values in a batch, in bytes. */
export const BATCH_BYTES_MAX = 2 ** 30

export type EngineOperation =
  | { type: 'put'; key: Buffer; value: Buffer }
  | { type: 'delete'; key: Buffer }
  /** Deletes the keys from `from` (included) to `to` (excluded). */
  | { type: 'deleteRange'; from: Buffer; to: Buffer }

/**
 * A view of all entries at the moment when the snapshot was created. Entries that are replaced or deleted
 * later still take space until the snapshot is released.
 */
export interface EngineSnapshot {
  get(key: Buffer): Buffer | undefined | Promise<Buffer | undefined>
  scan(range: EngineRange, options?: ScanOptions): EngineScan
  /**
   * Releases the snapshot. Must be called exactly once. Scans of the snapshot that are still open can be read
   * to their end.
   */
  release(): void
}

/** Storage engine statistics. Counters start at 0 when the engine is opened. */
export interface EngineStats {
  openSnapshots: number
  /** Total bytes of the keys and values in all written batches. */
  writtenBytes: number
  /**
   * Bytes written to the log and to table or page files, including rewrites. Divide by `writtenBytes` to get
   * the write amplification.
   */
  diskWrittenBytes: number
  /** The number of `get` calls, plus the number of entries returned by scans. */
  reads: number
  /** The number of file reads. Divide by `reads` to get the read amplification. */
  diskReads: number
  /**
   * The size of all files, in bytes. Divide by the size of all entries to get the space amplification.
   */
  diskBytes: number
  /** Bytes of memory currently used by caches, pools and tables. */
  memoryBytes: number
  /** The number of block or page lookups served from memory. */
  cacheHits: number
  /** The number of block or page lookups that had to read from disk. */
  cacheMisses: number
  cacheEvictions: number
  /**
   * The number of dirty pages written to disk. Always 0 for an engine without pages, such as the LSM tree.
   */
  writeBacks: number
}

/**
 * Thrown after a write or a sync of the engine has failed. Until the engine is opened again, it is unknown
 * which batches are on disk.
 */
export class EngineFailedError extends Error {
  override name = 'EngineFailedError'
  constructor(cause: Error) {
    super(`the storage engine failed: ${cause.message}`, { cause })
  }
}
