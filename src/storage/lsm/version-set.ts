/**
 * Manages the tables on the disk. Keeps the current version, which lists the tables of each level. Records
 * each change of this list in the manifest.
 *
 * Invariants:
 * - Edits of the manifest are made one after another.
 * - An edit is durable before readers see the new tables, and before the replaced files are removed.
 * - A replaced file is removed when its last reader has ended.
 */
import { CorruptionError, hasCode } from '../../base/disk.ts'
import type { LsmContext } from './lsm-context.ts'
import type { LsmManifest, ManifestEdit } from './manifest.ts'
import { SsTable } from './table/table.ts'
import type { TableDescription } from './table/table-builder.ts'
import { type FileNumbers, fileNumbersFrom, nextFileNumber, removeTable } from './table-writer.ts'
import { type LevelledTable, LSM_LEVELS, LsmVersion } from './version.ts'

/** The fields of the manifest that a flush changes, but a compaction does not. */
export interface FlushedLog {
  /**
   * Sequence number of the first entry of the write-ahead log that is still needed. All earlier entries are
   * also in tables.
   */
  walStart: number
  /** Sequence number of the newest operation in any table. */
  lastSequence: number
}

export class VersionSet {
  readonly #context: LsmContext
  readonly #manifest: LsmManifest
  #version: LsmVersion
  /** Resolves when the latest edit of the manifest has ended. */
  #editing: Promise<void> = Promise.resolve()
  /** For each old version whose files are being closed, a promise that resolves when they are closed. */
  readonly #releases = new Set<Promise<unknown>>()
  readonly numbers: FileNumbers
  #tableBytesWritten = 0
  #isClosed = false

  private constructor(context: LsmContext, manifest: LsmManifest, version: LsmVersion) {
    this.#context = context
    this.#manifest = manifest
    this.#version = version
    this.numbers = fileNumbersFrom(manifest.state.nextNumber)
  }

  /** Opens all tables that the manifest names. Throws `CorruptionError` if a table is missing or damaged. */
  static async open(context: LsmContext, manifest: LsmManifest): Promise<VersionSet> {
    const wanted = [...manifest.state.tables.values()]
    const opened = await Promise.allSettled(wanted.map(table => SsTable.open(context, table)))
    const tables = opened.flatMap((result, i) =>
      result.status === 'fulfilled' ? [{ table: result.value, level: wanted[i]!.level }] : [],
    )
    const empty = new LsmVersion(
      Array.from({ length: LSM_LEVELS }, () => []),
      context.values,
    )
    const levels = new VersionSet(context, manifest, empty.with(new Set(), tables))
    const failed = opened.find(result => result.status === 'rejected')
    if (!failed) return levels
    await levels.close()
    throw hasCode(failed.reason, 'ENOENT') ? missingTable(failed.reason) : failed.reason
  }

  get version(): LsmVersion {
    return this.#version
  }

  get level0Tables(): number {
    return this.#version.levels[0]!.length
  }

  /** Sequence number of the newest operation in any table. */
  get lastSequence(): number {
    return this.#manifest.state.lastSequence
  }

  /** Sequence number of the first entry of the write-ahead log that is in no table. */
  get walStart(): number {
    return this.#manifest.state.walStart
  }

  /** Bytes written to tables, value files and the manifest since the tree was opened. */
  get writtenBytes(): number {
    return this.#tableBytesWritten + this.#manifest.writtenBytes
  }

  get diskBytes(): number {
    let bytes = this.#manifest.bytes + this.#version.tableBytes
    for (const values of this.#version.valueFiles().keys()) bytes += values.bytes
    return bytes
  }

  get memoryBytes(): number {
    let bytes = 0
    for (const table of this.#version.tables()) bytes += table.memoryBytes
    return bytes
  }

  /**
   * Removes tables from the tree, and adds new ones to a level. Resolves when the change is durable and
   * readers use the new tables. Rejects with ENOSPC if the disk has no room for the edit of the manifest. The
   * tree is then unchanged, and the files of the new tables are removed.
   */
  async replace(
    removed: readonly SsTable[],
    added: readonly TableDescription[],
    level: number,
    flushed?: FlushedLog,
  ): Promise<void> {
    const tables: SsTable[] = []
    for (const description of added) tables.push(await this.#openNew(description))
    try {
      await this.#edit(
        removed,
        tables.map(table => ({ table, level })),
        flushed,
      )
    } catch (error) {
      for (const table of tables) await table.release().catch(() => {})
      // After any error except ENOSPC, the manifest may already name the new tables, so their files must
      // stay.
      if (!hasCode(error, 'ENOSPC')) throw error
      for (const { number } of added) await removeTable(this.#context, number).catch(() => {})
      throw error
    }
  }

  /** Moves a table to another level. The file of the table is not changed. */
  move(table: SsTable, level: number): Promise<void> {
    return this.#edit([table], [{ table, level }])
  }

  /** Resolves when nothing is left of the replaced files, except of those that still have a reader. */
  async forgetReplaced(): Promise<void> {
    await this.#inTurn(() => this.#manifest.forgetEdits())
    await Promise.all(this.#releases)
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    await this.#editing
    await this.#version.release()
    await Promise.all(this.#releases)
    await this.#manifest.close()
  }

  async #openNew(description: TableDescription): Promise<SsTable> {
    const table = await SsTable.open(this.#context, description)
    // A value file has the same number as the table that was written together with it.
    const ownValues = table.pointedBytes.has(table.number)
      ? this.#context.values.require(table.number).bytes
      : 0
    this.#tableBytesWritten += description.bytes + ownValues
    return table
  }

  #edit(removed: readonly SsTable[], added: readonly LevelledTable[], flushed?: FlushedLog): Promise<void> {
    return this.#inTurn(async () => {
      const numbers = removed.map(({ number }) => number)
      await this.#manifest.add(this.#recordOf(numbers, added, flushed))
      const before = this.#version
      this.#version = before.with(new Set(numbers), added)
      markObsolete(before, this.#version)
      this.#release(before)
    })
  }

  #inTurn(edit: () => Promise<void>): Promise<void> {
    const done = this.#editing.then(edit)
    this.#editing = done.catch(() => {})
    return done
  }

  #recordOf(removed: readonly number[], added: readonly LevelledTable[], flushed?: FlushedLog): ManifestEdit {
    const { walStart, lastSequence } = flushed ?? this.#manifest.state
    return {
      nextNumber: nextFileNumber(this.numbers),
      lastSequence,
      walStart,
      removed,
      added: added.map(({ table, level }) => ({ ...table.description, level })),
    }
  }

  #release(version: LsmVersion): void {
    const release = version.release()
    this.#releases.add(release)
    void release.finally(() => this.#releases.delete(release))
  }
}

/**
 * Marks the files that only the old version needs. They are removed when the last reader of the old version
 * has ended.
 */
function markObsolete(before: LsmVersion, after: LsmVersion): void {
  const needed = new Set(after.files())
  for (const file of before.files()) if (!needed.has(file)) file.isObsolete = true
}

function missingTable({ path }: NodeJS.ErrnoException): CorruptionError {
  return new CorruptionError(String(path), 0, 'it is listed in the manifest, but missing')
}
