import { expect, test } from 'vitest'
import { readIfExists, replaceFile } from '../disk.ts'
import { MemoryDisk } from '../memory/memory-disk.ts'
import { UnsyncedDisk } from './unsynced-disk.ts'

async function written(): Promise<MemoryDisk> {
  const disk = new MemoryDisk({ folders: ['/data'] })
  await replaceFile(disk, '/data/journal', Buffer.from('old'))
  const unsynced = new UnsyncedDisk(disk)
  await replaceFile(unsynced, '/data/vote', Buffer.from('2'))
  const journal = await unsynced.open('/data/journal', { mode: 'write', dsync: true })
  await journal.write(0, [Buffer.from('new')])
  await journal.sync()
  return disk
}

const contentsOf = (disk: MemoryDisk) =>
  Promise.all(['/data/vote', '/data/journal'].map(async path => (await readIfExists(disk, path))?.toString()))

test('what was written survives kill -9', async () => {
  expect(await contentsOf((await written()).kill())).toEqual(['2', 'new'])
})

test('nothing is synced, so a power failure takes it', async () => {
  expect(await contentsOf((await written()).crash())).toEqual([undefined, 'old'])
})
