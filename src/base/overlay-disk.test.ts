import { expect, test } from 'vitest'
import { readWhole, replaceFile } from './disk.ts'
import { MemoryDisk } from './memory/memory-disk.ts'
import { OverlayDisk } from './overlay-disk.ts'

async function openLower() {
  const lower = new MemoryDisk({ folders: ['/data'], crashable: false })
  const file = await lower.open('/data/old', { mode: 'create' })
  await file.write(0, [Buffer.alloc(10_000, 'o')])
  await file.close()
  return lower
}

test('shows the files of the lower disk with all changes, and leaves them as they are', async () => {
  const lower = await openLower()
  const disk = new OverlayDisk(lower)
  const file = await disk.open('/data/old', { mode: 'write' })
  await file.write(4_000, [Buffer.alloc(200, 'n')])
  file.writeNow(10_010, Buffer.from('end'))
  const expected = Buffer.concat([Buffer.alloc(10_000, 'o'), Buffer.alloc(10), Buffer.from('end')])
  expected.fill('n', 4_000, 4_200)
  expect((await readWhole(disk, '/data/old')).equals(expected)).toBe(true)
  const into = Buffer.alloc(300)
  expect(file.readNow(3_950, into)).toBe(300)
  expect(into.equals(expected.subarray(3_950, 4_250))).toBe(true)
  await file.truncate(4_100)
  await file.truncate(10_000)
  const cut = Buffer.concat([expected.subarray(0, 4_100), Buffer.alloc(5_900)])
  expect((await readWhole(disk, '/data/old')).equals(cut)).toBe(true)
  expect((await readWhole(lower, '/data/old')).equals(Buffer.alloc(10_000, 'o'))).toBe(true)
  await disk.close()
})

test('creates, replaces, renames and removes files only in memory', async () => {
  const lower = await openLower()
  const disk = new OverlayDisk(lower)
  await replaceFile(disk, '/data/new', Buffer.from('new'))
  await disk.rename('/data/old', '/data/renamed')
  expect(await disk.list('/data')).toEqual(['new', 'renamed'])
  expect(await disk.exists('/data/old')).toBe(false)
  await expect(disk.open('/data/old', { mode: 'read' })).rejects.toMatchObject({ code: 'ENOENT' })
  expect((await readWhole(disk, '/data/renamed')).length).toBe(10_000)
  await replaceFile(disk, '/data/renamed', Buffer.from('short'))
  expect(String(await readWhole(disk, '/data/renamed'))).toBe('short')
  await disk.remove('/data/new')
  await expect(disk.remove('/data/new')).rejects.toMatchObject({ code: 'ENOENT' })
  expect(await disk.list('/data')).toEqual(['renamed'])
  expect(await lower.list('/data')).toEqual(['old'])
  await disk.close()
})
