import { expect, test } from 'vitest'
import {
  contextOn,
  put,
  remove,
  removeRange,
  tableLines,
  writeTables,
} from '../../../test/support/fixtures/written-tables.ts'
import { SsTable } from './table/table.ts'

test('keeps the versions of a key that a snapshot or the present can see', async () => {
  const batch = [put('a', '1'), put('a', '2'), put('a', '3'), put('b', '4'), remove('b'), put('b', '6')]
  expect(await tableLines(await writeTables(batch))).toEqual(['a@3=3', 'b@6=6'])
  expect(await tableLines(await writeTables(batch, { snapshots: [2] }))).toEqual(['a@3=3', 'a@2=2', 'b@6=6'])
  expect(await tableLines(await writeTables(batch, { snapshots: [1, 4, 5] }))).toEqual([
    'a@3=3',
    'a@1=1',
    'b@6=6',
    'b@5=deleted',
    'b@4=4',
  ])
})

test('drops a delete in the deepest level, unless a snapshot is older than it', async () => {
  const batch = [put('a', '1'), remove('a'), put('b', '3'), removeRange('b', 'c'), remove('d')]
  expect(await tableLines(await writeTables(batch))).toEqual(['a@2=deleted', 'd@5=deleted', 'b to c: 4'])
  expect(await tableLines(await writeTables(batch, { isBottom: true }))).toEqual([])
  expect(await tableLines(await writeTables(batch, { isBottom: true, snapshots: [1, 3] }))).toEqual([
    'a@2=deleted',
    'a@1=1',
    'b@3=3',
    'd@5=deleted',
    'b to c: 4',
  ])
})

test('cuts tables between keys, and deleted ranges at the same places, so that tables do not overlap', async () => {
  const keys = Array.from({ length: 40 }, (_, i) => `k${String(i).padStart(2, '0')}`)
  const versions = [1, 2, 3].flatMap(() => keys.map(key => put(key, 'v'.repeat(50))))
  const range = removeRange('k05', 'k35')
  const snapshots = Array.from({ length: 130 }, (_, i) => i)
  const { disk, tables } = await writeTables([range, ...versions], { tableBytes: 900, snapshots })
  expect(tables.length).toBeGreaterThan(3)
  const parts: string[] = []
  for (const [i, description] of tables.entries()) {
    const next = tables[i + 1]
    if (next) expect(Buffer.compare(description.end, next.from)).toBeLessThanOrEqual(0)
    const { tombstones } = await SsTable.open(contextOn(disk), description)
    for (const { from, to } of tombstones.fragments()) {
      expect(Buffer.compare(from, description.from)).toBeGreaterThanOrEqual(0)
      expect(Buffer.compare(to, description.end)).toBeLessThanOrEqual(0)
      parts.push(`${from} ${to}`)
    }
  }
  expect(parts[0]).toMatch(/^k05 /)
  expect(parts.at(-1)).toMatch(/ k35$/)
  for (let i = 0; i + 1 < parts.length; i++) expect(parts[i]!.split(' ')[1]).toBe(parts[i + 1]!.split(' ')[0])
})

test('cuts tables that have only deleted ranges, too', async () => {
  const ranges = Array.from({ length: 100 }, (_, i) => removeRange(`k${100 + i}`, `k${100 + i}!`))
  const written = await writeTables(ranges, { tableBytes: 300 })
  expect(written.tables.length).toBeGreaterThan(3)
  expect(await tableLines(written)).toEqual(ranges.map((_, i) => `k${100 + i} to k${100 + i}!: ${i + 1}`))
})

test('writes of overlapping ranges only the parts that a snapshot or the present can see', async () => {
  const batch = [removeRange('c', 'z'), removeRange('b', 'z'), removeRange('a', 'z'), removeRange('m', 'n')]
  expect(await tableLines(await writeTables(batch))).toEqual(['a to m: 3', 'm to n: 4', 'n to z: 3'])
  expect(await tableLines(await writeTables(batch, { snapshots: [2] }))).toEqual([
    'a to b: 3',
    'b to m: 3,2',
    'm to n: 4,2',
    'n to z: 3,2',
  ])
})
