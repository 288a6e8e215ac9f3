/**
 * @module-tag system
 */
import { expect, test, vi } from 'vitest'
import { durableBySync } from '../../../test/support/fakes/durable-by-sync.ts'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { CorruptionError } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { describeDurableEngine } from '../engine/crash.contract.ts'
import { describeEngine, put, texts } from '../engine/engine.contract.ts'
import type { EngineSnapshot } from '../engine.ts'
import { openBtree } from './btree.ts'
import { checkTree } from './check.ts'

const small = {
  folder: '/engine',
  pageBytes: 512,
  poolBytes: 32 << 10,
  checkpointBytes: 4 << 10,
  segmentBytes: 4 << 10,
}

function openSmall(disk: MemoryDisk) {
  return openBtree({ disk, clock: new ManualClock(), ...small })
}

describeEngine('B+tree', openSmall)
describeEngine('B+tree with pages of 4 KiB', disk =>
  openBtree({ disk, clock: new ManualClock(), folder: '/engine', poolBytes: 1 << 20 }),
)
let opened = 0
describeDurableEngine('B+tree', async disk => {
  // Checks the file only every sixteenth time that an engine is opened, to save time.
  if (opened++ % 16 === 0) await requireIntactTree(disk)
  return openSmall(disk)
})

describeDurableEngine(
  'B+tree without a log',
  async disk => durableBySync(await openBtree({ disk, clock: new ManualClock(), ...small, isLogged: false })),
  500,
)

/** Throws unless the last checkpoint is a complete, intact tree. Every crash must leave such a tree. */
async function requireIntactTree(disk: MemoryDisk): Promise<void> {
  const path = '/engine/tree.btree'
  if (!(await disk.exists(path))) return
  for await (const finding of checkTree(disk, path))
    throw new CorruptionError(finding.file, finding.position, finding.reason)
}

test('lets other work run during a long batch, and during the deletion of a large range', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'], crashable: false })
  const engine = await openBtree({ disk, clock: new ManualClock(), folder: '/engine', pageBytes: 512 })
  const keys = Array.from({ length: 20_000 }, (_, i) => Buffer.from(String(i).padStart(30, '0')))
  expect(await turnsOf(engine.write(keys.map(key => put(key, key))))).toBeGreaterThan(15)
  const all = { type: 'deleteRange', from: keys[0]!, to: Buffer.from('1') } as const
  expect(await turnsOf(engine.write([all]))).toBeGreaterThan(1)
  await engine.close()
})

/** Returns the number of turns of the event loop that other work gets until `work` is done. */
async function turnsOf(work: Promise<void>): Promise<number> {
  let turns = 0
  let isDone = false
  const count = () => {
    turns++
    if (!isDone) setImmediate(count)
  }
  setImmediate(count)
  await work
  isDone = true
  return turns
}

test('reads a snapshot while a long batch is applied', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'], crashable: false })
  const engine = await openBtree({ disk, clock: new ManualClock(), folder: '/engine' })
  const keys = Array.from({ length: 10_000 }, (_, i) => Buffer.from(String(i).padStart(8, '0')))
  await engine.write(keys.map(key => put(key, Buffer.from('before'))))
  const snapshot = engine.snapshot()
  let isOver = false
  const written = engine.write(keys.map(key => put(key, Buffer.from('after')))).then(() => {
    isOver = true
  })
  let reads = 0
  for (; !isOver; await new Promise(resolve => setImmediate(resolve))) {
    // The snapshot is tested only while the batch is partly applied. During that time, a read of the current
    // tree returns a promise.
    if (!(engine.get(keys[0]!) instanceof Promise)) continue
    expect(String(snapshot.get(keys[0]!))).toBe('before')
    reads++
  }
  await written
  expect(reads).toBeGreaterThan(5)
  snapshot.release()
  await engine.close()
})

test('shows no part of a failed batch to a snapshot that was opened during the batch', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'], crashable: false })
  const options = { disk, clock: new ManualClock(), folder: '/engine' }
  const keys = Array.from({ length: 2_000 }, (_, i) => Buffer.from(String(i).padStart(8, '0')))
  const [first, last] = [keys[0]!, keys.at(-1)!]
  const before = await openBtree(options)
  await before.write(keys.map(key => put(key, Buffer.alloc(100))))
  await before.close()
  const engine = await openBtree(options)
  await engine.get(first) // loads the leaf of the first key, but not the leaf of the last key
  const opened: EngineSnapshot[] = []
  const wait = async () => {
    if (opened.length === 0) opened.push(engine.snapshot())
  }
  disk.fail({ on: 'read', times: Number.POSITIVE_INFINITY, code: 'EIO', wait })
  const batch = [put(first, Buffer.from('new')), put(last, Buffer.from('new'))]
  await expect(engine.write(batch)).rejects.toThrow(/EIO/)
  await expect(async () => await opened[0]!.get(first)).rejects.toThrow(/EIO/)
  opened[0]!.release()
  await engine.close()
})

test('counts evicted pages and written pages', async () => {
  const engine = await openSmall(new MemoryDisk({ folders: ['/engine'], crashable: false }))
  const keys = Array.from({ length: 4_000 }, (_, i) => Buffer.from(String((i * 7_919) % 4_000)))
  for (let i = 0; i < keys.length; i += 40)
    await engine.write(keys.slice(i, i + 40).map(key => put(key, Buffer.alloc(40))))
  const { cacheEvictions, writeBacks, cacheMisses } = engine.stats()
  expect(cacheEvictions).toBeGreaterThan(100)
  expect(cacheMisses).toBeGreaterThan(100)
  expect(writeBacks).toBeGreaterThan(cacheEvictions / 2)
  await engine.close()
})

test('loads several missing pages at the same time for a batch, and for a long scan', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'], crashable: false })
  const options = { disk, clock: new ManualClock(), folder: '/engine', poolBytes: 1 << 20 }
  const keys = Array.from({ length: 5_000 }, (_, i) =>
    Buffer.from(String((i * 7_919) % 5_000).padStart(8, '0')),
  )
  const first = await openBtree(options)
  await first.write(keys.map(key => put(key, Buffer.alloc(100))))
  await first.close()
  const engine = await openBtree(options)
  const written = engine.write(keys.slice(0, 200).map(key => put(key, Buffer.alloc(100, 1))))
  expect(await mostConcurrentReads(disk, () => written)).toBeGreaterThan(10)
  await engine.close()
  const again = await openBtree(options)
  expect(await mostConcurrentReads(disk, () => texts(again.scan({})))).toBeGreaterThan(10)
  await again.close()
})

async function mostConcurrentReads(disk: MemoryDisk, work: () => Promise<unknown>): Promise<number> {
  let reads = 0
  let most = 0
  const wait = async () => {
    most = Math.max(most, ++reads)
    await new Promise(resolve => setImmediate(resolve))
    reads--
  }
  const heal = disk.fail({ on: 'read', times: Number.POSITIVE_INFINITY, wait })
  await work()
  heal()
  return most
}

test('takes checkpoints only between batches, even when the next batch begins at once', async () => {
  const disk = new MemoryDisk({ folders: ['/engine'] })
  const engine = await openBtree({ disk, clock: new ManualClock(), ...small, isLogged: false })
  // Each batch is large enough to take several turns of the event loop.
  const batches = Array.from({ length: 4 }, (_, number) =>
    Array.from({ length: 3_000 }, (_, i) =>
      put(Buffer.from(String((i * 7919) % 9_973)), Buffer.from(String(number))),
    ),
  )
  const written = batches.map(batch => engine.write(batch))
  await written[0]
  await engine.sync()
  const survivor = disk.afterCrash()
  await requireIntactTree(survivor)
  const found = new Set((await texts((await openSmall(survivor)).scan({}))).map(line => line.split('=')[1]))
  expect(found.size).toBe(1)
  await Promise.all(written)
  await engine.close()
})

test('lets other work run while it deletes a range with many leaves', async () => {
  const clock = new ManualClock()
  const disk = new MemoryDisk({ folders: ['/engine'] })
  const engine = await openBtree({ disk, clock, folder: '/engine', isLogged: false })
  const value = Buffer.alloc(900)
  await engine.write(
    Array.from({ length: 1_500 }, (_, i) => ({ type: 'put', key: Buffer.from(String(1_000 + i)), value })),
  )
  const pauses = vi.spyOn(clock, 'soon')
  await engine.write([{ type: 'deleteRange', from: Buffer.from('0'), to: Buffer.from('9') }])
  expect(pauses.mock.calls.length).toBeGreaterThanOrEqual(4)
})
