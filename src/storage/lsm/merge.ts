/**
 * Merges tables into new ones. This is the long part of a compaction. A merge needs only the files of the
 * tree, so it can run in a thread.
 *
 * Invariants:
 * - A merge writes all versions of a key to the same table. If a deleted range extends beyond the end of a
 *   table, it is cut in two, and the next table gets the second part.
 * - If a merge fails, it removes the files that it has created, and no others. If a file cannot be removed,
 *   the next start removes it.
 */
import { freeNow } from '../../base/buffer-pool.ts'
import type { DiskTask } from '../../base/disk.ts'
import { commonPrefixLength, compareKeys } from '../engine/key-order.ts'
import { lsmContext } from './lsm-context.ts'
import { MergingCursor } from './merging-cursor.ts'
import { mergeFragments, type TombstoneFragments } from './merging-fragments.ts'
import type { LsmCursor } from './table/cursor.ts'
import { LevelCursor } from './table/level-cursor.ts'
import type { TombstoneFragment } from './table/range-tombstones.ts'
import { SsTable } from './table/table.ts'
import type { TableDescription } from './table/table-builder.ts'
import { TableCursor } from './table/table-cursor.ts'
import { type FileNumbers, type TableSizes, TableWriter, type TableWriterOptions } from './table-writer.ts'
import { type RestRatio, TimeSlices } from './time-slices.ts'
import { type SnapshotVisibility, VisibleEntries } from './visible-entries.ts'

/** The input of a merge, as plain data that can be sent to a thread. */
export interface TableMerge {
  folder: string
  sizes: TableSizes
  /** Tables that may overlap each other. */
  above: readonly TableDescription[]
  /** Tables that do not overlap each other, sorted by key. */
  below: readonly TableDescription[]
  snapshots: readonly number[]
  isBottom: boolean
  /** Numbers of the value files that are being emptied. The merge copies their values to new files. */
  emptied: ReadonlySet<number>
  numbers: FileNumbers
  restRatio: RestRatio
}

/** Merges tables, and returns the new ones. The old tables must not be removed before the merge has ended. */
export const mergeTables: DiskTask<TableMerge, TableDescription[]> = {
  name: 'merge tables',

  async run({ disk, clock }, merge, signal) {
    const { folder, sizes, above, below, numbers, emptied, restRatio } = merge
    // Each block is read only once, so caching would not help.
    const context = lsmContext(disk, folder, 0)
    const all = [...above, ...below]
    const tables: SsTable[] = []
    try {
      for (const description of all) tables.push(await SsTable.open(context, description))
      const walk = { keeps: false, sharedByAll: sharedByAll(all) }
      const runs = [
        ...tables.slice(0, above.length).map(table => new TableCursor(table, walk)),
        new LevelCursor(tables.slice(above.length), walk),
      ]
      const deleted = [
        ...tables.slice(0, above.length).map(table => fragmentsOf([table])),
        fragmentsOf(tables.slice(above.length)),
      ]
      const merged = await mergeRuns(runs, deleted, merge, {
        context,
        sizes,
        clock,
        numbers,
        emptied,
        restRatio,
        signal,
      })
      for (const { memory } of runs) if (memory) freeNow(memory)
      return merged
    } finally {
      for (const table of tables) await table.release()
    }
  },
}

export interface MergeOptions extends TableWriterOptions {
  signal: AbortSignal
  /** Missing for a flush, because its memtable takes memory until it ends. */
  restRatio?: RestRatio
}

/**
 * Merges several sorted runs of entries and of deleted ranges, and writes what readers can still see to new
 * tables. Resolves when the tables and their file names are durable.
 */
export async function mergeRuns(
  runs: readonly LsmCursor[],
  deleted: readonly TombstoneFragments[],
  visibility: SnapshotVisibility,
  options: MergeOptions,
): Promise<TableDescription[]> {
  const { context, clock, signal } = options
  const visible = new VisibleEntries(visibility)
  const slices = new TimeSlices(clock, signal, options.restRatio)
  const merged = new MergingCursor(runs, false)
  const output = new MergeOutput(mergeFragments(deleted), visible, slices, options)
  try {
    await merged.seek(undefined)
    while (merged.current || output.fragment) {
      const entry = merged.current
      const { fragment } = output
      if (!entry || (fragment && entry.compareKey(fragment.to) >= 0)) await output.endFragment()
      else {
        const isCovered = fragment !== undefined && entry.compareKey(fragment.from) >= 0
        const isVisible = visible.include(entry, isCovered ? fragment.sequences : undefined)
        if (visible.isNewKey && output.isTableFull) await output.endTableBefore(entry.copyKey())
        if (isVisible) {
          const written = (output.table ?? (await output.beginTable())).add(entry)
          if (written) await written
        }
        const moved = merged.advance()
        if (moved) await moved
      }
      const pause = slices.next()
      if (pause) await pause
    }
    await output.endTable()
    if (output.finished.length > 0) await context.disk.syncDirectory(context.folder)
    return output.finished
  } catch (error) {
    await output.remove()
    throw error
  }
}

/** The tables that a merge writes, one after another. */
class MergeOutput {
  readonly finished: TableDescription[] = []
  /** The table that is being written. */
  table: TableWriter | undefined
  /** The first fragment that is not yet written. It ends after all keys that are written. */
  fragment: TombstoneFragment | undefined
  readonly #fragments: TombstoneFragments
  readonly #visible: VisibleEntries
  readonly #slices: TimeSlices
  readonly #options: MergeOptions
  /** Paths of the files that this merge has created. */
  readonly #created: string[] = []

  constructor(
    fragments: TombstoneFragments,
    visible: VisibleEntries,
    slices: TimeSlices,
    options: MergeOptions,
  ) {
    this.#fragments = fragments
    this.#visible = visible
    this.#slices = slices
    this.#options = options
    this.fragment = fragments.next().value
  }

  get isTableFull(): boolean {
    return this.table?.isFull ?? false
  }

  async beginTable(): Promise<TableWriter> {
    this.table = await TableWriter.begin(this.#options, this.#created)
    return this.table
  }

  /** Writes the current fragment, and moves to the next one. No entry that it covers may follow. */
  async endFragment(): Promise<void> {
    await this.#write(this.fragment!)
    this.fragment = this.#fragments.next().value
    if (this.isTableFull) await this.endTable()
  }

  /** Ends the current table. The next table begins with `key`, and gets the rest of a fragment around it. */
  async endTableBefore(key: Buffer): Promise<void> {
    const { fragment } = this
    if (fragment && compareKeys(fragment.from, key) < 0) {
      await this.#write({ ...fragment, to: key })
      this.fragment = { ...fragment, from: key }
    }
    await this.endTable()
  }

  async endTable(): Promise<void> {
    if (this.table) this.finished.push(await this.table.finish(() => this.#slices.pause()))
    this.table = undefined
  }

  async remove(): Promise<void> {
    await this.table?.abandon()
    // A value file goes before its table, whose name keeps others from taking the number.
    for (const path of this.#created.toReversed())
      await this.#options.context.disk.remove(path).catch(() => {})
  }

  async #write({ from, to, sequences: all }: TombstoneFragment): Promise<void> {
    const sequences = this.#visible.visibleDeletes(all)
    if (sequences.length === 0) return
    const table = this.table ?? (await this.beginTable())
    table.addFragment({ from, to, sequences })
  }
}

/** Iterates over the deleted ranges of tables that are sorted by key, and do not overlap. */
function* fragmentsOf(tables: readonly SsTable[]): TombstoneFragments {
  for (const { tombstones } of tables) yield* tombstones.fragments()
}

/** Returns the length of the common prefix of all keys in the tables. */
function sharedByAll(tables: readonly TableDescription[]): number {
  const bounds = tables.flatMap(({ from, end }) => [from, end]).sort(Buffer.compare)
  return commonPrefixLength(bounds[0]!, bounds.at(-1)!)
}
