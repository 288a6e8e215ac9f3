import { describe, expect, test } from 'vitest'
import { MemoryFileSystem } from '../../../../test/support/fakes/memory-file-system.ts'
import {
  FILE_BLOCK_BYTES,
  FILE_BYTES_MAX,
  FileType,
  LINKS_MAX,
  type NewFileAttributes,
  NOBODY_ID,
  ROOT_INODE,
} from './model.ts'
import type { FileCreation } from './names.ts'
import { fileKeyOf } from './records.ts'

const { create } = MemoryFileSystem
const data = Buffer.from('data')
const at = (name: string, directory = ROOT_INODE) => ({ directory, name })
const to = (toName: string, toDirectory = ROOT_INODE) => ({ toDirectory, toName })
const statusOf = async (call: Promise<{ status: string }>) =>
  (await call.catch(({ code }) => ({ status: code }))).status

describe('the address list', () => {
  test('is checked for each call, and a refused client stores nothing', async () => {
    const files = await create()
    const inode = await files.add(ROOT_INODE, 'a')
    const keys = [...files.keys]
    await files.write('configure', {
      rules: [{ range: '10.0.0.0/8' }, { range: '10.0.0.1', isReadOnly: true }],
    })
    expect(await statusOf(files.send('remove', at('a')))).toBe('ROFS')
    expect(await files.ask('access', { inode: ROOT_INODE })).toMatchObject({ access: 1 | 2 })
    await files.write('configure', { rules: [{ range: '10.0.0.2' }] })
    expect(await statusOf(files.send('remove', at('a')))).toBe('ACCES')
    expect(await statusOf(files.ask('getAttributes', { inode }))).toBe('ACCES')
    expect(files.keys).toEqual(keys)
  })

  test('turns root and its group into nobody, who can still use the root directory', async () => {
    const files = await create()
    const inode = await files.add(ROOT_INODE, 'secret', { mode: 0o660 })
    await files.write('configure', { rules: [{ range: '10.0.0.1' }] })
    expect(await statusOf(files.as(0, 0, [0]).ask('read', { inode, offset: 0, length: 1 }))).toBe('ACCES')
    const mine = await files.ask('getAttributes', { inode: await files.add(ROOT_INODE, 'mine', { uid: 0 }) })
    expect(mine.attributes).toMatchObject({ uid: NOBODY_ID, gid: NOBODY_ID })
  })
})

describe('permissions', () => {
  test.each<[string, number, number, NewFileAttributes, string]>([
    ['the owner truncates a file without a write bit', 1, 0o444, { size: 0 }, 'OK'],
    ['another user does not', 2, 0o444, { size: 0 }, 'ACCES'],
    ['a writer sets the times to now', 2, 0o666, { atime: 'now', mtime: 'now' }, 'OK'],
    ['a reader does not', 2, 0o644, { mtime: 'now' }, 'ACCES'],
    ['a writer sets no other time', 2, 0o666, { mtime: [1, 0] }, 'PERM'],
    ['a time has less than a second of nanoseconds', 1, 0o666, { atime: [1, 1e9] }, 'INVAL'],
    ['only root hands a file over', 1, 0o666, { uid: 2 }, 'PERM'],
    ['no file is larger than a safe integer', 1, 0o666, { size: 2 ** 53 }, 'FBIG'],
  ])('%s', async (_, uid, mode, attributes, status) => {
    const files = await create()
    const inode = await files.as(1).add(ROOT_INODE, 'a', { mode })
    expect(await statusOf(files.as(uid).send('setAttributes', { inode, attributes }))).toBe(status)
  })

  test('the owner uses a file without bits, and others read a program, but ACCESS follows the bits', async () => {
    const files = await create()
    const inode = await files.as(1).add(ROOT_INODE, 'a', { mode: 0o001 })
    expect(await statusOf(files.send('write', { inode, offset: 0, data }))).toBe('OK')
    expect(await files.ask('access', { inode })).toMatchObject({ access: 0 })
    expect(await files.as(2).ask('read', { inode, offset: 0, length: 9 })).toMatchObject({
      data,
      isEnd: true,
    })
    expect(await files.ask('access', { inode })).toMatchObject({ access: 32 })
    expect(await statusOf(files.send('write', { inode, offset: 0, data }))).toBe('ACCES')
  })

  test('a sticky directory keeps a name from all but the owners of the file and of the directory', async () => {
    const files = await create({ uid: 3, mode: 0o1777 })
    for (const name of 'ab') await files.as(1).add(ROOT_INODE, name)
    await files.as(2).add(ROOT_INODE, 'c')
    expect(await statusOf(files.send('remove', at('a')))).toBe('PERM')
    expect(await statusOf(files.send('rename', { ...at('c'), ...to('a') }))).toBe('PERM')
    expect(await statusOf(files.as(1).send('remove', at('a')))).toBe('OK')
    expect(await statusOf(files.as(3).send('remove', at('b')))).toBe('OK')
  })

  test('a listing has no attributes for a user who may not search the directory', async () => {
    const files = await create()
    const directory = await files.add(ROOT_INODE, 'd/', { mode: 0o744 })
    const { entries } = await files
      .as(1)
      .ask('list', { directory, cookie: 0, limit: 1, withAttributes: true })
    expect(entries).toEqual([{ name: '.', inode: directory, cookie: 1 }])
  })
})

describe('a creation', () => {
  test.each<[Partial<FileCreation>, string]>([
    [{ name: '\xff'.repeat(255) }, 'OK'],
    [{ name: 'x'.repeat(256) }, 'NAMETOOLONG'],
    [{ name: '' }, 'ACCES'],
    [{ name: 'a/b' }, 'ACCES'],
    [{ name: '..', isUnchecked: true }, 'EXIST'],
    [{ directory: 2 ** 60 }, 'STALE'],
    [{ type: FileType.FIFO }, 'OK'],
    [{ type: FileType.BLOCK }, 'PERM'],
    [{ type: FileType.SYMLINK, target: 'x'.repeat(4_096) }, 'NAMETOOLONG'],
  ])('of kind %# by a user is answered with the status for it', async (creation, status) => {
    const files = (await create()).as(1)
    expect(await statusOf(files.send('create', { ...at('a'), type: FileType.FILE, ...creation }))).toBe(
      status,
    )
  })

  test('keeps the bytes of a name and a target, and the numbers of a device', async () => {
    const files = await create()
    const { inode } = await files.send('create', { ...at('\xff'), type: FileType.SYMLINK, target: '\xfe/"' })
    await files.send('create', { ...at('\xc3\xbf'), type: FileType.CHARACTER, device: [1, 3] })
    expect(await files.ask('readLink', { inode: inode! })).toMatchObject({
      target: '\xfe/"',
      attributes: { size: 3 },
    })
    const { entries } = await files.ask('list', {
      directory: ROOT_INODE,
      cookie: 2,
      limit: 9,
      withAttributes: true,
    })
    expect(entries).toMatchObject([{ name: '\xff' }, { name: '\xc3\xbf', attributes: { device: [1, 3] } }])
  })

  test('takes a file with its own verifier, and an unchecked one changes only the size', async () => {
    const files = await create()
    const again = (more: Partial<FileCreation>) =>
      files.send('create', { ...at('a'), type: FileType.FILE, ...more })
    const inode = (await again({ verifier: 'one' })).inode!
    expect(await again({ verifier: 'one' })).toMatchObject({ status: 'OK', inode })
    expect(await statusOf(again({ verifier: 'two' }))).toBe('EXIST')
    await files.send('write', { inode, offset: 0, data })
    expect(await statusOf(again({ verifier: 'one' }))).toBe('EXIST')
    const { file } = await again({ isUnchecked: true, attributes: { size: 0, mode: 0o777 } })
    expect(file.after).toMatchObject({ inode, size: 0, mode: 0o600 })
  })
})

test('times grow although the clock goes back, and a guard sees each change', async () => {
  const files = await create()
  files.nowMs = 5_250
  const inode = await files.add(ROOT_INODE, 'a')
  files.nowMs = 1_000
  const { before, after } = (await files.send('write', { inode, offset: 0, data })).file
  expect(before).toMatchObject({ size: 0, mtime: [5, 250_000_000] })
  expect(after).toMatchObject({ size: 4, mtime: [5, 250_000_001], ctime: [5, 250_000_001] })
  const change = { inode, attributes: { mode: 0 } }
  const refused = await files.send('setAttributes', { ...change, guard: before!.ctime })
  expect(refused).toMatchObject({ status: 'NOT_SYNC', file: { before: after, after } })
  const { file } = await files.send('setAttributes', { ...change, guard: after!.ctime })
  expect(file.after).toMatchObject({ mtime: after!.mtime, ctime: [5, 250_000_002] })
})

test('a late copy of a call changes nothing, also after an error, and has no old attributes', async () => {
  const files = await create()
  await files.send('remove', at('a'))
  const removeAgain = files.repeat
  const inode = await files.add(ROOT_INODE, 'a')
  const createAgain = files.repeat
  await files.send('write', { inode, offset: 0, data })
  const { records } = await files.count(async () => {
    expect(await statusOf(removeAgain())).toBe('NOENT')
    expect(await createAgain()).toMatchObject({ status: 'OK', inode, file: { after: { size: 4 } } })
    expect(await files.repeat()).toEqual({ status: 'OK', file: {}, directory: {}, toDirectory: {} })
  })
  expect(records).toBe(0)
})

test('a full disk refuses new data, and everything that frees space works', async () => {
  const files = await create()
  const inode = await files.add(ROOT_INODE, 'a')
  await files.send('write', { inode, offset: 0, data })
  files.hasRoom = false
  const { records } = await files.count(async () => {
    expect(await statusOf(files.send('write', { inode, offset: 0, data }))).toBe('NOSPC')
    expect(await statusOf(files.send('link', { inode, ...at('b') }))).toBe('NOSPC')
    await expect(files.add(ROOT_INODE, 'b/')).rejects.toThrow('NOSPC')
  })
  expect(records, 'only the answers').toBe(3)
  expect(await statusOf(files.send('setAttributes', { inode, attributes: { size: 1 } }))).toBe('OK')
  expect(await statusOf(files.send('remove', at('a')))).toBe('OK')
})

test('a quota refuses growth, but neither overwrites nor holes', async () => {
  const files = await create({ quotaBytes: 4 })
  const [inode, sparse] = [
    await files.add(ROOT_INODE, 'a'),
    await files.add(ROOT_INODE, 'b', { size: 2 ** 40 }),
  ]
  const write = (offset: number) => statusOf(files.send('write', { inode, offset, data }))
  expect([await write(0), await write(0), await write(1)]).toEqual(['OK', 'OK', 'DQUOT'])
  await expect(files.add(ROOT_INODE, 'c')).rejects.toThrow('DQUOT')
  expect(await files.ask('getUsage', { inode: sparse })).toMatchObject({ bytes: 4, inodes: 3, quotaBytes: 4 })
  await expect(files.write('configure', { quotaBytes: -1 })).rejects.toThrow('the quota is -1')
  await files.write('configure', { quotaBytes: null })
  expect(await write(1)).toBe('OK')
})

test('a file has a limited number of links', async () => {
  const files = await create()
  const inode = await files.add(ROOT_INODE, 'a')
  const fields = [FileType.FILE, 0, LINKS_MAX - 1, 0, 0, 0, [0, 0], [0, 0], [0, 0], inode, 0, 0]
  files.set(fileKeyOf('i', inode).toString('latin1'), Buffer.from(JSON.stringify(fields)))
  expect(await statusOf(files.send('link', { inode, ...at('b') }))).toBe('OK')
  expect(await statusOf(files.send('link', { inode, ...at('c') }))).toBe('MLINK')
})

test('a listing has each name once while its entries are removed, renamed, replaced and linked', async () => {
  const files = await create()
  const inode = await files.add(ROOT_INODE, 'a')
  for (const name of 'bcdef') await files.send('link', { inode, ...at(name) })
  const first = await files.ask('list', { directory: ROOT_INODE, cookie: 0, limit: 5 })
  expect(first).toMatchObject({ entries: ['.', '..', ...'abc'].map(name => ({ name })), isEnd: false })
  await files.send('remove', at('c'))
  await files.send('rename', { ...at('a'), ...to('z') })
  await files.add(ROOT_INODE, 'new')
  await files.send('rename', { ...at('new'), ...to('b') })
  const rest = await files.ask('list', {
    directory: ROOT_INODE,
    cookie: first.entries.at(-1)!.cookie,
    limit: 3,
  })
  expect(rest).toMatchObject({ entries: [...'def'].map(name => ({ name })), isEnd: true })
  expect(await statusOf(files.ask('list', { directory: ROOT_INODE, cookie: 99, limit: 1 }))).toBe(
    'BAD_COOKIE',
  )
})

test('".." follows a directory that moves, and the search for a cycle has a bound', async () => {
  const files = await create()
  const [path, moved] = [[ROOT_INODE], await files.add(ROOT_INODE, 'moved/')]
  while (path.length < 1_002) path.push(await files.add(path.at(-1)!, 'd/'))
  const move = (name: string, depth: number) =>
    statusOf(files.send('rename', { ...at(name), ...to('x', path[depth]) }))
  expect([await move('d', 9), await move('moved', 1_001), await move('.', 1)]).toEqual([
    'INVAL',
    'NAMETOOLONG',
    'INVAL',
  ])
  expect(await move('moved', 1_000)).toBe('OK')
  expect((await files.ask('lookup', at('..', moved))).attributes.inode).toBe(path[1_000])
})

describe('a truncation', () => {
  test('cuts the last block, so that the file grows with zeros', async () => {
    const files = await create()
    const inode = await files.add(ROOT_INODE, 'a')
    await files.send('write', { inode, offset: 0, data })
    for (const size of [2, 4]) await files.send('setAttributes', { inode, attributes: { size } })
    expect(String((await files.ask('read', { inode, offset: 0, length: 9 })).data)).toBe('da\0\0')
  })

  test('lets a file grow only after its sweep, so that no old byte returns', async () => {
    const files = await create()
    const inode = await files.add(ROOT_INODE, 'a')
    await files.scatter(inode, 600)
    await files.send('setAttributes', { inode, attributes: { size: 1 } })
    expect(await statusOf(files.send('write', { inode, offset: 0, data: Buffer.of(2) }))).toBe('OK')
    expect(await statusOf(files.send('setAttributes', { inode, attributes: { size: 2 ** 30 } }))).toBe(
      'SWEEPING',
    )
    expect(await files.repeat()).toMatchObject({
      status: 'OK',
      file: { after: { usedBytes: FILE_BLOCK_BYTES } },
    })
    expect((await files.ask('read', { inode, offset: 599 * FILE_BLOCK_BYTES, length: 1 })).data).toEqual(
      Buffer.of(0),
    )
    expect(files.letters).toBe('dhiilnu')
  })

  test('to zero lets the largest file grow at once, and the sweep spares the new data', async () => {
    const files = await create()
    const inode = await files.add(ROOT_INODE, 'a')
    const last = { inode, offset: FILE_BYTES_MAX - data.length, data }
    expect(await statusOf(files.send('write', { ...last, offset: last.offset + 1 }))).toBe('FBIG')
    await files.send('write', last)
    await files.send('setAttributes', { inode, attributes: { size: 0 } })
    expect(await statusOf(files.send('write', last))).toBe('OK')
    expect((await files.count(() => files.sweepAll())).calls).toBeLessThan(9)
    expect(await files.ask('read', { inode, offset: last.offset, length: 9 })).toMatchObject({ data })
    expect(files.letters).toBe('dhiilnu')
  })
})

test('the work of a call does not grow with its directory or its file', async () => {
  const costsAt = async (size: number) => {
    const files = await create()
    const [inode, directory] = [await files.add(ROOT_INODE, 'large'), await files.add(ROOT_INODE, 'd/')]
    for (let index = 0; index < size; index++) await files.add(ROOT_INODE, `${index}`)
    await files.scatter(inode, size)
    const costs: Record<string, string> = {}
    for (const [name, call] of Object.entries({
      lookup: () => files.ask('lookup', at('7')),
      create: () => files.add(ROOT_INODE, 'new'),
      list: () =>
        files.ask('list', { directory: ROOT_INODE, cookie: size / 2, limit: 10, withAttributes: true }),
      rename: () => files.send('rename', { ...at('7'), ...to('7', directory) }),
      write: () => files.send('write', { inode, offset: 0, data: Buffer.alloc(2 * FILE_BLOCK_BYTES) }),
      remove: () => files.send('remove', at('large')),
    }))
      costs[name] = Object.values(await files.count(call)).join(' ')
    return costs
  }
  // Lookups and scans, the entries that they return, and the records in the batch.
  const expected = {
    lookup: '4 0 0',
    create: '5 0 6',
    list: '13 11 0',
    rename: '7 0 8',
    write: '5 0 4',
    remove: '6 0 7',
  }
  expect([await costsAt(70), await costsAt(400)]).toEqual([expected, expected])
})
