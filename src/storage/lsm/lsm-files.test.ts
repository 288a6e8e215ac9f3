/**
 * @module-tag system
 */

import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { CorruptionError, readWhole, replaceFile } from '../../base/disk.ts'
import { textsOf } from '../../base/dump-line.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { put, texts } from '../engine/engine.contract.ts'
import { EngineFailedError, type KeyValueEngine } from '../engine.ts'
import { checkLsm } from './check.ts'
import { openLsm } from './lsm.ts'
import type { LsmOptions } from './lsm-options.ts'
import { describeManifest, readManifest } from './manifest.ts'
import { describeTable } from './table/describe-table.ts'
import { tableName } from './table/table-format.ts'
import { valueFileName } from './values/value-format.ts'

const FOLDER = '/engine'
const KEYS = 3_000
const small = {
  memtableBytes: 32 << 10,
  blockBytes: 1_024,
  tableBytes: 16 << 10,
  levelBytes: 32 << 10,
  levelRatio: 4,
  level0Tables: 2,
}

async function open(disk: MemoryDisk, options: Partial<LsmOptions> = {}): Promise<KeyValueEngine> {
  return openLsm({ disk, clock: new ManualClock(), folder: FOLDER, ...small, ...options })
}

function emptyDisk(): MemoryDisk {
  return new MemoryDisk({ folders: [FOLDER] })
}

function keyOf(number: number): Buffer {
  return Buffer.from(`key-${String(number).padStart(6, '0')}`)
}

/** Writes every key once, in random order and in batches of ten. */
async function fill(engine: KeyValueEngine, value: string, keys = KEYS): Promise<void> {
  const random = new SeededRandom(17)
  const order = Array.from({ length: keys }, (_, i) => i)
  for (let i = keys - 1; i > 0; i--) {
    const j = random.below(i + 1)
    ;[order[i], order[j]] = [order[j]!, order[i]!]
  }
  for (let i = 0; i < keys; i += 10) {
    const batch = order.slice(i, i + 10).map(number => put(keyOf(number), Buffer.from(`${value} ${number}`)))
    await engine.write(batch)
  }
}

async function settle(engine: KeyValueEngine): Promise<void> {
  for (let before = -1; before !== engine.stats().diskWrittenBytes;) {
    before = engine.stats().diskWrittenBytes
    await new ManualClock().settle()
    await new Promise(resolve => setTimeout(resolve, 5))
  }
}

async function levelsOf(disk: MemoryDisk): Promise<Set<number>> {
  const { tables } = readManifest(await readWhole(disk, `${FOLDER}/manifest`), 'manifest')
  return new Set([...tables.values()].map(({ level }) => level))
}

async function tablesOn(disk: MemoryDisk): Promise<string[]> {
  return (await disk.list(FOLDER)).filter(name => name.endsWith('.table'))
}

test('entries are found in all levels, and most absent keys without reading a block', async () => {
  const disk = emptyDisk()
  const engine = await open(disk)
  await fill(engine, 'first')
  await fill(engine, 'second')
  await settle(engine)
  expect(Math.max(...(await levelsOf(disk)))).toBeGreaterThanOrEqual(2)
  for (let number = 0; number < KEYS; number += 7)
    expect(String(await engine.get(keyOf(number)))).toBe(`second ${number}`)
  const { diskReads, cacheHits } = engine.stats()
  for (let number = 0; number < KEYS; number++)
    expect(await engine.get(Buffer.from(`key-${String(number).padStart(6, '0')}x`))).toBeUndefined()
  const looks = engine.stats().diskReads + engine.stats().cacheHits - diskReads - cacheHits
  expect(looks / KEYS).toBeLessThan(0.06)
  await engine.close()
})

test('compactions that were due before a start begin some seconds after it, even if nothing is written', async () => {
  const disk = emptyDisk()
  const before = await open(disk, { level0Tables: 100 })
  await fill(before, 'value')
  await settle(before)
  await before.close()
  expect(await levelsOf(disk)).toEqual(new Set([0]))
  const clock = new ManualClock()
  const engine = await open(disk, { clock })
  await settle(engine)
  expect(await levelsOf(disk)).toEqual(new Set([0]))
  await clock.advance(10_000)
  await settle(engine)
  expect(Math.max(...(await levelsOf(disk)))).toBeGreaterThanOrEqual(1)
  await engine.close()
})

test('many reads of the same block share one read of the disk', async () => {
  const disk = emptyDisk()
  const engine = await open(disk, { blockBytes: 1 << 20 })
  await fill(engine, 'value')
  await settle(engine)
  const { diskReads } = engine.stats()
  const found = await Promise.all(Array.from({ length: 100 }, (_, number) => engine.get(keyOf(number))))
  expect(found.map(String)).toEqual(found.map((_, number) => `value ${number}`))
  expect(engine.stats().diskReads - diskReads).toBeLessThan(10)
  await engine.close()
})

test('a scan reads ahead in its direction', async () => {
  const engine = await open(emptyDisk(), { cacheBytes: 0, tableBytes: 1 << 20, levelBytes: 1 << 20 })
  await fill(engine, 'value')
  await settle(engine)
  for (const reverse of [false, true]) {
    const { diskReads, cacheMisses } = engine.stats()
    expect(await texts(engine.scan({}, { reverse }))).toHaveLength(KEYS)
    const after = engine.stats()
    expect(after.diskReads - diskReads).toBeLessThan(30)
    // If the scan read blocks twice, there would be more cache misses.
    expect(after.cacheMisses - cacheMisses).toBeLessThan(200)
  }
  await engine.close()
})

test('overwritten and deleted entries are removed from the disk', async () => {
  const disk = emptyDisk()
  const engine = await open(disk)
  for (const value of ['one', 'two', 'three', 'four']) await fill(engine, value)
  await settle(engine)
  const bytesMax = KEYS * 45
  expect(engine.stats().diskBytes).toBeLessThan(bytesMax)
  await engine.write([{ type: 'deleteRange', from: keyOf(0), to: keyOf(KEYS) }])
  expect(await texts(engine.scan({}))).toEqual([])
  await fill(engine, 'five')
  await settle(engine)
  expect(engine.stats().diskBytes).toBeLessThan(bytesMax)
  await engine.close()
})

test('files that a scan needs are kept until it ends, and then removed', async () => {
  const disk = emptyDisk()
  const engine = await open(disk, { cacheBytes: 0 })
  await fill(engine, 'old')
  await settle(engine)
  const before = await tablesOn(disk)
  const scan = engine.scan({})
  expect(String((await scan.take(1))[0]!.value)).toBe('old 0')
  for (let i = 0; i < 3; i++) await fill(engine, 'new')
  await settle(engine)
  expect(await tablesOn(disk)).toEqual(expect.arrayContaining(before))
  let number = 1
  for await (const { value } of scan) expect(String(value)).toBe(`old ${number++}`)
  expect(number).toBe(KEYS)
  await settle(engine)
  const after = new Set(await tablesOn(disk))
  expect(before.filter(name => after.has(name))).toEqual([])
  await engine.close()
})

test('the tables that a compaction has replaced are removed one at a time', async () => {
  const disk = emptyDisk()
  const engine = await open(disk, { levelBytes: 1 << 20 })
  await fill(engine, 'old')
  await settle(engine)
  let removals = 0
  const stalled = Promise.withResolvers<void>()
  const wait = () => {
    removals++
    return stalled.promise
  }
  disk.fail({ on: 'remove', path: '.table', times: Number.POSITIVE_INFINITY, wait })
  for (let i = 0; removals === 0; i++)
    await fill(engine, `new ${i}`, 10).then(() => new ManualClock().settle())
  await settle(engine)
  expect(removals).toBe(1)
  stalled.resolve()
  await engine.close()
  expect(removals).toBeGreaterThan(2)
})

test('a scan that is closed during a fetch still gets the right entries', async () => {
  const disk = emptyDisk()
  const engine = await open(disk, { cacheBytes: 0 })
  await fill(engine, 'old')
  await settle(engine)
  // The new value of this key is in memory. The values of the neighbouring keys are on the disk.
  await engine.write([put(keyOf(5), Buffer.from('newer'))])
  const held = Promise.withResolvers<void>()
  disk.fail({ on: 'read', path: '.table', wait: () => held.promise })
  const scan = engine.scan({})
  const taking = scan.take(10)
  scan.close()
  for (let i = 0; i < 3; i++) await fill(engine, 'new')
  held.resolve()
  const values = (await taking).map(({ value }) => String(value))
  expect(values).toEqual(Array.from({ length: 10 }, (_, i) => (i === 5 ? 'newer' : `old ${i}`)))
  await engine.close()
})

test('a snapshot keeps its view through flushes and compactions, and its versions are removed when it is released', async () => {
  const disk = emptyDisk()
  const engine = await open(disk)
  await fill(engine, 'old')
  const snapshot = engine.snapshot()
  await engine.write([{ type: 'deleteRange', from: keyOf(0), to: keyOf(500) }])
  for (let i = 0; i < 3; i++) await fill(engine, 'new')
  await settle(engine)
  for (let number = 0; number < KEYS; number += 11)
    expect(String(await snapshot.get(keyOf(number)))).toBe(`old ${number}`)
  const lines = await texts(snapshot.scan({}))
  expect(lines).toHaveLength(KEYS)
  expect(lines.every(line => line.includes('=old '))).toBe(true)
  const held = engine.stats().diskBytes
  snapshot.release()
  for (let i = 0; i < 2; i++) await fill(engine, 'newer')
  await settle(engine)
  expect(engine.stats().diskBytes).toBeLessThan(held * 0.8)
  await engine.close()
})

test('syncs that fail on a full disk do not use up the room for writes in memory', async () => {
  const disk = emptyDisk()
  const engine = await open(disk, { isLogged: false })
  const heal = disk.fail({ on: 'write', path: /\.table$/, code: 'ENOSPC', times: Number.POSITIVE_INFINITY })
  for (let i = 0; i < 10; i++) {
    await engine.write([put(keyOf(i), Buffer.from('kept'))])
    await expect(engine.sync()).rejects.toMatchObject({ code: 'ENOSPC' })
  }
  heal()
  await engine.sync()
  expect(engine.shape?.()).toMatchObject({ memtableBytes: [expect.any(Number)] })
  expect(String(await engine.get(keyOf(9)))).toBe('kept')
  await engine.close()
})

test('when tables have no room on the disk, writers get ENOSPC, nothing is lost, and writes succeed again later', async () => {
  const disk = emptyDisk()
  const engine = await open(disk)
  await fill(engine, 'before', 200)
  const heal = disk.fail({
    on: ['write', 'create'],
    path: /\.table$/,
    code: 'ENOSPC',
    times: Number.POSITIVE_INFINITY,
  })
  let accepted = 0
  const refused = await (async () => {
    while (accepted < 10_000) {
      try {
        await engine.write([put(Buffer.from(`more-${accepted}`), Buffer.alloc(500))])
        accepted++
      } catch (error) {
        return error
      }
    }
    return undefined
  })()
  expect(refused).toMatchObject({ code: 'ENOSPC' })
  expect(accepted).toBeGreaterThan(100)
  expect(String(await engine.get(keyOf(7)))).toBe('before 7')
  heal()
  await fill(engine, 'after')
  expect(
    (await Array.fromAsync(engine.scan({ from: Buffer.from('more'), to: Buffer.from('morf') }))).length,
  ).toBe(accepted)
  await settle(engine)
  expect((await tablesOn(disk)).length).toBeGreaterThan(3)
  await engine.close()
})

test('writers that wait for a flush do not keep the event loop busy', async () => {
  const disk = new MemoryDisk({ folders: [FOLDER], schedule: run => setImmediate(run) })
  const engine = await open(disk)
  const writes = Array.from({ length: 400 }, (_, i) => engine.write([put(keyOf(i), Buffer.alloc(1_000))]))
  await Promise.all(writes)
  for (let i = 0; i < 400; i++) await engine.write([put(keyOf(i), Buffer.alloc(1_000))])
  expect(await Array.fromAsync(engine.scan({}))).toHaveLength(400)
  await engine.close()
})

test('after a failed sync of a table the engine only serves reads, and loses nothing when it is opened again', async () => {
  const disk = emptyDisk()
  const engine = await open(disk)
  disk.fail({ on: 'sync', path: /\.table$/, code: 'EIO', times: 1 })
  await expect(fill(engine, 'value')).rejects.toThrow(EngineFailedError)
  const count = (await texts(engine.scan({}))).length
  expect(count).toBeGreaterThan(100)
  await engine.close()
  const again = await open(disk)
  expect(await texts(again.scan({}))).toHaveLength(count)
  await again.close()
})

test('a read of a damaged block is refused, and all others are served', async () => {
  const disk = emptyDisk()
  const engine = await open(disk, { cacheBytes: 0 })
  await fill(engine, 'value')
  await settle(engine)
  const [name] = await tablesOn(disk)
  disk.flip(`${FOLDER}/${name}`, 100)
  const outcomes = await Promise.all(
    Array.from({ length: KEYS }, async (_, number) => {
      try {
        expect(String(await engine.get(keyOf(number)))).toBe(`value ${number}`)
        return 'served'
      } catch (error) {
        expect(error).toBeInstanceOf(CorruptionError)
        return 'refused'
      }
    }),
  )
  expect(outcomes.filter(outcome => outcome === 'refused').length).toBeGreaterThan(0)
  expect(outcomes.filter(outcome => outcome === 'served').length).toBeGreaterThan(KEYS * 0.9)
  await engine.close()
})

test('a check finds every flipped byte in a table, and nothing in a healthy tree', async () => {
  const disk = emptyDisk()
  const engine = await open(disk)
  await fill(engine, 'value')
  await engine.write([{ type: 'deleteRange', from: keyOf(10), to: keyOf(20) }])
  await fill(engine, 'again')
  await settle(engine)
  await engine.close()
  expect(await Array.fromAsync(checkLsm(disk, FOLDER))).toEqual([])
  const [name] = await tablesOn(disk)
  const path = `${FOLDER}/${name}`
  const { length } = await readWhole(disk, path)
  for (let at = 0; at < length; at += 211) {
    disk.flip(path, at)
    expect(await Array.fromAsync(checkLsm(disk, FOLDER)), `byte ${at}`).toMatchObject([
      { kind: 'damage', file: path },
    ])
    disk.flip(path, at)
  }
  await disk.remove(path)
  expect(await Array.fromAsync(checkLsm(disk, FOLDER))).toMatchObject([{ kind: 'damage', file: path }])
})

test('a tree with a missing table or manifest is not opened', async () => {
  const disk = emptyDisk()
  const engine = await open(disk)
  await fill(engine, 'value')
  await settle(engine)
  await engine.close()
  await disk.rename(`${FOLDER}/manifest`, `${FOLDER}/elsewhere`)
  await expect(open(disk)).rejects.toThrow(CorruptionError)
  await disk.rename(`${FOLDER}/elsewhere`, `${FOLDER}/manifest`)
  await disk.remove(`${FOLDER}/${(await tablesOn(disk))[0]}`)
  await expect(open(disk)).rejects.toThrow(CorruptionError)
})

test('dump prints a manifest and a table', async () => {
  const disk = emptyDisk()
  const engine = await open(disk)
  await fill(engine, 'value')
  await settle(engine)
  await engine.close()
  const manifest = await readWhole(disk, `${FOLDER}/manifest`)
  expect(textsOf(describeManifest(manifest, 'manifest'))[0]).toBe(
    'edit at 0: next table 1 last sequence 0 log from 0',
  )
  const [name] = await tablesOn(disk)
  const [first, ...blocks] = textsOf(describeTable(await readWhole(disk, `${FOLDER}/${name}`), name!))
  expect(first).toMatch(/^table \d+: \d+ entries in \d+ blocks, filter of \d+ bytes$/)
  expect(blocks).toHaveLength(Number(/in (\d+) blocks/.exec(first!)![1]))
  expect(blocks[0]).toMatch(
    /^block at 0: \d+ bytes, \d+ entries, keys 6b65792d[0-9a-f]+ to 6b65792d[0-9a-f]+$/,
  )
})

test('a tree neither empties nor removes a file that another process has created under its next number', async () => {
  const disk = emptyDisk()
  const engine = await open(disk, { largeValueBytes: 5 })
  const foreign = [`${FOLDER}/${tableName(1)}`, `${FOLDER}/${valueFileName(2)}`]
  for (const path of foreign) await replaceFile(disk, path, Buffer.from('foreign'))
  await engine.write([put(keyOf(1), Buffer.from('a large value'))])
  await engine.close()
  for (const path of foreign) expect(String(await readWhole(disk, path))).toBe('foreign')
})

test('the number of a leftover is never used again, because its writer may still remove it', async () => {
  const disk = emptyDisk()
  await (await open(disk)).close()
  await replaceFile(disk, `${FOLDER}/${tableName(1)}`, Buffer.from('unfinished'))
  await (await open(disk)).close()
  const engine = await open(disk)
  await engine.write([put(keyOf(1), Buffer.from('value'))])
  await engine.close()
  expect((await disk.list(FOLDER)).filter(name => name.endsWith('.table'))).toEqual([tableName(2)])
})
