/**
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { BtreeCell } from './cell.ts'
import { BtreePage } from './page.ts'

const noOverflow = (): Buffer => {
  throw new Error('no cell has overflow pages')
}

test('finds keys among others that begin like them', () => {
  const page = emptyLeaf('')
  for (const key of ['b', 'ab', 'a', 'abcdef', 'abcde', '', 'a\0']) insert(page, key, `of ${key}`)
  expect(keysOf(page)).toEqual(['', 'a', 'a\0', 'ab', 'abcde', 'abcdef', 'b'])
  for (const key of keysOf(page)) expect(find(page, key)).toBe(`of ${key}`)
  for (const key of ['\0', 'aa', 'a\0\0', 'abcdeg', 'c', 'abcd']) expect(find(page, key)).toBeUndefined()
})

test('stores the common prefix of its keys once', () => {
  const page = emptyLeaf('prefix/')
  const [plain, used] = [emptyLeaf(''), page.usedBytes]
  insert(page, 'prefix/a', 'v')
  insert(plain, 'prefix/a', 'v')
  expect(keysOf(page)).toEqual(['prefix/a'])
  expect(plain.usedBytes - page.usedBytes).toBe(7 - used)
  expect(page.unprefixedBytes).toBe(plain.unprefixedBytes)
})

test('refuses a cell when it is full, and reuses the space of deleted cells', () => {
  const page = emptyLeaf('')
  let count = 0
  while (insert(page, `key ${String(count).padStart(3, '0')}`, 'value')) count++
  expect(page.freeBytes).toBeLessThan(8 + 4 + 7 + 5)
  for (let index = page.count - 1; index >= 0; index -= 2) page.remove(index)
  const free = Math.floor(page.freeBytes / (8 + 4 + 7 + 5))
  for (let more = 0; more < free; more++)
    expect(insert(page, `key ${more}more`.slice(0, 7), 'value')).toBe(true)
  expect(insert(page, 'one mor', 'value')).toBe(false)
})

test('finds the child whose separator is the last one not greater than the key', () => {
  const page = new BtreePage(Buffer.alloc(512))
  page.reset(1, Buffer.alloc(0))
  page.appendFirstChild(10)
  const cell = new BtreeCell()
  for (const [index, key] of ['d', 'dd', 'm'].entries()) {
    cell.setSeparator(Buffer.from(key), key.length, 11 + index)
    page.insert(index + 1, cell)
  }
  const childOf = (key: string) => page.child(page.findChild(Buffer.from(key), 0, key.length, noOverflow))
  expect(['', 'c', 'd', 'da', 'dd', 'ddd', 'l', 'm', 'z'].map(childOf)).toEqual([
    10, 10, 11, 11, 12, 12, 12, 13, 13,
  ])
})

test('copies cells to a page with another prefix without changing their keys', () => {
  const source = emptyLeaf('com')
  for (const key of ['common a', 'common b', 'common cd']) insert(source, key, key.toUpperCase())
  for (const prefix of ['', 'c', 'com', 'common ']) {
    const target = emptyLeaf(prefix)
    expect(target.append(source, 0, 3)).toBe(true)
    expect(keysOf(target)).toEqual(keysOf(source))
    expect(find(target, 'common cd')).toBe('COMMON CD')
    expect(target.unprefixedBytes).toBe(source.unprefixedBytes)
  }
})

test(`has the same entries as a map after random inserts, replacements and deletes (LOGGERHEAD_SEED=${seed})`, () => {
  const random = new SeededRandom(seed)
  const page = emptyLeaf('')
  const model = new Map<string, string>()
  for (let round = 0; round < 20_000; round++) {
    const key = 'k'.repeat(random.below(6)) + String.fromCharCode(random.below(256))
    const value = 'v'.repeat(random.below(20))
    const bytes = Buffer.from(key, 'latin1')
    const index = page.find(bytes, 0, bytes.length, noOverflow)
    expect(index >= 0).toBe(model.has(key))
    if (index >= 0) {
      page.remove(index)
      model.delete(key)
    }
    if (random.below(3) > 0 && insert(page, key, value)) model.set(key, value)
    if (round % 100 > 0) continue
    expect(keysOf(page)).toEqual([...model.keys()].sort())
    for (const [each, wanted] of model) expect(find(page, each)).toBe(wanted)
  }
})

function emptyLeaf(prefix: string): BtreePage {
  const page = new BtreePage(Buffer.alloc(512))
  page.reset(0, Buffer.from(prefix))
  return page
}

function insert(page: BtreePage, key: string, value: string): boolean {
  const [keyBytes, valueBytes] = [Buffer.from(key, 'latin1'), Buffer.from(value)]
  const cell = new BtreeCell()
  cell.setEntry(keyBytes, 0, keyBytes.length, valueBytes, 0, valueBytes.length)
  return page.insert(~page.find(keyBytes, 0, keyBytes.length, noOverflow), cell)
}

function find(page: BtreePage, key: string): string | undefined {
  const index = page.find(Buffer.from(key, 'latin1'), 0, key.length, noOverflow)
  return index < 0 ? undefined : String(page.value(index))
}

function keysOf(page: BtreePage): string[] {
  return Array.from({ length: page.count }, (_, index) => page.key(index, noOverflow).toString('latin1'))
}
