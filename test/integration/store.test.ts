/**
 * Opens embedded stores in real folders: those of earlier versions, and those that other processes use.
 *
 * @module-tag system
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterEach, expect, test } from 'vitest'
import { json, number, openStore, text, tuple } from '../../src/store.ts'
import { temporaryFolder } from '../support/fixtures/live-broker.ts'
import { unpackFolder } from '../support/harness/unpack-folder.ts'

/**
 * Each file has the folder of a store that was written, closed, opened again and killed. The number in its
 * name is that of the format, which so far is always 1.
 */
const FOLDERS = fileURLToPath(new URL('../store-folders/', import.meta.url))
const orders = { keys: tuple(text, number), values: json() }
const children: ChildProcess[] = []

afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL')
})

/** Starts a process that opens the store in a folder, and resolves with its first line of output. */
async function openElsewhere(
  folder: string,
  options: object,
): Promise<{ child: ChildProcess; line: string }> {
  const script = `
    import { openStore } from ${JSON.stringify(new URL('../../src/store.ts', import.meta.url).href)}
    const store = await openStore(${JSON.stringify(folder)}, ${JSON.stringify(options)}).catch(error => error)
    console.log(store instanceof Error ? store.code + ' ' + store.message : await store.get('a'))
    setInterval(() => {}, 1_000)`
  const child = spawn(process.execPath, ['--input-type=module', '--eval', script])
  children.push(child)
  const [line] = await once(child.stdout, 'data')
  return { child, line: String(line).trim() }
}

test('a store with number keys returns them when it is reopened without options', async () => {
  const folder = await temporaryFolder()
  const first = await openStore(folder, { keys: number })
  for (const key of [-17, 17]) await first.put(key, 'tea')
  await first.close()
  await using second = await openStore(folder)
  expect(await Array.fromAsync(second.keys())).toEqual([-17, 17])
})

test.each(readdirSync(FOLDERS))('the store %s opens with all its entries', async name => {
  const folder = await unpackFolder(join(FOLDERS, name))
  for (const readOnly of [true, false]) {
    await using store = await openStore(folder, { ...orders, readOnly })
    const keys = await Array.fromAsync(store.keys())
    const numbers = Array.from({ length: 40 }, (_, i) => i).filter(i => i < 10 || i >= 20)
    expect(keys.slice(0, 32)).toEqual([['large', 1], ['later', 1], ...numbers.map(i => ['order', i])])
    expect(keys.length).toBe(732)
    expect(await store.get(['order', 39])).toEqual({ price: 39 })
    expect(await store.get(['large', 1])).toBe('x'.repeat(20_000))
  }
})

test.each(readdirSync(FOLDERS))(
  'the store %s is refused if a newer version has written to it',
  async name => {
    const folder = await unpackFolder(join(FOLDERS, name))
    const log = join(folder, 'wal', readdirSync(join(folder, 'wal')).findLast(file => file.endsWith('.wal'))!)
    const bytes = readFileSync(log)
    bytes.write('9', 3) // the version of its frames
    writeFileSync(log, bytes)
    await expect(openStore(folder)).rejects.toMatchObject({ code: 'NEWER_VERSION' })
    expect(readFileSync(log).equals(bytes)).toBe(true)
  },
)

test('one process at a time writes to a store, and the others are told which one', async () => {
  const folder = join(await temporaryFolder(), 'store')
  const store = await openStore(folder)
  await store.put('a', 'first')
  const refused = await openElsewhere(folder, {})
  expect(refused.line).toMatch(
    new RegExp(`^LOCKED .*in use by an embedded store, process ${process.pid} on `),
  )
  await store.close()
  const other = await openElsewhere(folder, {})
  expect(other.line).toBe('first')
  await expect(openStore(folder)).rejects.toThrow(`process ${other.child.pid} on `)
  other.child.kill('SIGKILL')
  await once(other.child, 'exit')
  await using again = await openStore(folder)
  expect(await again.get('a')).toBe('first')
})

test('several processes read a store at the same time', async () => {
  const folder = join(await temporaryFolder(), 'store')
  await (await openStore(folder)).close()
  const store = await openStore(folder)
  await store.put('a', 'first')
  await store.close()
  await using reader = await openStore(folder, { readOnly: true })
  expect((await openElsewhere(folder, { readOnly: true })).line).toBe('first')
  expect(await reader.get('a')).toBe('first')
  expect((await openElsewhere(folder, {})).line).toMatch(/^LOCKED /)
})

test('wrong options are refused before anything is created', async () => {
  const folder = join(await temporaryFolder(), 'store')
  const wrong: [unknown[], RegExp][] = [
    [[folder, { engine: 'LSM' }], /engine is "LSM", but must be lsm or btree/],
    [[folder, { value: json() }], /value is not an option of openStore.*values/],
    [[folder, { values: json }], /values is a function, but must be an encoding/],
    [[{ values: json() }], /the directory is an object, but must be a path/],
    [[undefined, { readOnly: true }], /an in-memory store is always new/],
  ]
  for (const [args, message] of wrong) await expect(openStore(...(args as [string]))).rejects.toThrow(message)
  await expect(openStore(import.meta.filename)).rejects.toMatchObject({ code: 'NO_ACCESS' })
  expect(readdirSync(join(folder, '..'))).toEqual([])
})

test('a folder of another program is refused, and not changed', async () => {
  const folder = await temporaryFolder()
  for (const name of ['CURRENT', 'MANIFEST-000001', 'notes.tmp']) writeFileSync(join(folder, name), name)
  await expect(openStore(folder)).rejects.toThrow(/files from LevelDB .*requires an empty directory/)
  expect(readdirSync(folder)).toEqual(['CURRENT', 'MANIFEST-000001', 'notes.tmp'])
})

test('a store that has lost its folder leaves the next store in this place alone', async () => {
  const folder = join(await temporaryFolder(), 'store')
  const [old, next] = [await openStore(folder), await openStore(`${folder}.next`)]
  await old.put('a', 'old')
  await next.put('b', 'new')
  await next.close()
  renameSync(folder, `${folder}.old`)
  renameSync(`${folder}.next`, folder)
  await old.close()
  await using store = await openStore(folder)
  expect(await Array.fromAsync(store.entries())).toEqual([['b', 'new']])
})
