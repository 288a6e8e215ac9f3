/** Checks the tables and value files of a tree that is not open, and reports damage. Changes nothing. */
import { CorruptionError, type Disk, hasCode, readWhole } from '../../base/disk.ts'
import { compareRanges } from '../engine/key-order.ts'
import { findingOf, type StorageFinding } from '../finding.ts'
import { lsmContext } from './lsm-context.ts'
import { MANIFEST_NAME, readManifest } from './manifest.ts'
import { hashKey } from './table/bloom-filter.ts'
import { PUT_POINTER } from './table/cursor.ts'
import { SsTable } from './table/table.ts'
import type { TableDescription } from './table/table-builder.ts'
import { TableCursor } from './table/table-cursor.ts'
import { bytesInFile, decodePointer } from './table/value-pointer.ts'

type LevelledTable = TableDescription & { level: number }

/**
 * Yields a finding for each damaged table. If the manifest is damaged, yields only one finding, because the
 * tables are then unknown. Does not check the write-ahead log; `../directory/engine-check.ts` does that.
 */
export async function* checkLsm(disk: Disk, folder: string): AsyncGenerator<StorageFinding> {
  const path = `${folder}/${MANIFEST_NAME}`
  let tables: LevelledTable[]
  try {
    tables = [...readManifest(await readWhole(disk, path), path).tables.values()]
    requireNoOverlap(tables, path)
  } catch (error) {
    yield findingOf(error, path)
    return
  }
  for (const description of tables) {
    try {
      await checkTable(disk, folder, description)
    } catch (error) {
      yield findingOf(missingAsDamage(error))
    }
  }
}

/**
 * Checks a table: all checksums, the order and the range of its keys, its filter, the number of its entries,
 * and every large value that it points to. Throws `CorruptionError` for the first error that it finds.
 */
async function checkTable(disk: Disk, folder: string, description: LevelledTable): Promise<void> {
  const context = lsmContext(disk, folder, 0)
  const table = await SsTable.open(context, description)
  try {
    const cursor = new TableCursor(table, { keeps: false })
    const damage = (reason: string) => new CorruptionError(table.path, 0, reason)
    const pointed = new Map<number, number>()
    let entries = 0
    let before: { key: Buffer; sequence: number } | undefined
    for (await cursor.seek(undefined); cursor.isValid; await cursor.next()) {
      const { sequence } = cursor
      const key = cursor.copyKey()
      const order = before && compareRanges(before.key, 0, before.key.length, key, 0, key.length)
      if (before && (order! > 0 || (order === 0 && before.sequence <= sequence)))
        throw damage(`key ${key.toString('hex')} is out of order`)
      if (Buffer.compare(key, description.from) < 0 || Buffer.compare(key, description.end) >= 0)
        throw damage(`key ${key.toString('hex')} is outside the range that the manifest has for the table`)
      if (!table.mayContain(hashKey(key)))
        throw damage(`the filter does not contain key ${key.toString('hex')}`)
      if (cursor.kind === PUT_POINTER) {
        const pointer = decodePointer(cursor.value, cursor.valueStart)
        const { fileNumber } = pointer
        if (!table.pointedBytes.has(fileNumber)) throw damage(`it does not list value file ${fileNumber}`)
        await context.values.read(pointer)
        pointed.set(fileNumber, (pointed.get(fileNumber) ?? 0) + bytesInFile(pointer))
      }
      before = { key, sequence }
      entries++
    }
    for (const [number, bytes] of table.pointedBytes) {
      const found = pointed.get(number)
      if (found !== bytes)
        throw damage(`it points to ${found} bytes of value file ${number}, but declares ${bytes}`)
    }
    if (entries !== table.entries)
      throw damage(`it has ${entries} entries, and its footer says ${table.entries}`)
  } finally {
    await table.release()
  }
}

function requireNoOverlap(tables: readonly LevelledTable[], path: string): void {
  const sorted = tables.filter(({ level }) => level > 0).sort((a, b) => Buffer.compare(a.from, b.from))
  for (const table of sorted) {
    const other = sorted.find(
      one =>
        one !== table &&
        one.level === table.level &&
        Buffer.compare(one.from, table.end) < 0 &&
        Buffer.compare(table.from, one.end) < 0,
    )
    if (other)
      throw new CorruptionError(
        path,
        0,
        `tables ${table.number} and ${other.number} overlap in level ${table.level}`,
      )
  }
}

function missingAsDamage(error: unknown): unknown {
  if (!hasCode(error, 'ENOENT')) return error
  const path = String((error as NodeJS.ErrnoException).path)
  return new CorruptionError(path, 0, 'it is listed in the manifest, but missing')
}
