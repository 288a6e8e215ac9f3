/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import {
  contextOn,
  entryLines,
  put,
  remove,
  removeRange,
  tableLines,
  writeTables,
} from '../../../../test/support/fixtures/written-tables.ts'
import { CorruptionError, readWhole } from '../../../base/disk.ts'
import type { EngineOperation } from '../../engine.ts'
import { SsTable } from './table.ts'
import { TableCursor } from './table-cursor.ts'
import { openBlock, sealBlock } from './table-format.ts'

test.each(['none', 'lz4'] as const)(
  'returns its entries from any key on, in both directions (compression: %s)',
  async compression => {
    const keys = Array.from({ length: 500 }, (_, i) => `key-${String(i * 3).padStart(5, '0')}`)
    const batch = keys.map((key, i) => put(key, `value ${i} `.repeat(i % 7)))
    const { disk, tables } = await writeTables(batch, { compression })
    const table = await SsTable.open(contextOn(disk, 4_000), tables[0]!)
    const lines = keys.map((key, i) => `${key}@${i + 1}=${`value ${i} `.repeat(i % 7)}`)
    const cursor = new TableCursor(table, { keeps: true })
    await cursor.seekBefore(undefined)
    expect(await entryLines(cursor, true)).toEqual(lines.toReversed())
    for (let number = 0; number < 1_510; number += 77) {
      const bound = `key-${String(number).padStart(5, '0')}`
      await cursor.seek(Buffer.from(bound))
      expect(await entryLines(cursor)).toEqual(lines.filter((_, i) => keys[i]! >= bound))
      await cursor.seekBefore(Buffer.from(bound))
      expect(await entryLines(cursor, true)).toEqual(lines.filter((_, i) => keys[i]! < bound).reverse())
    }
  },
)

test('stores a block compressed only when that makes it smaller', async () => {
  const random = new SeededRandom(3)
  const text = Array.from({ length: 100 }, (_, i) => put(`${i}`, 'the same '.repeat(20)))
  const noise = text.map(
    (_, i): EngineOperation => ({ type: 'put', key: Buffer.from(`${i}`), value: random.bytes(180) }),
  )
  const size = async (batch: EngineOperation[], compression: 'none' | 'lz4') =>
    (await writeTables(batch, { compression, blockBytes: 4_096 })).tables[0]!.bytes
  expect(await size(text, 'lz4')).toBeLessThan((await size(text, 'none')) / 4)
  expect(await size(noise, 'lz4')).toBe(await size(noise, 'none'))
})

test('detects every flipped byte', async () => {
  const batch = Array.from({ length: 60 }, (_, i) => put(`key-${i}`, `value ${i}`))
  const written = await writeTables([...batch, removeRange('key-2', 'key-3'), remove('key-5')])
  const path = '/engine/00000000000000000001.table'
  const { length } = await readWhole(written.disk, path)
  for (let at = 0; at < length; at++) {
    written.disk.flip(path, at, 1 << (at % 8))
    await expect(tableLines(written), `byte ${at}`).rejects.toThrow(CorruptionError)
    written.disk.flip(path, at, 1 << (at % 8))
  }
  expect(await tableLines(written)).toContain('key-0@1=value 0')
})

test('refuses a file that is another table', async () => {
  const { disk, tables } = await writeTables([put('a', '1')])
  await disk.rename('/engine/00000000000000000001.table', '/engine/00000000000000000002.table')
  await expect(SsTable.open(contextOn(disk), { ...tables[0]!, number: 2 })).rejects.toThrow('it is table 1')
})

test('refuses a block that is in another place, or belongs to another table', () => {
  const payload = Buffer.from('a payload')
  const sealed = Buffer.concat(sealBlock(payload, 'none', 3, 100))
  const open = (fileNumber: number, position: number) =>
    openBlock(sealed, 0, payload.length, { file: 'it', fileNumber, position })
  expect(open(3, 100)).toEqual(payload)
  expect(() => open(3, 200)).toThrow(CorruptionError)
  expect(() => open(4, 100)).toThrow(CorruptionError)
})

test('caches blocks up to the limit, and keeps a block that is used again and again', async () => {
  const batch = Array.from({ length: 1_000 }, (_, i) =>
    put(`key-${String(i).padStart(4, '0')}`, 'v'.repeat(20)),
  )
  const { disk, tables } = await writeTables(batch)
  const context = contextOn(disk, 3_000)
  const { cache, counters } = context
  const table = await SsTable.open(context, tables[0]!)
  await table.load(0)
  for (let block = 1; block < table.index.blocks; block++) {
    expect(table.cached(0)).toBeDefined()
    await table.load(block)
    expect(cache.bytes).toBeLessThanOrEqual(3_000)
  }
  expect(cache.counters.evictions).toBeGreaterThan(50)
  expect(counters.diskReads).toBe(table.index.blocks)
})
