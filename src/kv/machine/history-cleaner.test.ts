/**
 * @module-tag system
 */
import { beforeEach, expect, test } from 'vitest'
import { openMemoryEngine } from '../../storage/engine/memory-engine.ts'
import type { EngineOperation, KeyValueEngine } from '../../storage/engine.ts'
import { EventType } from '../messages.ts'
import { eventKey, eventRange, historyRange } from '../mvcc/keys.ts'
import { decodeCommand, encodeCommand, type NewKvCommand } from './command.ts'
import { KvHistory } from './history.ts'
import { HistoryCleaner } from './history-cleaner.ts'
import { checkKv } from './kv-check.ts'
import { KvMachine } from './kv-machine.ts'

const CHANGES = 100
const key = Buffer.from('key')

let engine: KeyValueEngine
let machine: KvMachine
let apply: (command: NewKvCommand) => Promise<unknown>

beforeEach(async () => {
  engine = openMemoryEngine()
  machine = await KvMachine.open(engine, 'log')
  let offset = 0
  apply = async command => {
    const outcome = await machine.apply(decodeCommand(encodeCommand(command)), offset++)
    expect(outcome.error).toBeUndefined()
    await machine.flush()
  }
  for (let i = 0; i < CHANGES; i++) await apply({ txn: { success: [{ put: { key } }] } })
})

/** Returns a change of a snapshot. */
const changeAt = (modRevision: number) => ({
  kv: { key, modRevision, createRevision: 2, version: modRevision - 1 },
  type: EventType.PUT,
})

async function findProblems(): Promise<string[]> {
  const problems: string[] = []
  await checkKv(engine, problem => problems.push(problem))
  return problems
}

test('a compaction removes no history of a snapshot that replaces the store meanwhile', async () => {
  await apply({ compact: { revision: 50 } })
  // The changes are read from the disk while the snapshot is applied.
  const { scan } = engine
  engine.scan = (...options) => {
    const found = scan.apply(engine, options)
    const { take } = found
    found.take = async max => {
      const entries = await take.call(found, max)
      engine.scan = scan
      const changes = Array.from({ length: 60 }, (_, i) => changeAt(i + 2))
      await apply({ restore: { replaces: true, revision: 61, changes } })
      return entries
    }
    return found
  }
  await new HistoryCleaner(machine).run()
  expect(await engine.scan(eventRange(0, 100)).take(100)).toHaveLength(60)
  expect(await findProblems()).toEqual([])
})

test('a compaction between two parts of a snapshot remains', async () => {
  const part = (from: number, to: number) => Array.from({ length: to - from }, (_, i) => changeAt(from + i))
  await apply({ restore: { replaces: true, revision: 40, changes: part(2, 41) } })
  await apply({ compact: { revision: 30 } })
  await new HistoryCleaner(machine).run()
  await apply({ restore: { after: 40, revision: 60, changes: part(41, 61) } })
  expect(machine.compactedRevision).toBe(30)
  expect(await findProblems()).toEqual([])
})

test('the store goes on if the disk is full during a compaction', async () => {
  await apply({ compact: { revision: 50 } })
  const { write } = engine
  engine.write = async () => Promise.reject(Object.assign(new Error('no space left'), { code: 'ENOSPC' }))
  const cleaner = new HistoryCleaner(machine)
  await cleaner.run()
  engine.write = write
  const before = (await engine.scan({}).take(1_000)).length
  await cleaner.run()
  expect((await engine.scan({}).take(1_000)).length).toBeLessThan(before)
})

const findFirstRevision = () =>
  machine.atOnce((reader, state) => new KvHistory(reader, state).findFirstRevision())
const countOlderVersions = async () =>
  (await Array.fromAsync(engine.scan(historyRange({ from: Buffer.alloc(0) })))).length
const putOf = (name: string) => ({ put: { key: Buffer.from(name) } })

test('a compaction between two parts of one revision of a snapshot leaves that revision complete', async () => {
  await apply({ restore: { replaces: true, revision: 2, changes: [changeAt(2)] } })
  await apply({ compact: { revision: 2 } })
  const other = { kv: { ...changeAt(2).kv, key: Buffer.from('other') }, change: 1 }
  await apply({ restore: { after: 2, revision: 2, changes: [other] } })
  expect(await engine.scan(eventRange(2, 3)).take(10)).toHaveLength(2)
})

test('the changes of the compacted revision stay until the next compaction, but not the old values', async () => {
  const cleaner = new HistoryCleaner(machine)
  await apply({ txn: { success: [{ deleteRange: { key } }] } })
  await apply({ compact: { revision: machine.revision } })
  await cleaner.run()
  expect(await findFirstRevision()).toBe(machine.revision)
  expect(await countOlderVersions()).toBe(1) // the mark of the deletion
  await apply({ txn: { success: [putOf('other')] } })
  await apply({ compact: { revision: machine.revision } })
  await cleaner.run()
  expect(await countOlderVersions()).toBe(0)
  expect(await engine.scan(eventRange(0, 1_000)).take(10)).toHaveLength(1)
})

test('no watch begins at a compacted revision of which an older version has removed some changes', async () => {
  await apply({ txn: { success: [putOf('a'), putOf('b')] } })
  const { revision } = machine
  await apply({ compact: { revision } })
  await engine.write([{ type: 'delete', key: eventKey({ modRevision: revision, change: 0 }) }])
  expect(await findFirstRevision()).toBe(revision + 1)
  expect(await findProblems()).toEqual([])
})

test.each<[string, (i: number) => NewKvCommand]>([
  ['one key is put', () => ({ txn: { success: [{ put: { key } }] } })],
  [
    'one key comes and goes',
    i => ({ txn: { success: [i % 2 ? { deleteRange: { key } } : { put: { key } }] } }),
  ],
  ['each key is put twice', i => ({ txn: { success: [putOf(`k${i >> 1}`)] } })],
])('deletes each entry once, and a few in each turn, if %s', async (_, commandOf) => {
  const COUNT = 2_000
  for (let i = 0; i < COUNT; i++) await apply(commandOf(i))
  await apply({ txn: { success: [putOf('last')] } })
  await apply({ compact: { revision: machine.revision } })
  const before = (await Array.fromAsync(engine.scan({}))).map(entry => entry.key)
  const { reads } = engine.stats()
  const operations: EngineOperation[] = []
  const { write } = engine
  engine.write = batch => {
    operations.push(...batch)
    return write.call(engine, batch)
  }
  let turns = 0
  await new HistoryCleaner(machine, async () => void turns++).run()
  expect(engine.stats().reads - reads).toBeLessThan(3 * COUNT)
  expect(turns).toBeGreaterThan(COUNT / 300)
  const sizeOf = (one: EngineOperation) =>
    one.type === 'deleteRange'
      ? before.filter(at => at.compare(one.from) >= 0 && at.compare(one.to) < 0).length
      : 1
  const left = await Array.fromAsync(engine.scan({}))
  expect(operations.reduce((sum, one) => sum + sizeOf(one), 0)).toBe(before.length - left.length)
  expect(await countOlderVersions()).toBe(0)
})
