import { expect, test, vi } from 'vitest'
import { replaceFile } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { newReplica } from '../log/replica-checkpoint.ts'
import { deletedFolderName } from '../log/segment-names.ts'
import { PartitionFolders } from './partition-folders.ts'

test('a deleted folder can be renamed even if a crash has left an earlier one under the new name', async () => {
  const disk = new MemoryDisk({ folders: ['/data/events-0'] })
  const topicId = Buffer.alloc(16, 7)
  const aside = deletedFolderName('events', 0, topicId.toString('hex'))
  await disk.makeDirectory(`/data/${aside}`)
  await replaceFile(disk, `/data/${aside}/old`, Buffer.from('1'))
  await replaceFile(disk, '/data/events-0/new', Buffer.from('2'))
  const folders = new PartitionFolders(disk, '/data', silentLogger)
  await folders.renameForDeletion('events-0', newReplica({ topicId, partition: 0, incarnation: 0 }, 'events'))
  expect(await disk.list('/data')).toEqual([aside])
  expect(await disk.list(`/data/${aside}`)).toEqual(['new'])
  await folders.removeDeleted()
  expect(await disk.list('/data')).toEqual([])
})

test.each([10, 100])(
  'deleting %i partitions at once removes each folder once, and lists few times',
  async count => {
    const indexes = Array.from({ length: count }, (_, index) => index)
    const disk = new MemoryDisk({ folders: indexes.map(index => `/data/events-${index}`) })
    const folders = new PartitionFolders(disk, '/data', silentLogger)
    folders.ignoresCase = true
    const [lists, removals] = [vi.spyOn(disk, 'list'), vi.spyOn(disk, 'removeDirectory')]
    await Promise.all(
      indexes.map(async partition => {
        const replica = newReplica({ topicId: Buffer.alloc(16, 7), partition, incarnation: 0 }, 'events')
        await folders.renameForDeletion(`events-${partition}`, replica)
        await folders.removeDeleted()
      }),
    )
    expect(removals).toHaveBeenCalledTimes(count)
    expect(lists.mock.calls.length).toBeLessThan(8)
    expect(await disk.list('/data')).toEqual([])
  },
)
