import { expect, test } from 'vitest'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { FileHandles } from './file-handles.ts'

const nothing = async () => {}

async function diskWith(...paths: string[]): Promise<MemoryDisk> {
  const disk = new MemoryDisk()
  for (const path of paths) await (await disk.open(path, { mode: 'create' })).close()
  return disk
}

test('opens a file once for all its users', async () => {
  const disk = await diskWith('/a')
  const handles = new FileHandles(disk)
  const files = await Promise.all([1, 2, 3].map(() => handles.use('/a', 'read', async file => file)))
  expect(new Set(files).size).toBe(1)
  expect(handles.open).toBe(1)
})

test('closes the least recently used file when too many are open', async () => {
  const handles = new FileHandles(await diskWith('/a', '/b', '/c'), 2)
  await handles.use('/a', 'read', nothing)
  await handles.use('/b', 'read', nothing)
  await handles.use('/a', 'read', nothing)
  await handles.use('/c', 'read', nothing)
  expect([handles.open, handles.findOpen('/b')]).toEqual([2, undefined])
  expect(handles.findOpen('/a')).toBeDefined()
})

test('never closes a file in use, even when too many are open', async () => {
  const handles = new FileHandles(await diskWith('/a', '/b'), 1)
  await handles.use('/a', 'write', async file => {
    await handles.use('/b', 'read', nothing)
    await file.write(0, [Buffer.from('still open')])
  })
  expect(handles.open).toBe(2)
  await handles.use('/b', 'read', nothing)
  expect([handles.open, handles.findOpen('/a')]).toEqual([1, undefined])
})

test('closes a file after its last user, while new users open it again', async () => {
  const disk = await diskWith('/a')
  const handles = new FileHandles(disk)
  let first: unknown
  await handles.use('/a', 'write', async file => {
    first = file
    await handles.close('/a')
    await disk.rename('/a', '/old')
    await handles.use('/a', 'create', other => other.write(0, [Buffer.from('new')]))
    await file.write(0, [Buffer.from('old')])
  })
  expect(await handles.use('/a', 'read', async file => file === first)).toBe(false)
  expect(await handles.use('/a', 'read', file => file.size())).toBe(3)
})

test('tries again to open a file after an error', async () => {
  const disk = await diskWith('/a')
  const handles = new FileHandles(disk)
  disk.fail({ on: 'open', path: '/a', code: 'EMFILE' })
  await expect(handles.use('/a', 'read', nothing)).rejects.toThrow(/EMFILE/)
  await handles.use('/a', 'read', nothing)
  await expect(handles.use('/missing', 'read', nothing)).rejects.toThrow(/ENOENT/)
  expect(handles.open).toBe(1)
})

test('a file is not open while it is replaced, and a reader who comes meanwhile gets the new one', async () => {
  const disk = await diskWith('/a', '/b')
  const handles = new FileHandles(disk)
  await handles.use('/a', 'write', file => file.write(0, [Buffer.from('old')]))
  const openAtRename: number[] = []
  disk.beforeChange = () => openAtRename.push(disk.openFiles.size)
  const replaced = handles.replace('/a', '/b')
  expect(await handles.use('/a', 'read', file => file.size())).toBe(0)
  await replaced
  expect(openAtRename).toEqual([0])
})
