import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { put, putText } from '../engine/engine.contract.ts'
import type { EngineOperation } from '../engine.ts'
import { Arena } from './arena.ts'
import { Memtable } from './memtable.ts'
import { SkipListCursor } from './skip-list.ts'
import { hashKey } from './table/bloom-filter.ts'
import type { LsmCursor } from './table/cursor.ts'

const arena = new Arena(64 << 10)

function write(memtable: Memtable, batch: readonly EngineOperation[]): void {
  const encoded = arena.encode(batch)
  memtable.apply(encoded, memtable.lastSequence)
  encoded.ref.release()
}

function find(memtable: Memtable, key: string, sequenceMax: number): string | undefined {
  const bytes = Buffer.from(key)
  const isFound = memtable.find(bytes, hashKey(bytes), sequenceMax)
  return isFound ? (memtable.foundValue()?.toString() ?? 'deleted') : undefined
}

function walk(cursor: LsmCursor, isReverse = false): string[] {
  const seen: string[] = []
  for (; cursor.isValid; isReverse ? cursor.previous() : cursor.next()) {
    seen.push(`${cursor.copyKey().toString('latin1')}@${cursor.sequence}`)
  }
  return seen
}

test('finds the newest version up to a sequence, and distinguishes a delete from an unknown key', () => {
  const memtable = new Memtable(0)
  write(memtable, [putText('a', '1'), putText('b', '2'), putText('a', '3')])
  write(memtable, [{ type: 'delete', key: Buffer.from('a') }])
  expect([0, 1, 2, 3, 4].map(sequence => find(memtable, 'a', sequence))).toEqual([
    undefined,
    '1',
    '1',
    '3',
    'deleted',
  ])
  expect(find(memtable, 'ab', 9)).toBeUndefined()
  expect(memtable.lastSequence).toBe(4)
})

test('a cursor returns entries in order from any key on, in both directions', { tags: 'system' }, () => {
  const random = new SeededRandom(7)
  const memtable = new Memtable(0)
  const model: { key: Buffer; sequence: number }[] = []
  for (let sequence = 1; sequence <= 3_000; sequence++) {
    const key = random.bytes(random.below(12)).map(byte => byte & 3) as Buffer
    write(memtable, [put(key, Buffer.from('v'))])
    model.push({ key, sequence })
  }
  model.sort((a, b) => Buffer.compare(a.key, b.key) || b.sequence - a.sequence)
  const lines = (part: typeof model) =>
    part.map(({ key, sequence }) => `${key.toString('latin1')}@${sequence}`)
  const cursor = new SkipListCursor(memtable.entries)
  cursor.seek(undefined)
  expect(walk(cursor)).toEqual(lines(model))
  for (let round = 0; round < 50; round++) {
    const bound = random.bytes(random.below(9)).map(byte => byte & 3) as Buffer
    cursor.seek(bound)
    expect(walk(cursor)).toEqual(lines(model.filter(({ key }) => Buffer.compare(key, bound) >= 0)))
    cursor.seekBefore(bound)
    const before = model.filter(({ key }) => Buffer.compare(key, bound) < 0).reverse()
    expect(walk(cursor, true)).toEqual(lines(before))
  }
})

test('a cursor can be used while entries are added', () => {
  const memtable = new Memtable(0)
  write(memtable, [putText('b', '1'), putText('d', '1')])
  const cursor = new SkipListCursor(memtable.entries)
  cursor.seek(undefined)
  for (let i = 0; i < 2_000; i++) write(memtable, [putText(`c${i}`, '2')])
  cursor.next()
  expect(cursor.copyKey().toString()).toBe('c0')
  expect(walk(cursor)).toHaveLength(2_001)
})

test('its size includes entries and nodes', () => {
  const memtable = new Memtable(0)
  const before = memtable.bytes
  write(memtable, [put(Buffer.alloc(16), Buffer.alloc(1_000))])
  expect(memtable.bytes - before).toBeGreaterThan(1_016)
  expect(memtable.bytes - before).toBeLessThan(1_016 + 120)
})
