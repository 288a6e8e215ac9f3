import { expect, test } from 'vitest'
import type { File } from '../base/disk.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { ReadAround } from './read-around.ts'

const EXTENT = 2 << 20
const MINUTE = 60_000
const piece = Buffer.alloc(100)
const settle = () => new Promise(resolve => setImmediate(resolve))

/**
 * Opens a file in which each extent begins with its number. `calls` records how the file is read. A large
 * store is simulated: all of its `extents` have the bytes of the first one.
 */
async function openFile(extents: number, { readMs = (): number => 0, loadMs = 0 } = {}) {
  const disk = new MemoryDisk({ folders: ['/engine'], crashable: false })
  const clock = { now: 0, mono: () => clock.now }
  const file = await disk.open('/engine/file', { mode: 'create' })
  const stored = extents > 12 ? 1 : extents
  await file.truncate(stored * EXTENT)
  for (let extent = 0; extent < stored; extent++) await file.write(extent * EXTENT, [Buffer.of(extent)])
  const storedAt = (position: number) => (stored < extents ? position % EXTENT : position)
  const calls: string[] = []
  const watched = {
    read: (position, into) => {
      calls.push('read')
      return file.read(storedAt(position), into)
    },
    readNow: (position, into) => {
      calls.push('now')
      clock.now += readMs()
      return file.readNow(storedAt(position), into)
    },
    preload: (position, bytes) => {
      calls.push(`load ${position / EXTENT}`)
      clock.now += loadMs
      return file.preload(storedAt(position), bytes)
    },
  } satisfies Pick<File, 'read' | 'readNow' | 'preload'>
  const around = new ReadAround({ clock, storeBytes: () => extents * EXTENT })
  const reader = around.open({ ...file, ...watched } as File)
  /** Reads one piece of scattered extents, and lets the loads end after each. */
  const readScattered = async (reads: number) => {
    for (let i = 0; i < reads; i++) {
      const position = ((i * 7_919) % extents) * EXTENT
      if (reader.readNow(position, piece) !== undefined) continue
      await reader.read(position, piece)
      while (around.loads > 0) await settle()
    }
  }
  const count = (kind: string) => calls.filter(call => call.startsWith(kind)).length
  return { disk, clock, calls, reader, readScattered, count }
}

test('reads a piece first, then loads its section, and then reads the section synchronously', async () => {
  const { calls, reader } = await openFile(3)
  expect(reader.readNow(EXTENT + 10, piece)).toBeUndefined()
  expect(await reader.read(EXTENT, piece)).toBe(100)
  expect(piece[0]).toBe(1)
  await settle()
  expect(calls).toEqual(['read', 'load 1', 'load 2', 'load 3', 'load 0'])
  expect(reader.readNow(EXTENT - 50, piece)).toBe(100)
  expect([piece[0], piece[50]]).toEqual([0, 1])
  expect(reader.readNow(3 * EXTENT - 30, piece)).toBe(30)
})

test('loads a store of 256 MiB with one waiting read for each section', async () => {
  const { readScattered, count } = await openFile(128, { loadMs: 2 })
  await readScattered(2_000)
  expect([count('read'), count('load')]).toEqual([16, 128])
})

test('loads less from a slow disk', async () => {
  const { readScattered, count } = await openFile(128, { loadMs: 20 })
  await readScattered(100)
  expect(count('load')).toBe(26)
})

test('loads few extents if the reads are spread over too much data', async () => {
  const { readScattered, count } = await openFile(50_000, { loadMs: 2 })
  await readScattered(2_000)
  expect(count('load')).toBeGreaterThan(30)
  expect(count('load')).toBeLessThan(60)
})

test('loads the part of a large store that is read again and again', async () => {
  const { reader } = await openFile(50_000, { loadMs: 2 })
  const hot = Array.from({ length: 40 }, (_, i) => i * 1_001 * EXTENT)
  const cold = () => hot.filter(position => reader.readNow(position, piece) === undefined)
  for (let round = 0; round < 100; round++) for (const position of cold()) await reader.read(position, piece)
  expect(cold()).toEqual([])
})

test('answers reads while two loads hang, and starts no third load', async () => {
  const { disk, clock } = await openFile(1)
  const file = await disk.open('/engine/file', { mode: 'read' })
  let loads = 0
  const hanging: Pick<File, 'read' | 'preload'> = {
    read: (_, into) => file.read(0, into),
    preload: () => new Promise(() => loads++),
  }
  const reader = new ReadAround({ clock, storeBytes: () => 0 }).open(hanging as File)
  for (let extent = 0; extent < 100; extent++) expect(await reader.read(extent * EXTENT, piece)).toBe(100)
  expect(loads).toBe(2)
})

test('does not trust the page cache for longer than a minute', async () => {
  const { clock, reader } = await openFile(1)
  await reader.read(0, piece)
  await settle()
  clock.now += MINUTE - 1
  expect(reader.readNow(0, piece)).toBe(100)
  clock.now += 1
  expect(reader.readNow(0, piece)).toBeUndefined()
  expect(await reader.read(0, piece)).toBe(100)
  await settle()
  expect(reader.readNow(0, piece)).toBe(100)
})

test('blocks the event loop for at most one percent of the time if the disk is slow', async () => {
  const { clock, reader } = await openFile(1, { readMs: () => 4 })
  const began = clock.now
  let blockedMs = 0
  while (clock.now - began < MINUTE) {
    const before = clock.now
    if (reader.readNow(0, piece) === undefined) await reader.read(0, piece)
    blockedMs += clock.now - before
    clock.now += 1
  }
  expect(blockedMs).toBeGreaterThan(100)
  expect(blockedMs).toBeLessThan(MINUTE * 0.011)
})

test('goes on reading synchronously if a busy processor delays one read in a thousand', async () => {
  let reads = 0
  const { readScattered, count } = await openFile(1, { readMs: () => (++reads % 1_000 === 0 ? 8 : 0.005) })
  await readScattered(10_000)
  expect(count('read')).toBe(1)
})

test('reads a piece although another part of its extent is damaged', async () => {
  const { disk, calls, reader } = await openFile(1)
  disk.fail({ on: 'read', code: 'EIO', skip: 1 })
  expect(await reader.read(0, piece)).toBe(100)
  await settle()
  expect(calls).toEqual(['read', 'load 0'])
  expect(reader.readNow(0, piece)).toBeUndefined()
  disk.fail({ on: 'read', code: 'EIO', times: Number.POSITIVE_INFINITY })
  await expect(reader.read(0, piece)).rejects.toThrow(/EIO/)
})
