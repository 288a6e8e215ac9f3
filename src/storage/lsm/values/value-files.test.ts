/**
 * @module-tag system
 */

import { expect, test } from 'vitest'
import { ManualClock } from '../../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../../test/support/fakes/seeded-random.ts'
import { CASE_STEP } from '../../../../test/support/harness/effort.ts'
import { seed } from '../../../../test/support/harness/seeds.ts'
import { CorruptionError, readWhole } from '../../../base/disk.ts'
import { textsOf } from '../../../base/dump-line.ts'
import { MemoryDisk } from '../../../base/memory/memory-disk.ts'
import { put, SortedModel, texts } from '../../engine/engine.contract.ts'
import type { EngineOperation, KeyValueEngine } from '../../engine.ts'
import { checkLsm } from '../check.ts'
import { openLsm } from '../lsm.ts'
import type { LsmOptions } from '../lsm-options.ts'
import { describeValues } from './value-format.ts'

const FOLDER = '/engine'
const VALUE_BYTES = 400
const small = {
  memtableBytes: 32 << 10,
  blockBytes: 512,
  tableBytes: 8 << 10,
  levelBytes: 8 << 10,
  levelRatio: 4,
  level0Tables: 2,
  largeValueBytes: 100,
  valueFileBytes: 64 << 10,
}

async function open(disk: MemoryDisk, options: Partial<LsmOptions> = {}): Promise<KeyValueEngine> {
  return openLsm({ disk, clock: new ManualClock(), folder: FOLDER, ...small, ...options })
}

function emptyDisk(): MemoryDisk {
  return new MemoryDisk({ folders: [FOLDER] })
}

function keyOf(number: number): Buffer {
  return Buffer.from(`key-${String(number).padStart(4, '0')}`)
}

function large(text: string): Buffer {
  return Buffer.from(text.padEnd(VALUE_BYTES, '.'))
}

async function settle(engine: KeyValueEngine): Promise<void> {
  for (let before = -1; before !== engine.stats().diskWrittenBytes;) {
    before = engine.stats().diskWrittenBytes
    await new ManualClock().settle()
    await new Promise(resolve => setTimeout(resolve, 5))
  }
}

async function valueFilesOn(disk: MemoryDisk): Promise<string[]> {
  return (await disk.list(FOLDER)).filter(name => name.endsWith('.values'))
}

async function fill(engine: KeyValueEngine, text: string, keys: number): Promise<void> {
  for (let i = 0; i < keys; i += 10) {
    await engine.write(Array.from({ length: 10 }, (_, j) => put(keyOf(i + j), large(`${text} ${i + j}`))))
  }
}

test('a large value is written only to the log and to a value file, no matter how often its key is merged', async () => {
  const engine = await open(emptyDisk())
  // Each flushed table overlaps all other tables, so compactions write every key many times.
  for (let i = 0; i < 2_000; i++) await engine.write([put(keyOf((i * 7) % 2_000), large(String(i)))])
  await settle(engine)
  const { writtenBytes, diskWrittenBytes } = engine.stats()
  expect(diskWrittenBytes / writtenBytes).toBeLessThan(3.5)
  expect(diskWrittenBytes / writtenBytes).toBeGreaterThan(2)
  await engine.close()
})

test(`overwritten and deleted values are removed from the disk (LOGGERHEAD_SEED=${seed})`, async () => {
  const random = new SeededRandom(seed)
  const disk = emptyDisk()
  const engine = await open(disk)
  const model = new SortedModel()
  const keys = 400
  const seen = new Set<string>()
  for (let round = 0; round < 300; round++) {
    const batch = Array.from({ length: 20 }, (): EngineOperation => {
      const kind = random.below(200)
      const number = random.below(keys)
      if (kind === 0) return { type: 'deleteRange', from: keyOf(number), to: keyOf(number + 100) }
      if (kind < 40) return { type: 'delete', key: keyOf(number) }
      return put(keyOf(number), large(String(random.u32())))
    })
    await engine.write(batch)
    for (const operation of batch) model.apply(operation)
    for (const name of await valueFilesOn(disk)) seen.add(name)
    if (round % 50 !== 49) continue
    await settle(engine)
    expect(engine.stats().diskBytes).toBeLessThan(3 * keys * VALUE_BYTES)
  }
  expect(await texts(engine.scan({}))).toEqual(model.lines())
  expect(seen.size).toBeGreaterThan(50)
  expect((await valueFilesOn(disk)).length).toBeLessThan(20)
  await engine.close()
  expect(await Array.fromAsync(checkLsm(disk, FOLDER))).toEqual([])
})

test('deleted values are removed from the disk even if nothing more is written', async () => {
  const disk = emptyDisk()
  const engine = await open(disk)
  for (const text of ['one', 'two']) await fill(engine, text, 600)
  await settle(engine)
  const full = engine.stats().diskBytes
  await engine.write([{ type: 'deleteRange', from: keyOf(100), to: keyOf(600) }])
  await settle(engine)
  expect(engine.stats().diskBytes).toBeLessThan(full * 0.4)
  expect(await texts(engine.scan({}))).toHaveLength(100)
  await engine.close()
})

test('value files are kept for the scans and snapshots that need them, and then removed', async () => {
  const disk = emptyDisk()
  const engine = await open(disk, { cacheBytes: 0 })
  await fill(engine, 'old', 200)
  await settle(engine)
  const before = await valueFilesOn(disk)
  const scan = engine.scan({})
  const snapshot = engine.snapshot()
  expect(String((await scan.take(1))[0]!.value)).toContain('old 0')
  for (let i = 0; i < 4; i++) await fill(engine, 'new', 200)
  await settle(engine)
  expect(await valueFilesOn(disk)).toEqual(expect.arrayContaining(before))
  let number = 1
  for await (const { value } of scan) expect(String(value)).toContain(`old ${number++} `.trimEnd())
  expect(String(await snapshot.get(keyOf(77)))).toContain('old 77')
  expect(await texts(snapshot.scan({}, { reverse: true }))).toHaveLength(200)
  snapshot.release()
  for (let i = 0; i < 4; i++) await fill(engine, 'newer', 200)
  await settle(engine)
  const after = new Set(await valueFilesOn(disk))
  expect(before.filter(name => after.has(name))).toEqual([])
  await engine.close()
})

test('a power cut before any change to the disk loses no value and leaves no unused file', async () => {
  const batches = Array.from({ length: 25 }, (_, round) =>
    Array.from({ length: 10 }, (_, i) => put(keyOf((round * 3 + i) % 20), large(String(round)))),
  )
  const states = [new SortedModel()]
  for (const batch of batches) {
    const state = states.at(-1)!.copy()
    for (const operation of batch) state.apply(operation)
    states.push(state)
  }
  let written = 0
  const live = async (disk: MemoryDisk) => {
    written = 0
    const engine = await open(disk, { memtableBytes: 8 << 10 })
    for (; written < batches.length; written++) await engine.write(batches[written]!, { durable: true })
    await engine.close()
  }
  const whole = emptyDisk()
  await live(whole)
  for (let cut = 10; cut < whole.changes; cut += 7 * CASE_STEP) {
    const disk = emptyDisk()
    const death = new Promise<void>(resolve => {
      disk.beforeChange = ({ number }) => {
        if (number < cut) return
        disk.powerOff()
        resolve()
      }
    })
    await Promise.race([live(disk).catch(() => {}), death])
    const possible = states.slice(written, written + 2).map(state => state.lines())
    const survivor = disk.crash({ random: new SeededRandom(cut), order: 'weak' })
    const engine = await open(survivor)
    const found = await texts(engine.scan({}))
    expect(possible, `before change ${cut}`).toContainEqual(found)
    await settle(engine)
    expect(await texts(engine.scan({})), `before change ${cut}`).toEqual(found)
    await engine.close()
    expect(await Array.fromAsync(checkLsm(survivor, FOLDER)), `before change ${cut}`).toEqual([])
  }
})

test('a read of a damaged value is refused, and a check finds the damage', async () => {
  const disk = emptyDisk()
  const engine = await open(disk, { cacheBytes: 0 })
  await fill(engine, 'value', 100)
  await settle(engine)
  const [name] = await valueFilesOn(disk)
  const path = `${FOLDER}/${name}`
  const lines = textsOf(describeValues(await readWhole(disk, path), path))
  expect(lines[0]).toBe(`value file ${Number(name!.slice(0, 20))}`)
  expect(lines[1]).toBe('value at 28: 400 bytes')
  disk.flip(path, 100)
  await expect(Promise.resolve(engine.get(keyOf(0)))).rejects.toThrow(CorruptionError)
  await expect(texts(engine.scan({}))).rejects.toThrow(CorruptionError)
  expect(String(await engine.get(keyOf(1)))).toContain('value 1')
  await engine.close()
  expect(await Array.fromAsync(checkLsm(disk, FOLDER))).toMatchObject([{ kind: 'damage', file: path }])
})

test('a tree with a missing or exchanged value file is not opened', async () => {
  const disk = emptyDisk()
  const engine = await open(disk)
  await fill(engine, 'value', 200)
  await settle(engine)
  await engine.close()
  const [first, second] = await valueFilesOn(disk)
  await disk.rename(`${FOLDER}/${first}`, `${FOLDER}/elsewhere`)
  await expect(open(disk)).rejects.toThrow('a table points into it, but it is missing')
  await disk.rename(`${FOLDER}/elsewhere`, `${FOLDER}/${second}`)
  await expect(open(disk)).rejects.toThrow(CorruptionError)
})
