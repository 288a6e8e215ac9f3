import { describe, expect, test } from 'vitest'
import { contentsOf, filesWith } from '../../test/support/checkers/folder-contents.ts'
import { ManualClock } from '../../test/support/fakes/manual-clock.ts'
import { LockedError, replaceFile } from '../base/disk.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { checkEngine } from '../storage/directory/engine-check.ts'
import { bytes, text } from './encodings.ts'
import { openStoreIn, openStoreInMemory, type StoreOptions } from './open.ts'
import type { Store } from './store.ts'

const FOLDER = '/stores/prices'
const texts = { keys: text, values: text }

function newDisk() {
  return new MemoryDisk({ folders: ['/stores'] })
}

function open(disk: MemoryDisk, options: StoreOptions = {}): Promise<Store<string, string>> {
  return openStoreIn({ disk, clock: new ManualClock(), folder: FOLDER }, texts, options)
}

/** Writes a store whose files have many blocks or pages, and closes it. Returns the keys, in order. */
async function fill(disk: MemoryDisk, options: StoreOptions): Promise<string[]> {
  await using store = await open(disk, options)
  const keys = Array.from({ length: 300 }, (_, i) => String(1_000 + i))
  await store.write(keys.map(key => ({ type: 'put', key, value: 'x'.repeat(200) })))
  return keys
}

/** Returns the code of the `StoreError` with which a promise rejects. */
async function codeOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'none',
    error => error.code,
  )
}

describe.each(['lsm', 'btree', 'memory'] as const)('a store (%s)', engine => {
  const openNew = () => (engine === 'memory' ? openStoreInMemory(texts) : open(newDisk(), { engine }))

  test('stores, replaces and deletes values', async () => {
    await using store = await openNew()
    await store.put('a', '1')
    await store.put('a', '2')
    await store.put('b', '')
    expect(await store.get('a')).toBe('2')
    expect(await store.get('b')).toBe('')
    expect(await store.get('c')).toBeUndefined()
    expect(await store.getMany(['b', 'c', 'a'])).toEqual(['', undefined, '2'])
    await store.delete('a')
    expect([await store.has('a'), await store.has('b')]).toEqual([false, true])
  })

  test('reads ranges in both directions', async () => {
    await using store = await openNew()
    await store.write(['a', 'b', 'ba', 'c', 'd'].map(key => ({ type: 'put', key, value: key.toUpperCase() })))
    const keys = (options: object) => Array.fromAsync(store.keys(options))
    expect(await keys({})).toEqual(['a', 'b', 'ba', 'c', 'd'])
    expect(await keys({ gt: 'a', lte: 'c' })).toEqual(['b', 'ba', 'c'])
    expect(await keys({ gte: 'b', lt: 'c', reverse: true })).toEqual(['ba', 'b'])
    expect(await keys({ prefix: 'b' })).toEqual(['b', 'ba'])
    expect(await keys({ prefix: 'b', gt: 'b' })).toEqual(['ba'])
    expect(await keys({ reverse: true, limit: 2 })).toEqual(['d', 'c'])
    expect(await Array.fromAsync(store.values({ gte: 'c' }))).toEqual(['C', 'D'])
    const entries = store.entries()
    expect(await entries.take(2)).toEqual([
      ['a', 'A'],
      ['b', 'B'],
    ])
    entries.close()
    for await (const key of store.keys()) if (key === 'b') break
  })

  test('deletes ranges', async () => {
    await using store = await openNew()
    const all = ['a', 'b', 'c', 'd', 'e']
    await store.write(all.map(key => ({ type: 'put', key, value: '' })))
    await store.clear({ gte: 'b', lt: 'd' })
    expect(await Array.fromAsync(store.keys())).toEqual(['a', 'd', 'e'])
    await store.clear({ gt: 'd' })
    expect(await Array.fromAsync(store.keys())).toEqual(['a', 'd'])
    await store.clear()
    expect(await Array.fromAsync(store.keys())).toEqual([])
  })

  test('shows a snapshot as it was', async () => {
    await using store = await openNew()
    await store.put('a', '1')
    using snapshot = store.snapshot()
    await store.write([
      { type: 'put', key: 'a', value: '2' },
      { type: 'put', key: 'b', value: '2' },
    ])
    expect(await snapshot.get('a')).toBe('1')
    expect(await Array.fromAsync(snapshot.entries())).toEqual([['a', '1']])
    snapshot.close()
    expect(() => snapshot.get('a')).toThrow(/closed/)
  })

  test('ends its reads when it is closed, and refuses later calls', async () => {
    const store = await openNew()
    await store.write(Array.from({ length: 1_000 }, (_, i) => ({ type: 'put', key: String(i), value: 'x' })))
    const [snapshot, keys] = [store.snapshot(), store.keys()]
    await keys.take(10)
    await store.close()
    await store.close()
    expect(() => store.get('1')).toThrow('the store is closed')
    expect(() => snapshot.get('1')).toThrow('the store is closed')
    expect(() => keys.take(1)).toThrow('the store is closed')
    expect(await codeOf(store.put('a', 'b'))).toBe('CLOSED')
    snapshot.close()
  })

  test('refuses wrong arguments, and changes nothing', async () => {
    await using store = await openNew()
    await store.put('a', '1')
    const wrong: [() => unknown, RegExp][] = [
      [() => store.clear({ prefx: 'a' } as never), /prefx is not an option of clear.*prefix/],
      [() => store.clear('a' as never), /clear is "a", but must be an object/],
      [() => store.write([{ type: 'clear', limit: 1 } as never]), /limit is not an option of clear/],
      [() => store.write([{ type: 'del', key: 'a' } as never]), /is "del", but must be put, delete or clear/],
      [
        () => store.put('a', { b: 1 } as never),
        /is an object, but must be a string, unless the store uses another/,
      ],
      [() => store.entries({ limit: 1.5 }), /limit is 1.5, but must be a whole number/],
      [() => store.entries({ from: 'a' } as never), /from is not an option of a read/],
    ]
    for (const [call, message] of wrong) await expect((async () => call())()).rejects.toThrow(message)
    expect(await Array.fromAsync(store.entries())).toEqual([['a', '1']])
  })

  test('refuses keys that it cannot sort or store', async () => {
    await using store = await openNew()
    await expect(store.put('x'.repeat(70_000), '')).rejects.toThrow(RangeError)
    await expect(store.put('\ud800', '')).rejects.toThrow(/surrogate/)
    await expect(store.put(undefined as never, '')).rejects.toThrow(TypeError)
  })
})

describe.each(['lsm', 'btree'] as const)('the folder of a store (%s)', engine => {
  test('keeps every acknowledged write through a power cut', async () => {
    const disk = newDisk()
    const store = await open(disk, { engine })
    for (let i = 0; i < 50; i++) await store.put(String(i), 'x')
    await store.put('lost', 'x', { durable: false })
    await using again = await open(disk.crash())
    expect((await Array.fromAsync(again.keys())).length).toBe(50)
  })

  test('has all writes after the store was closed', async () => {
    const disk = newDisk()
    const store = await open(disk, { engine, durable: false })
    await store.put('a', '1')
    await store.close()
    await using again = await open(disk.crash(), { engine })
    expect(await again.get('a')).toBe('1')
  })

  test('has one writer or several readers', async () => {
    const disk = newDisk()
    const store = await open(disk, { engine })
    await store.put('a', '1', { durable: false })
    expect(await codeOf(open(disk))).toBe('LOCKED')
    expect(await codeOf(open(disk, { readOnly: true }))).toBe('LOCKED')
    await store.close()
    const readers = [await open(disk, { readOnly: true }), await open(disk, { readOnly: true })]
    expect(await codeOf(open(disk))).toBe('LOCKED')
    for (const reader of readers) expect(await reader.get('a')).toBe('1')
    for (const reader of readers) await reader.close()
    await (await open(disk)).close()
  })

  test('is not changed by a reader, not even after a crash', { tags: 'system' }, async () => {
    const disk = newDisk()
    const store = await open(disk, { engine })
    const value = 'x'.repeat(1_000)
    for (let i = 0; i < 100; i++)
      await store.write(
        Array.from({ length: 200 }, (_, j) => ({ type: 'put', key: `${i * 200 + j}`, value })),
      )
    const crashed = disk.crash({ keep: 'all' })
    const { changes } = crashed
    await using reader = await open(crashed, { readOnly: true })
    expect((await Array.fromAsync(reader.keys())).length).toBe(20_000)
    expect(await codeOf(reader.put('a', 'b'))).toBe('READ_ONLY')
    expect(crashed.changes).toBe(changes)
  })

  test('refuses writes while the disk is full, and takes them afterwards', async () => {
    const disk = newDisk()
    await using store = await open(disk, { engine })
    await store.put('a', '1')
    disk.quotaBytes = 0
    const large = 'x'.repeat(2 << 20)
    expect(await codeOf(store.put('b', large))).toBe('DISK_FULL')
    expect(await store.get('a')).toBe('1')
    expect(await store.has('b')).toBe(false)
    disk.quotaBytes = Number.POSITIVE_INFINITY
    await store.put('b', '2')
    expect(await store.get('b')).toBe('2')
  })

  test('has the last value of a key although earlier writes had to wait', { tags: 'system' }, async () => {
    const disk = newDisk()
    await using store = await open(disk, { engine, cacheBytes: 1_000_000, durable: false })
    const filler = 'x'.repeat(3_000)
    const wait = () => new Promise(resolve => setTimeout(resolve, 2))
    disk.fail({ on: 'write', path: 'tree.btree', times: Number.POSITIVE_INFINITY, wait })
    for (let round = 0; round < 150; round++) {
      const writes: Promise<void>[] = []
      for (let i = 0; i < 8; i++) {
        const key = `${(round * 7_919) % 1_000}.${i}`
        writes.push(
          store.write([
            { type: 'put', key: 'counter', value: `${round}.${i}` },
            { type: 'put', key, value: filler },
          ]),
        )
        await new Promise(resolve => setImmediate(resolve))
      }
      await Promise.all(writes)
      expect(await store.get('counter')).toBe(`${round}.7`)
    }
  })

  test('reports a disk that cannot be read with a code of its own', async () => {
    const disk = newDisk()
    await fill(disk, { engine })
    await using store = await open(disk)
    const heal = disk.fail({ on: 'read', code: 'EIO', times: Number.POSITIVE_INFINITY })
    expect(await codeOf(store.getMany(['1100']))).toBe('FAILED')
    heal()
  })

  test('returns each result once if several calls take them at the same time', async () => {
    const disk = newDisk()
    const keys = await fill(disk, { engine })
    await using store = await open(disk)
    const results = store.keys()
    const taken = await Promise.all([results.take(5), results.take(5), results.take(5)])
    expect(taken).toEqual([keys.slice(0, 5), keys.slice(5, 10), keys.slice(10, 15)])
  })

  test('does not go on with a read that has failed', async () => {
    const disk = newDisk()
    await fill(disk, { engine })
    await using store = await open(disk)
    const results = store.keys()
    const take = async () => results.take(1_000)
    const heal = disk.fail({ on: 'read', code: 'EIO', times: Number.POSITIVE_INFINITY })
    await expect(take()).rejects.toThrow('EIO')
    heal()
    await expect(take()).rejects.toThrow('EIO')
  })

  test('stores what it was given, in order, after the process was paused', async () => {
    const disk = newDisk()
    const clock = new ManualClock()
    const lock = disk.lock.bind(disk)
    // The first check of the lock takes longer than the second one.
    const checks = [() => clock.settle()]
    disk.lock = async (...given) => ({ ...(await lock(...given)), renew: async () => checks.shift()?.() })
    const place = { disk, clock, folder: FOLDER }
    await using store = await openStoreIn(place, { keys: text, values: bytes }, { engine })
    clock.freeze(2_000)
    const value = Buffer.from('1')
    const writes = [store.put('a', value), store.put('b', value), store.put('a', Buffer.from('2'))]
    value.write('3')
    await Promise.all(writes)
    expect((await store.getMany(['a', 'b'])).map(String)).toEqual(['2', '1'])
  })

  test.each(['sync', 'close'] as const)('has the writes that still waited before %s', async method => {
    const disk = newDisk()
    const clock = new ManualClock()
    const lock = disk.lock.bind(disk)
    disk.lock = async (...given) => ({ ...(await lock(...given)), renew: () => clock.settle() })
    const store = await openStoreIn({ disk, clock, folder: FOLDER }, texts, { engine, durable: false })
    clock.freeze(2_000)
    const written = codeOf(store.put('a', '1'))
    await store[method]()
    expect(await written).toBe('none')
    await using again = await open(disk.crash())
    expect(await again.get('a')).toBe('1')
  })

  test('is not changed by a store that has lost its lock', async () => {
    const disk = newDisk()
    const lock = disk.lock.bind(disk)
    const renew = () => Promise.reject(new LockedError(FOLDER, 'another process'))
    disk.lock = async (...given) => ({ ...(await lock(...given)), renew })
    const store = await open(disk, { engine })
    await store.put('a', '1')
    const before = await contentsOf(disk, FOLDER)
    await store.close()
    expect(await contentsOf(disk, FOLDER)).toEqual(before)
  })

  test('is not changed by a write that was under way when the process was paused and lost its lock', async () => {
    const disk = newDisk()
    const clock = new ManualClock()
    const lock = disk.lock.bind(disk)
    const renew = () => Promise.reject(new LockedError(FOLDER, 'another process'))
    disk.lock = async (...given) => ({ ...(await lock(...given)), renew })
    const store = await openStoreIn({ disk, clock, folder: FOLDER }, texts, { engine, durable: false })
    await store.put('a', '1')
    const before = await contentsOf(disk, FOLDER)
    const written = codeOf(store.put('a', '2'))
    clock.freeze(2_000)
    expect(await written).not.toBe('none')
    await store.close()
    expect(await contentsOf(disk, FOLDER)).toEqual(before)
  })

  test.each(['.gitkeep', '.DS_Store', '._notes', 'Thumbs.db'])('is created beside %s', async name => {
    const disk = new MemoryDisk({ folders: [FOLDER] })
    await replaceFile(disk, `${FOLDER}/${name}`, Buffer.alloc(0))
    await (await open(disk, { engine })).close()
    expect(await disk.list(FOLDER)).toContain(name)
  })

  test.each(['folder', 'segments'])('is refused after a crash without the %s of its log', async lost => {
    const disk = newDisk()
    await fill(disk, { engine })
    await (await open(disk)).put('a', '1')
    const crashed = disk.crash()
    await crashed.removeDirectory(`${FOLDER}/wal`)
    if (lost === 'segments') await crashed.makeDirectory(`${FOLDER}/wal`)
    const before = await contentsOf(crashed, FOLDER)
    const refusal = { code: 'DAMAGED', message: expect.stringContaining(`or remove ${FOLDER}/wal-needed`) }
    for (const readOnly of [true, false])
      await expect(open(crashed, { readOnly })).rejects.toMatchObject(refusal)
    expect(await Array.fromAsync(checkEngine(crashed, FOLDER))).toMatchObject([{ file: `${FOLDER}/wal` }])
    expect(await contentsOf(crashed, FOLDER)).toEqual(before)
    await crashed.remove(`${FOLDER}/wal-needed`)
    await using store = await open(crashed)
    expect([await store.has('1000'), await store.has('a')]).toEqual([true, false])
  })

  test('opens without its log if it was closed', async () => {
    const disk = newDisk()
    const keys = await fill(disk, { engine })
    await disk.removeDirectory(`${FOLDER}/wal`)
    await using store = await open(disk)
    expect(await Array.fromAsync(store.keys())).toEqual(keys)
  })

  test('is refused without the main file of its engine, which the error names', async () => {
    const disk = newDisk()
    await fill(disk, { engine })
    const name = engine === 'lsm' ? 'manifest' : 'tree.btree'
    await disk.remove(`${FOLDER}/${name}`)
    await expect(open(disk)).rejects.toMatchObject({
      code: 'DAMAGED',
      message: expect.stringContaining(name),
    })
    await expect(open(disk, { engine })).rejects.toThrow(`${FOLDER}/${name} is corrupt`)
    expect(await Array.fromAsync(checkEngine(disk, FOLDER))).toHaveLength(1)
  })

  test('keeps the files of others, and everything if it is refused', async () => {
    const disk = newDisk()
    const store = await open(disk, { engine })
    for (let i = 0; i < 20; i++) await store.put(String(i), 'x'.repeat(300))
    await store.close()
    for (const name of ['thesis.tmp', 'pivot.table'])
      await replaceFile(disk, `${FOLDER}/${name}`, Buffer.from('mine'))
    const again = await open(disk)
    await again.put('a', '1')
    expect(await disk.list(FOLDER)).toEqual(expect.arrayContaining(['thesis.tmp', 'pivot.table']))
    for (let i = 0; i < 20; i++) await again.put(String(i), 'y')
    const crashed = disk.crash({ keep: 'all' })
    const log = (await crashed.list(`${FOLDER}/wal`)).findLast(name => name.endsWith('.wal'))
    crashed.flip(`${FOLDER}/wal/${log}`, 1_100)
    const before = await contentsOf(crashed, FOLDER)
    expect(await codeOf(open(crashed))).toBe('DAMAGED')
    expect(await contentsOf(crashed, FOLDER)).toEqual(before)
  })

  test('is refused if a file is damaged, and keeps its files', async () => {
    const disk = newDisk()
    const store = await open(disk, { engine })
    await store.put('a', '1')
    await store.close()
    const name = engine === 'lsm' ? 'manifest' : 'tree.btree'
    for (const position of [10, 4_106]) disk.flip(`${FOLDER}/${name}`, position)
    expect(await codeOf(open(disk))).toBe('DAMAGED')
    expect(await codeOf(open(disk))).toBe('DAMAGED')
  })
})

test('a folder that is refused has the code of its reason', async () => {
  const disk = newDisk()
  expect(await codeOf(open(disk, { createIfMissing: false }))).toBe('MISSING')
  await (await open(disk, { engine: 'lsm' })).close()
  expect(await codeOf(open(disk, { errorIfExists: true }))).toBe('EXISTS')
  expect(await codeOf(open(disk, { engine: 'btree' }))).toBe('OTHER_FILES')
})

describe.each(['lsm', 'btree'] as const)('erase (%s)', engine => {
  test('removes deleted and overwritten values from all files', async () => {
    const disk = newDisk()
    await using store = await open(disk, { engine })
    for (const key of ['a', 'b']) await store.put(key, 'the-secret')
    void store.delete('a')
    void store.put('b', 'new')
    expect(await filesWith('the-secret', disk, FOLDER)).not.toEqual([])
    await store.erase()
    expect(await filesWith('the-secret', disk, FOLDER)).toEqual([])
    expect([await store.get('a'), await store.get('b')]).toEqual([undefined, 'new'])
  })

  test('rejects if the store is closed meanwhile, or is read-only', async () => {
    const disk = newDisk()
    const store = await open(disk, { engine })
    await store.put('a', '1')
    const erasing = codeOf(store.erase())
    await store.close()
    expect(await erasing).toBe('CLOSED')
    await using reader = await open(disk, { readOnly: true })
    expect(await codeOf(reader.erase())).toBe('READ_ONLY')
  })
})
