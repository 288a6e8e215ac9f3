/** Writes tables of the LSM tree from operations, and returns their contents as lines. */
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import type { Operation } from '../../src/storage/engine.ts'
import { Arena } from '../../src/storage/lsm/arena.ts'
import { type LsmContext, lsmContext } from '../../src/storage/lsm/lsm-context.ts'
import { Memtable } from '../../src/storage/lsm/memtable.ts'
import { mergeRuns } from '../../src/storage/lsm/merge.ts'
import { fileNumbersFrom } from '../../src/storage/lsm/new-table.ts'
import { SkipListCursor } from '../../src/storage/lsm/skip-list.ts'
import { type Cursor, DELETE } from '../../src/storage/lsm/table/cursor.ts'
import { Table } from '../../src/storage/lsm/table/table.ts'
import type { TableDescription, TableOptions } from '../../src/storage/lsm/table/table-builder.ts'
import { TableCursor } from '../../src/storage/lsm/table/table-cursor.ts'
import { ManualClock } from './manual-clock.ts'

const FOLDER = '/engine'
const NO_LIMIT = Number.POSITIVE_INFINITY

export interface WrittenTables {
  disk: MemoryDisk
  tables: TableDescription[]
}

export interface WriteOptions extends Partial<TableOptions> {
  /** The size at which a table is full and the next one begins. */
  tableBytes?: number
  snapshots?: number[]
  isBottom?: boolean
}

/** Puts a batch into a memtable, and writes the visible entries to tables. Sequence numbers begin at 1. */
export async function writeTables(
  batch: readonly Operation[],
  { tableBytes = NO_LIMIT, snapshots = [], isBottom = false, ...options }: WriteOptions = {},
): Promise<WrittenTables> {
  const disk = new MemoryDisk({ folders: [FOLDER] })
  const memtable = new Memtable(0)
  const arena = new Arena(1 << 20)
  const moments = batch.flatMap((operation, before) => {
    const sequence = memtable.apply(arena.encode([operation]), before)
    return snapshots.includes(sequence) ? [{ sequence, ranges: memtable.ranges }] : []
  })
  const tableOptions: TableOptions = {
    blockBytes: 300,
    filterBitsPerKey: 10,
    compression: 'none',
    ...options,
  }
  const tables = await mergeRuns(
    [new SkipListCursor(memtable.entries)],
    memtable.fragmentsFor(moments),
    { snapshots, isBottom },
    {
      context: contextOn(disk),
      sizes: { tableOptions, tableBytes, largeValueBytes: NO_LIMIT, valueFileBytes: NO_LIMIT },
      clock: new ManualClock(),
      numbers: fileNumbersFrom(1),
      emptied: new Set(),
      signal: new AbortController().signal,
    },
  )
  return { disk, tables }
}

export function contextOn(disk: MemoryDisk, cacheBytes = 0): LsmContext {
  return lsmContext(disk, FOLDER, cacheBytes)
}

/** Returns `key@sequence=value` for each entry from the cursor's position on. */
export async function entryLines(cursor: Cursor, isReverse = false): Promise<string[]> {
  const lines: string[] = []
  while (cursor.isValid) {
    const value = cursor.kind === DELETE ? 'deleted' : cursor.copyValue()
    lines.push(`${cursor.copyKey()}@${cursor.sequence}=${value}`)
    await (isReverse ? cursor.previous() : cursor.next())
  }
  return lines
}

/** Returns the entries of all tables as lines. The deleted ranges of a table follow its entries. */
export async function tableLines({ disk, tables }: WrittenTables): Promise<string[]> {
  const lines: string[] = []
  for (const description of tables) {
    const table = await Table.open(contextOn(disk), description)
    const cursor = new TableCursor(table, { keeps: true })
    await cursor.seek(undefined)
    lines.push(...(await entryLines(cursor)))
    for (const { from, to, sequences } of table.tombstones.fragments())
      lines.push(`${from} to ${to}: ${sequences}`)
  }
  return lines
}

export function put(key: string, value: string): Operation {
  return { type: 'put', key: Buffer.from(key), value: Buffer.from(value) }
}

export function remove(key: string): Operation {
  return { type: 'delete', key: Buffer.from(key) }
}

export function removeRange(from: string, to: string): Operation {
  return { type: 'deleteRange', from: Buffer.from(from), to: Buffer.from(to) }
}
