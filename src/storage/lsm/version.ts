/**
 * A version: the tables that make up the tree at one moment, by level. Each flush and each compaction creates
 * a new version.
 *
 * Invariants:
 * - A version never changes. Its tables stay open until its last reader has ended.
 * - Level 0 has its newest table first, and its tables may overlap. In deeper levels, tables are sorted by
 *   key and do not overlap.
 * - For each key, the entries and deleted ranges in one level are newer than those in any deeper level. A
 *   read therefore searches the levels from top to bottom, and stops at the first match.
 */
import { isPromise } from '../../base/built-ins.ts'
import { compareKeys } from '../engine/key-order.ts'
import type { EngineRange } from '../engine.ts'
import { hashKey } from './table/bloom-filter.ts'
import { DELETE, type LsmCursor, PUT_POINTER } from './table/cursor.ts'
import { firstBeginningFrom, firstEndingAfter, LevelCursor } from './table/level-cursor.ts'
import type { DeletedRanges } from './table/range-tombstones.ts'
import type { SharedFile } from './table/shared-file.ts'
import { BlockSearch, type SsTable } from './table/table.ts'
import { TableCursor } from './table/table-cursor.ts'
import type { ValuePointer } from './table/value-pointer.ts'
import type { ValueFile, ValueFiles } from './values/value-file.ts'

/** Number of levels. */
export const LSM_LEVELS = 7

export interface LevelledTable {
  table: SsTable
  level: number
}

/** A memtable, a table of level 0, or a deeper level, as a scan reads it. */
export interface SortedRun {
  cursor: LsmCursor
  /** Undefined if the run has no deleted ranges. */
  deleted: DeletedRanges | undefined
}

/** All reads share this object. This is safe because a search is synchronous. */
const search = new BlockSearch()

export class LsmVersion {
  readonly levels: readonly (readonly SsTable[])[]
  /** The size of all tables, without value files. */
  readonly tableBytes: number = 0
  readonly #values: ValueFiles
  #references = 1
  #released: Promise<unknown> = Promise.resolve()

  constructor(levels: readonly (readonly SsTable[])[], values: ValueFiles) {
    this.levels = levels
    this.#values = values
    for (const table of this.tables()) {
      table.retain()
      this.tableBytes += table.description.bytes
    }
  }

  *tables(): Iterable<SsTable> {
    for (const level of this.levels) yield* level
  }

  /**
   * Returns the value files that the tables point into, and for each file the number of bytes that are still
   * in use.
   */
  valueFiles(): ReadonlyMap<ValueFile, number> {
    const live = new Map<ValueFile, number>()
    for (const { pointedBytes } of this.tables()) {
      for (const [number, bytes] of pointedBytes) {
        const file = this.#values.require(number)
        live.set(file, (live.get(file) ?? 0) + bytes)
      }
    }
    return live
  }

  /** Iterates over all files that this version needs. */
  *files(): Iterable<SharedFile> {
    yield* this.tables()
    yield* this.valueFiles().keys()
  }

  retain(): void {
    this.#references++
  }

  /**
   * Removes one reference. If it was the last one, closes the files that no other version needs, and deletes
   * the obsolete ones from the disk. Resolves when this is done.
   */
  release(): Promise<unknown> {
    if (--this.#references === 0) this.#released = this.#releaseTables()
    return this.#released
  }

  /**
   * Removes the obsolete tables one after another. Together they would take all threads of the pool, and a
   * disk that discards their blocks would stall the journal for all of them.
   */
  #releaseTables(): Promise<unknown> {
    const releases: Promise<void>[] = []
    let removing = Promise.resolve()
    for (const table of this.tables()) {
      // A file that cannot be removed now is removed when the tree is opened again.
      if (table.isObsolete) removing = removing.then(() => table.release()).catch(() => {})
      else releases.push(table.release())
    }
    return Promise.allSettled([...releases, removing])
  }

  /** Returns a new version, without the tables in `removed` and with those in `added`. */
  with(removed: ReadonlySet<number>, added: readonly LevelledTable[]): LsmVersion {
    const levels = this.levels.map((tables, level) => {
      const kept = tables.filter(({ number }) => !removed.has(number))
      for (const one of added) if (one.level === level) kept.push(one.table)
      return kept.sort(level === 0 ? byAge : byKey)
    })
    return new LsmVersion(levels, this.#values)
  }

  /**
   * Returns the value that a key had when `sequenceMax` was the newest sequence number, or undefined if the
   * key did not exist then. `hash` is the hash of the key. The result is a promise only if the disk must be
   * read.
   */
  find(key: Buffer, hash: number, sequenceMax: number): Buffer | undefined | Promise<Buffer | undefined> {
    for (let level = 0; level < this.levels.length; level++) {
      const tables = this.levels[level]!
      if (tables.length === 0) continue
      const first = level === 0 ? 0 : indexOfKey(tables, key)
      const end = level === 0 ? tables.length : first + 1
      for (let i = first; i < end && i >= 0; i++) {
        const table = tables[i]!
        const cover = table.tombstones.isEmpty ? 0 : table.tombstones.cover(key, sequenceMax)
        if (!table.mayContain(hash)) {
          if (cover > 0) return undefined
          continue
        }
        search.isFound = false
        for (let block = table.index.find(key); block < table.index.blocks; block++) {
          const bytes = table.cached(block) ?? table.loadNow(block)
          if (!bytes) return this.#findOnDisk(key, sequenceMax, level, i)
          if (search.find(bytes, key, sequenceMax)) break
        }
        if (search.isFound) {
          if (search.sequence < cover || search.kind === DELETE) return undefined
          return search.kind === PUT_POINTER ? this.#findValue(search.pointer()) : search.value()
        }
        if (cover > 0) return undefined
      }
    }
    return undefined
  }

  /** Returns true if the range contains all keys of at least one table. */
  hasTableIn({ from, to }: Required<EngineRange>): boolean {
    const isInside = ({ description }: SsTable) =>
      compareKeys(from, description.from) <= 0 && compareKeys(description.end, to) <= 0
    return this.levels.some((tables, level) => {
      if (level === 0) return tables.some(isInside)
      const first = tables[firstBeginningFrom(tables, from)]
      return first !== undefined && isInside(first)
    })
  }

  /** Returns the runs of the tables that overlap a range, newest first. */
  runs({ from, to }: EngineRange, keeps = true): SortedRun[] {
    const runs: SortedRun[] = []
    for (const table of this.levels[0]!) {
      const { description, tombstones } = table
      if (from && compareKeys(description.end, from) <= 0) continue
      if (to && compareKeys(description.from, to) >= 0) continue
      const cursor = new TableCursor(table, { keeps })
      runs.push({ cursor, deleted: tombstones.isEmpty ? undefined : tombstones })
    }
    for (let level = 1; level < this.levels.length; level++) {
      const all = this.levels[level]!
      const tables = all.slice(from && firstEndingAfter(all, from), to && firstBeginningFrom(all, to))
      if (tables.length === 0) continue
      runs.push({ cursor: new LevelCursor(tables, { keeps }), deleted: deletedRangesOf(tables) })
    }
    return runs
  }

  #findValue(pointer: ValuePointer): Buffer | Promise<Buffer> {
    const value = this.#values.find(pointer)
    if (!isPromise(value)) return value
    this.retain()
    return value.finally(() => void this.release())
  }

  /**
   * Continues `find` if a block must be read from the disk. Begins with the table at index `from` of `level`.
   */
  async #findOnDisk(
    key: Buffer,
    sequenceMax: number,
    level: number,
    from: number,
  ): Promise<Buffer | undefined> {
    // The key is copied, because the caller may change its buffer after `find` has returned.
    const wanted = Buffer.from(key)
    this.retain()
    try {
      for (const table of this.#candidates(wanted, level, from)) {
        const answer = await this.#findInTable(table, wanted, sequenceMax)
        if (answer !== undefined) return answer ?? undefined
      }
      return undefined
    } finally {
      void this.release()
    }
  }

  /**
   * Iterates over the tables that may have a key, newest entries first. Begins with the table at index `from`
   * of `level`.
   */
  *#candidates(key: Buffer, level: number, from: number): Iterable<SsTable> {
    yield* this.levels[level]!.slice(from, level === 0 ? undefined : from + 1)
    for (const tables of this.levels.slice(level + 1)) {
      const table = tables[indexOfKey(tables, key)]
      if (table) yield table
    }
  }

  /**
   * Returns the value that a table has for a key. Returns null if the table says that the key was deleted,
   * and undefined if the table has no entry for the key.
   */
  async #findInTable(table: SsTable, key: Buffer, sequenceMax: number): Promise<Buffer | null | undefined> {
    const cover = table.tombstones.cover(key, sequenceMax)
    const absent = cover > 0 ? null : undefined
    if (!table.mayContain(hashKey(key))) return absent
    for (let block = table.index.find(key); block < table.index.blocks; block++) {
      const bytes = table.cached(block) ?? (await table.load(block))
      if (!search.find(bytes, key, sequenceMax)) continue
      if (!search.isFound) return absent
      if (search.sequence < cover || search.kind === DELETE) return null
      return search.kind === PUT_POINTER ? this.#values.find(search.pointer()) : search.value()
    }
    return absent
  }
}

/**
 * Returns the index of the only table that can have a key, or −1 if there is none. The tables must not
 * overlap, so they must not be from level 0.
 */
function indexOfKey(tables: readonly SsTable[], key: Buffer): number {
  const index = firstEndingAfter(tables, key)
  const table = tables[index]
  return table && compareKeys(table.description.from, key) <= 0 ? index : -1
}

/** Returns the deleted ranges of tables that do not overlap, or undefined if they have none. */
function deletedRangesOf(level: readonly SsTable[]): DeletedRanges | undefined {
  const tables = level.filter(({ tombstones }) => !tombstones.isEmpty)
  if (tables.length <= 1) return tables[0]?.tombstones
  const tombstonesAt = (key: Buffer) => tables[firstEndingAfter(tables, key)]?.tombstones
  return {
    cover: (key, sequenceMax) => tombstonesAt(key)?.cover(key, sequenceMax) ?? 0,
    spanAt: key => tombstonesAt(key)!.spanAt(key),
  }
}

function byAge(a: SsTable, b: SsTable): number {
  return b.number - a.number
}

function byKey(a: SsTable, b: SsTable): number {
  return Buffer.compare(a.description.from, b.description.from)
}
