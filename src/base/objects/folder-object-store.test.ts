import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, test, vi } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { MemoryObjectStore } from '../../../test/support/fakes/memory-object-store.ts'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { crashEverywhere } from '../../../test/support/harness/crash-everywhere.ts'
import type { Disk } from '../disk.ts'
import { MemoryDisk } from '../memory/memory-disk.ts'
import { NodeDisk } from '../node/node-disk.ts'
import { FolderObjectStore } from './folder-object-store.ts'
import { describeObjectStore } from './object-store.contract.ts'
import { probeObjectStore } from './probe-object-store.ts'

const random = new SeededRandom(1)
const bytes = [Buffer.from('one'), Buffer.from('two')]

function open(disk: Disk, { root = '/mnt/store', clock = new ManualClock(), isUnused = true } = {}) {
  return new FolderObjectStore({ clock, disk, random }, root, { timeoutMs: 1_000, isUnused: () => isUnused })
}

const memory = new MemoryObjectStore(new ManualClock())
describeObjectStore('MemoryObjectStore', prefix => memory.open({ prefix }))

const memoryDisk = new MemoryDisk()
describeObjectStore('a folder in memory', prefix => open(memoryDisk, { root: `/${prefix}` }))

describe('on a real disk', { tags: ['system'] }, () => {
  let folder: string | undefined
  afterAll(() => folder && rmSync(folder, { recursive: true }))
  describeObjectStore('a folder', prefix => {
    folder ??= mkdtempSync(join(tmpdir(), 'loggerhead-test-'))
    return open(new NodeDisk(), { root: `${folder}/${prefix}` })
  })
})

test('after a power cut, an object is whole or absent, and each acknowledged call holds', async () => {
  let acknowledged: Map<string, boolean>
  await crashEverywhere(
    () => new MemoryDisk(),
    async disk => {
      const store = open(disk)
      acknowledged = new Map()
      const put = (name: string) => store.put(name, bytes).then(() => acknowledged.set(name, true))
      await Promise.all([put('a/b/1'), put('a/b/2'), put('a/c/3')])
      for (const name of ['a/b/1', 'a/c/3']) {
        acknowledged.delete(name)
        await store.delete(name)
        acknowledged.set(name, false)
      }
    },
    async disk => {
      const store = open(disk)
      const names = (await store.list('', 10)).map(({ name }) => name)
      for (const name of names) expect(String(await store.get(name))).toBe('onetwo')
      for (const [name, exists] of acknowledged) expect(names.includes(name), name).toBe(exists)
    },
  )
})

test('writes small parts together, and syncs a large object in steps', async () => {
  const disk = new MemoryDisk()
  const store = open(disk)
  await store.put('first', bytes)
  const calls: string[] = []
  for (const on of ['write', 'sync'] as const)
    disk.fail({ on, times: Infinity, wait: async () => void calls.push(on) })
  const parts = Array.from({ length: 100 }, (_, index) => Buffer.alloc(100_000, index))
  await store.put('a', parts)
  expect(calls).toEqual(['write', 'sync', 'write', 'sync', 'write', 'sync'])
  expect((await store.get('a')).equals(Buffer.concat(parts))).toBe(true)
})

test('a later PUT removes what a crash has left, but not the upload of another broker', async () => {
  const [before, clock] = [new MemoryDisk(), new ManualClock()]
  before.fail({ on: 'rename', wait: () => new Promise(() => {}) })
  void open(before).put('a', bytes)
  await clock.advance(10)
  const disk = before.kill()
  const store = open(disk, { clock })
  await store.put('b', bytes)
  expect(await disk.list('/mnt/store/.uploads')).toHaveLength(1)
  await clock.advance(3_600_000)
  await store.put('c', bytes)
  expect(await disk.list('/mnt/store/.uploads')).toEqual([])
})

test('a power cut cannot remove a root that a killed broker has created', async () => {
  const [before, clock] = [new MemoryDisk(), new ManualClock()]
  before.fail({ on: 'syncDirectory', wait: () => new Promise(() => {}) })
  void open(before).put('a', bytes)
  await clock.advance(10)
  const disk = before.kill()
  await open(disk).put('b', bytes)
  expect(String(await open(disk.crash()).get('b'))).toBe('onetwo')
})

test('removes empty folders, and repeats a PUT whose new folder has gone that way', async () => {
  const disk = new MemoryDisk()
  const [store, other] = [open(disk), open(disk)]
  await store.put('a/b/1', bytes)
  disk.fail({ on: 'rename', wait: () => other.delete('a/b/1') })
  await store.put('a/b/2', bytes)
  expect(await store.list('', 10)).toEqual([{ name: 'a/b/2', bytes: 6 }])
  await store.delete('a/b/2')
  expect(await disk.list('/mnt/store')).toEqual(['.uploads'])
})

test('repeats a PUT whose folder another broker removes while it is being created', async () => {
  const disk = new MemoryDisk()
  const store = open(disk)
  await store.put('a/1', bytes)
  const exists = Object.assign(new Error('EEXIST: file already exists'), { code: 'EEXIST' })
  const make = disk.makeDirectory.bind(disk)
  let failures = 1
  disk.makeDirectory = path => (path.endsWith('/b') && failures-- > 0 ? Promise.reject(exists) : make(path))
  await store.put('b/1', bytes)
  expect(await store.list('b/', 10)).toHaveLength(1)
})

test.each(['../x', 'a/../../x', '/x', 'a\\..\\..\\x', '.uploads/x'])('refuses the name %s', async name => {
  const store = open(new MemoryDisk())
  const calls = [store.put(name, bytes), store.get(name), store.delete(name), store.list(`${name}/`, 1)]
  for (const call of await Promise.allSettled(calls))
    expect(call).toMatchObject({ reason: { kind: 'refused' } })
})

test('sorts whole names, as Amazon does', async () => {
  const store = open(new MemoryDisk())
  const all = ['a-1/x', 'a.b', 'a/x', 'a0']
  for (const name of all) await store.put(name, bytes)
  expect((await store.list('', 10)).map(({ name }) => name)).toEqual(all)
})

test('a listing reads as many folders among 30 partitions as among 3', async () => {
  const readsAmong = async (partitions: number) => {
    const disk = new MemoryDisk()
    const store = open(disk)
    for (let index = 0; index < partitions; index++) await store.put(`t/${100 + index}/x`, bytes)
    const list = vi.spyOn(disk, 'list')
    expect(await store.list('t/', 1, 't/101/x')).toMatchObject([{ name: 't/102/x' }])
    return list.mock.calls.length
  }
  expect(await readsAmong(30)).toBe(await readsAmong(3))
})

test.each(['while the broker runs', 'before its start'])(
  'neither misses objects nor writes any if the volume is unmounted %s',
  async moment => {
    const disk = new MemoryDisk()
    const first = open(disk)
    await first.put('a', bytes)
    await disk.rename('/mnt/store', '/mnt/volume')
    await disk.makeDirectory('/mnt/store')
    const store = moment === 'before its start' ? open(disk, { isUnused: false }) : first
    expect(await probeObjectStore(store, 'a')).toMatch(/cannot put, get, list, delete .* mount its volume/)
    expect(await disk.list('/mnt/store')).toEqual([])
    await disk.removeDirectory('/mnt/store')
    await disk.rename('/mnt/volume', '/mnt/store')
    expect(String(await store.get('a'))).toBe('onetwo')
  },
)

test('a file system that hangs gets few calls, and stores nothing from memory that was reused', async () => {
  const [disk, clock] = [new MemoryDisk(), new ManualClock()]
  const store = open(disk, { clock })
  const stuck = Promise.withResolvers<void>()
  const wait = vi.fn(() => stuck.promise)
  disk.fail({ on: 'write', times: Infinity, wait })
  const puts = Promise.allSettled(['a', 'b', 'c', 'd', 'e'].map(name => store.put(name, bytes)))
  await clock.advance(1_000)
  expect(await puts).toMatchObject(
    Array(5).fill({ reason: { message: expect.stringContaining('no progress') } }),
  )
  expect(wait).toHaveBeenCalledTimes(3)

  const waiting = store.get('a')
  store.close()
  await expect(waiting).rejects.toThrow('closed')
  expect(clock.timers).toBe(0)
  stuck.resolve()
  await clock.settle()
  expect(await open(disk).list('', 10)).toEqual([])
  expect(await disk.list('/mnt/store/.uploads')).toEqual([])
})
