/**
 * Writes a new table, and a value file for its large values. Both files have the same number. The value file
 * is created only when the first large value is added.
 *
 * A compaction usually copies only the pointer to a large value. It copies the value itself if the file that
 * contains the value is being emptied.
 *
 * Files are created exclusively. If this process has lost the lock of the folder, a file with the same number
 * may belong to another process, and must be neither emptied nor removed.
 */
import type { Clock } from '../../base/clock.ts'
import { type Disk, type File, hasCode, removeIfExists } from '../../base/disk.ts'
import type { LsmContext } from './lsm-context.ts'
import { type LsmCursor, type PendingLoad, PUT, PUT_POINTER } from './table/cursor.ts'
import type { TombstoneFragment } from './table/range-tombstones.ts'
import { TableBuilder, type TableDescription, type TableOptions } from './table/table-builder.ts'
import { tableName } from './table/table-format.ts'
import { decodePointer, type ValuePointer } from './table/value-pointer.ts'
import { valueFileName } from './values/value-format.ts'
import { ValueWriter } from './values/value-writer.ts'

export interface TableSizes {
  tableOptions: TableOptions
  /** Size in bytes at which a compaction ends a table and begins the next one. */
  tableBytes: number
  /**
   * When the value file reaches this size in bytes, a compaction ends both this file and the table that
   * points into it.
   */
  valueFileBytes: number
  /** Minimum size in bytes of values that are written to the value file, and not to the table itself. */
  largeValueBytes: number
}

export interface TableWriterOptions {
  context: LsmContext
  clock: Clock
  sizes: TableSizes
  numbers: FileNumbers
  /** Numbers of the value files that are being emptied. Their values are copied to the new value file. */
  emptied: ReadonlySet<number>
}

export class TableWriter {
  readonly #context: LsmContext
  readonly #clock: Clock
  readonly #sizes: TableSizes
  readonly #number: number
  readonly #emptied: ReadonlySet<number>
  readonly #created: string[]
  readonly #file: File
  readonly #table: TableBuilder
  #values: ValueWriter | undefined

  private constructor(
    { context, clock, sizes, emptied }: TableWriterOptions,
    created: string[],
    number: number,
    file: File,
  ) {
    this.#context = context
    this.#clock = clock
    this.#sizes = sizes
    this.#number = number
    this.#emptied = emptied
    this.#created = created
    this.#file = file
    this.#table = new TableBuilder(file, clock, number, sizes.tableOptions)
  }

  /** Begins a table with the next free number. Adds the path of each new file to `created`. */
  static async begin(options: TableWriterOptions, created: string[]): Promise<TableWriter> {
    for (;;) {
      const number = takeFileNumber(options.numbers)
      try {
        return new TableWriter(
          options,
          created,
          number,
          await create(options.context, tableName(number), created),
        )
      } catch (error) {
        if (!hasCode(error, 'EEXIST')) throw error
      }
    }
  }

  get isFull(): boolean {
    const { tableBytes, valueFileBytes } = this.#sizes
    return this.#table.bytes >= tableBytes || (this.#values?.bytes ?? 0) >= valueFileBytes
  }

  /**
   * Adds the current entry of a cursor. If this returns a promise, the cursor must not move before the
   * promise resolves.
   */
  add(entry: LsmCursor): PendingLoad {
    const { kind, value, valueStart, valueEnd } = entry
    if (kind === PUT_POINTER) {
      const pointer = decodePointer(value, valueStart)
      if (this.#emptied.has(pointer.fileNumber)) return this.#moveValue(entry, pointer)
      this.#table.add(entry, pointer)
    } else if (kind === PUT && valueEnd - valueStart >= this.#sizes.largeValueBytes)
      return this.#addLarge(entry, value.subarray(valueStart, valueEnd))
    else this.#table.add(entry)
    return this.#table.isFull ? this.#table.drain() : undefined
  }

  addFragment(fragment: TombstoneFragment): void {
    this.#table.addFragment(fragment)
  }

  /** Syncs and closes the files, and returns the description of the table. */
  async finish(pause: () => PendingLoad): Promise<TableDescription> {
    await this.#values?.finish()
    const description = await this.#table.finish(pause)
    await this.#file.close()
    return description
  }

  /** Closes the files of an unfinished table. */
  async abandon(): Promise<void> {
    await this.#file.close().catch(() => {})
    await this.#values?.close().catch(() => {})
  }

  async #moveValue(entry: LsmCursor, pointer: ValuePointer): Promise<void> {
    await this.#addLarge(entry, await this.#context.values.read(pointer))
  }

  async #addLarge(entry: LsmCursor, value: Buffer): Promise<void> {
    this.#values ??= await this.#beginValues()
    this.#table.add(entry, await this.#values.add(value))
    if (this.#table.isFull) await this.#table.drain()
  }

  async #beginValues(): Promise<ValueWriter> {
    const file = await create(this.#context, valueFileName(this.#number), this.#created)
    return new ValueWriter(file, this.#clock, this.#number, this.#sizes.tableOptions.compression)
  }
}

async function create({ disk, folder }: LsmContext, name: string, created: string[]): Promise<File> {
  const file = await disk.open(`${folder}/${name}`, { mode: 'exclusive' })
  created.push(file.path)
  return file
}

/** Removes a table that the manifest does not name, together with its value file. */
export async function removeTable(
  { disk, folder }: { disk: Disk; folder: string },
  number: number,
): Promise<void> {
  for (const name of [valueFileName(number), tableName(number)])
    await removeIfExists(disk, `${folder}/${name}`)
}

/**
 * The counter of file numbers. It is in shared memory, so that a thread and the event loop never take the
 * same number.
 */
export type FileNumbers = BigInt64Array

export function fileNumbersFrom(next: number): FileNumbers {
  const numbers = new BigInt64Array(new SharedArrayBuffer(BigInt64Array.BYTES_PER_ELEMENT))
  numbers[0] = BigInt(next)
  return numbers
}

function takeFileNumber(numbers: FileNumbers): number {
  return Number(Atomics.add(numbers, 0, 1n))
}

/** Returns the next file number, but does not reserve it. */
export function nextFileNumber(numbers: FileNumbers): number {
  return Number(Atomics.load(numbers, 0))
}
