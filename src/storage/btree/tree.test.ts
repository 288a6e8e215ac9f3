/**
 * @module-tag system
 */

import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { byEffort } from '../../../test/support/harness/effort.ts'
import { seed } from '../../../test/support/harness/seeds.ts'
import { readWhole } from '../../base/disk.ts'
import { textsOf } from '../../base/dump-line.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { put, SortedModel, texts } from '../engine/engine.contract.ts'
import type { EngineOperation } from '../engine.ts'
import { openBtree } from './btree.ts'
import { checkTree } from './check.ts'
import { describeTree } from './describe.ts'

const FILE = '/engine/tree.btree'

/** A kind of workload, which is defined by the keys and values that it writes. */
interface Load {
  name: string
  key(random: SeededRandom): Buffer
  value(random: SeededRandom): Buffer
}

const number = (random: SeededRandom, below: number) => random.below(below).toString(36).padStart(4, '0')
const short = (random: SeededRandom) => Buffer.alloc(random.below(30), 118)
const loads: Load[] = [
  { name: 'short keys', key: random => Buffer.from(number(random, 3_000)), value: short },
  {
    name: 'keys with long common prefixes',
    key: random => Buffer.from('p'.repeat(10 * random.below(4)) + number(random, 800)),
    value: random => Buffer.alloc(random.below(100), 118),
  },
  {
    name: 'keys that are too long for a page',
    key: random =>
      Buffer.from('k'.repeat(300 * random.below(3)) + number(random, 400) + 'e'.repeat(random.below(900))),
    value: short,
  },
  {
    name: 'values of every size',
    key: random => Buffer.from(number(random, 500)),
    value: random => Buffer.alloc(random.below(4) === 0 ? random.below(3_000) : random.below(150), 118),
  },
  { name: 'keys of random bytes', key: random => random.bytes(random.below(6)), value: short },
]

const ROUNDS = byEffort({ quick: 8, ci: 60, long: 600 })

for (const load of loads) {
  for (const pageBytes of [512, 4_096]) {
    test(`keeps every invariant under random changes: ${load.name}, pages of ${pageBytes} bytes (LOGGERHEAD_SEED=${seed})`, async () => {
      await changeRandomly(load, pageBytes, new SeededRandom(seed))
    })
  }
}

/**
 * Makes a tree grow and shrink several times, sometimes with an open snapshot, and checks the file each time.
 */
async function changeRandomly(load: Load, pageBytes: number, random: SeededRandom): Promise<void> {
  const disk = new MemoryDisk({ folders: ['/engine'], crashable: false })
  const model = new SortedModel()
  for (const deletes of [1, 1, 6, 3, 9, 2]) {
    const engine = await open(disk, pageBytes)
    for (let round = 0; round < ROUNDS; round++) {
      const batch = Array.from({ length: 40 }, () => randomOperation(load, deletes, random))
      const snapshot = random.below(4) === 0 ? engine.snapshot() : undefined
      await engine.write(batch)
      for (const operation of batch) model.apply(operation)
      snapshot?.release()
    }
    expect(await texts(engine.scan({}))).toEqual(model.lines())
    await engine.close()
    expect(await findingsOf(disk)).toEqual([])
  }
}

function randomOperation(load: Load, deletes: number, random: SeededRandom): EngineOperation {
  const key = load.key(random)
  const kind = random.below(200)
  if (kind === 0)
    return { type: 'deleteRange', from: key, to: Buffer.concat([key.subarray(0, 3), Buffer.of(0xff)]) }
  if (kind < deletes * 20) return { type: 'delete', key }
  return put(key, load.value(random))
}

test('frees its pages when all keys are deleted', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'], crashable: false })
  const engine = await open(disk, 512)
  const keys = Array.from({ length: 2_000 }, (_, i) => Buffer.from(String(i * 7919).padStart(8, '0')))
  await engine.write(keys.map(key => put(key, key)))
  for (const key of keys) await engine.write([{ type: 'delete', key }])
  await engine.close()
  expect(await findingsOf(disk)).toEqual([])
  const again = await open(disk, 512)
  expect(await texts(again.scan({}))).toEqual([])
  const { diskBytes } = again.stats()
  await again.write(keys.map(key => put(key, key)))
  await again.close()
  expect((await readWhole(disk, FILE)).length).toBeLessThanOrEqual(diskBytes)
})

test('prints a file page by page', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'], crashable: false })
  const engine = await open(disk, 512)
  const keys = Array.from({ length: 20 }, (_, i) => Buffer.from(`key ${i}`))
  await engine.write([
    ...keys.map(key => put(key, Buffer.alloc(20))),
    put(Buffer.from('long'), Buffer.alloc(3_000)),
  ])
  await engine.close()
  const lines = textsOf(describeTree(await readWhole(disk, FILE), FILE))
  expect(lines[0]).toMatch(/^tree: \d+ pages of 512 bytes, root \d+, sequence 2, checkpoint 1$/)
  expect(lines.filter(line => line.startsWith('  "key'))).toHaveLength(20)
  expect(lines).toContainEqual(
    expect.stringMatching(/^page \d+: inner node of level 1, lsn 1, \d+ cells, \d+ bytes free, prefix ""$/),
  )
  expect(lines).toContainEqual(expect.stringMatching(/^ {2}"long": 3000 bytes, overflow in page \d+$/))
  expect(lines).toContainEqual(expect.stringMatching(/^page \d+: overflow, lsn 1, 3000 bytes$/))
})

test('fills pages completely when keys are inserted in ascending order', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'], crashable: false })
  const engine = await open(disk, 4_096)
  const entry = (i: number) => put(Buffer.from(String(i).padStart(8, '0')), Buffer.alloc(92))
  for (let i = 0; i < 20_000; i += 1_000)
    await engine.write(Array.from({ length: 1_000 }, (_, j) => entry(i + j)))
  await engine.close()
  expect(await findingsOf(disk)).toEqual([])
  expect((await readWhole(disk, FILE)).length).toBeLessThan(20_000 * 112 * 1.2)
})

test('finds a flipped bit in any page of the tree', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'], crashable: false })
  const engine = await open(disk, 512)
  const random = new SeededRandom(3)
  for (let i = 0; i < 10; i++)
    await engine.write(Array.from({ length: 50 }, () => randomOperation(loads[3]!, 1, random)))
  await engine.close()
  const { length } = await readWhole(disk, FILE)
  let found = 0
  for (let position = 1_024 + 20; position < length; position += 512) {
    disk.flip(FILE, position)
    if ((await findingsOf(disk)).length > 0) found++
    disk.flip(FILE, position)
  }
  expect(await findingsOf(disk)).toEqual([])
  expect(found).toBeGreaterThan(20)
})

function open(disk: MemoryDisk, pageBytes: number): ReturnType<typeof openBtree> {
  const options = { pageBytes, poolBytes: 64 << 10, checkpointBytes: 16 << 10, segmentBytes: 16 << 10 }
  return openBtree({ disk, clock: new ManualClock(), folder: '/engine', ...options })
}

async function findingsOf(disk: MemoryDisk): Promise<string[]> {
  return (await Array.fromAsync(checkTree(disk, FILE))).map(({ reason }) => reason)
}
