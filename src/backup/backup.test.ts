import { describe, expect, test } from 'vitest'
import { SeededRandom } from '../../test/support/fakes/seeded-random.ts'
import { copyFolder } from '../../test/support/fixtures/copied-folder.ts'
import { damageFile } from '../../test/support/fixtures/file-damages.ts'
import {
  append,
  cleanerOf,
  linesOf,
  type OneLog,
  openOneLog,
  ROOT,
  readAll,
  rollWith,
} from '../../test/support/fixtures/one-log.ts'
import { readWhole, replaceFile } from '../base/disk.ts'
import { silentLogger } from '../base/logger.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { checkDirectory } from '../storage/directory/check.ts'
import { openDataFolders, requireIdentity, writeIdentity } from '../storage/directory/data-folder.ts'
import { repairCopy } from '../storage/directory/restore-copy.ts'
import { markSegmentsDeleted, segmentsBelowStart } from '../storage/log/log-start.ts'
import { segmentName } from '../storage/log/segment-names.ts'
import { type BackupResult, backUp } from './backup.ts'

const COPY = '/copy'

async function openFolder(topic = 'events'): Promise<OneLog> {
  const one = await openOneLog({}, { topic })
  const directoryId = Buffer.alloc(16, 1).toString('base64url')
  await writeIdentity(one.disk, ROOT, { clusterId: 'c', nodeId: 1, directoryId })
  return one
}

function backUpOf(
  { disk, clock }: OneLog,
  more: { to?: string; onBytes?: () => void; onCheck?: () => void } = {},
): Promise<BackupResult> {
  return backUp({ disk, clock, from: [ROOT], to: COPY, onBytes() {}, onCheck() {}, ...more })
}

/** Opens the copy as a log directory, and returns the records that it serves. */
async function recordsOfCopy(disk: MemoryDisk, topic = 'events'): Promise<string[]> {
  const moved = new MemoryDisk()
  await copyFolder(disk, COPY, moved, ROOT)
  for await (const finding of checkDirectory(moved, ROOT)) expect(finding).toBeUndefined()
  const one = await openOneLog({}, { disk: moved, topic })
  expect(one.log.damage).toBeUndefined()
  return linesOf(await readAll(one.log))
}

test('a backup opens as a folder that was closed cleanly, and its broker continues in a later epoch', async () => {
  const one = await openFolder()
  for (const key of ['a', 'b', 'c']) await append(one, [{ key, value: '1' }])
  const { partitions, directories } = await backUpOf(one)
  expect(directories).toEqual([COPY])
  expect(partitions).toMatchObject([{ name: 'events-0', startOffset: 0, endOffset: 3, missing: [] }])
  expect(await recordsOfCopy(one.disk)).toEqual(['0 a=1', '1 b=1', '2 c=1'])
})

test('a finished backup in a new folder survives a power cut', async () => {
  const one = await openFolder()
  await append(one, [{ key: 'a', value: '1' }])
  await backUpOf(one)
  expect(await recordsOfCopy(one.disk.crash())).toEqual(['0 a=1'])
})

test('the backup of a stopped broker reports a partition whose folder is missing', async () => {
  const one = await openFolder()
  await append(one, [{ key: 'a', value: '1' }])
  await one.close()
  one.disk.lose(`${ROOT}/events-0`)
  expect((await backUpOf(one)).damaged).toMatchObject([{ name: 'events-0' }])
})

test('a truncated journal fails a check and a backup, until a repair keeps what is left', async () => {
  const one = await openFolder()
  for (const key of ['a', 'b']) await append(one, [{ key, value: '1' }])
  const [disk, file] = [one.disk.crash(), `${ROOT}/journal/00000000.journal`]
  await damageFile(disk, file, 'truncated before its last entry')
  expect(await Array.fromAsync(checkDirectory(disk, ROOT))).toMatchObject([{ kind: 'damage', file }])
  await expect(backUpOf({ ...one, disk })).rejects.toMatchObject({ file })
  await repairCopy({ disk, clock: one.clock, root: ROOT, isSurelyCopy: true })
  expect(linesOf(await readAll((await openOneLog({}, { disk })).log))).toEqual(['0 a=1'])
})

test('the target must be an empty folder outside the data folder', async () => {
  const one = await openFolder()
  await replaceFile(one.disk, `${ROOT}/other`, Buffer.from('mine'))
  await expect(backUpOf(one, { to: `${ROOT}/backup` })).rejects.toThrow(/is inside the data directory/)
  await one.disk.makeDirectory('/mine')
  await replaceFile(one.disk, '/mine/diary', Buffer.from('dear'))
  await expect(backUpOf(one, { to: '/mine' })).rejects.toThrow(/is not empty/)
  expect(await one.disk.list('/mine')).toEqual(['diary'])
})

test('an unfinished backup is refused by every command that could use it', async () => {
  const one = await openFolder()
  await append(one, [{ key: 'a', value: '1' }])
  let pieces = 0
  const onBytes = () => {
    if (++pieces === 4) throw new Error('enough')
  }
  await expect(backUpOf(one, { onBytes })).rejects.toThrow('enough')
  await expect(requireIdentity(one.disk, COPY)).rejects.toThrow(/is an unfinished backup/)
  const options = { nodeId: 1, clusterId: undefined, holder: 'test', random: new SeededRandom(1) }
  const opened = openDataFolders(one.disk, [COPY], { ...options, logger: silentLogger })
  await expect(opened).rejects.toThrow(/again with an empty directory/)
})

test('a partition that is damaged in the original is damaged in the backup, and is reported', async () => {
  const one = await openFolder()
  for (const key of ['a', 'b', 'c']) await append(one, [{ key, value: '1' }])
  await one.directory.checkpoint()
  const file = `${ROOT}/events-0/${segmentName(0, '.log')}`
  one.disk.flip(file, (await readWhole(one.disk, file)).length / 3 + 30)
  const { partitions } = await backUpOf(one)
  expect(partitions).toMatchObject([{ name: 'events-0', damage: expect.stringMatching(/is corrupt at/) }])
})

describe('the backup of a compacted log', () => {
  const fileOf = (base: number, suffix: '.log' | '.guard' = '.log') =>
    `${ROOT}/events-0/${segmentName(base, suffix)}`

  /** Returns a stopped log with a compacted segment up to offset 3, and three more with one record each. */
  async function closedFolder(): Promise<OneLog> {
    const one = await openFolder()
    one.log.configure({ ...one.log.settings, isCompacted: true, minCleanableDirtyRatio: 0 })
    for (const key of ['a', 'a', 'b']) await append(one, [{ key, value: '1' }])
    await rollWith(one, { key: 'c', value: '1' })
    await cleanerOf(one).run()
    for (const key of ['d', 'e']) await rollWith(one, { key, value: '1' })
    await one.close()
    return one
  }

  test('has the successor of a record that compaction removes meanwhile', async () => {
    const one = await openFolder()
    one.log.configure({
      ...one.log.settings,
      isCompacted: true,
      minCleanableDirtyRatio: 0,
      segmentBytes: 100,
    })
    await append(one, [{ key: 'a', value: 'old' }])
    await one.directory.checkpoint()
    const open = one.disk.open.bind(one.disk)
    one.disk.open = async (path, options) => {
      if (path === fileOf(0).replace(ROOT, COPY) && one.log.endOffset === 1) {
        for (const key of 'ab') await rollWith(one, { key, value: 'new' })
        await cleanerOf(one).run()
      }
      return open(path, options)
    }
    await backUpOf(one)
    expect(await recordsOfCopy(one.disk)).toContain('1 a=new')
  })

  test('names the offsets of a segment that is missing, and so does the repair of a copy', async () => {
    const one = await closedFolder()
    await one.disk.remove(fileOf(3))
    const reported = [{ name: 'events-0', missing: [{ from: 3, to: 4 }] }]
    expect((await backUpOf(one)).damaged).toMatchObject(reported)
    expect((await repairCopy({ ...one, root: ROOT, isSurelyCopy: true }))!.partitions).toMatchObject(reported)
    expect(await Array.fromAsync(checkDirectory(one.disk, ROOT))).toEqual([])
  })

  test('has damage that only the guard shows, and reports it', async () => {
    const one = await closedFolder()
    one.disk.flip(fileOf(0), 15) // the leader epoch
    expect((await backUpOf(one)).damaged).toMatchObject([{ damage: expect.stringContaining('guard') }])
  })

  test('keeps the end offsets of the guards, and so does the repair of a copy', async () => {
    const one = await closedFolder()
    const guard = await readWhole(one.disk, fileOf(0, '.guard'))
    expect((await backUpOf(one)).damaged).toEqual([])
    expect(await readWhole(one.disk, fileOf(0, '.guard').replace(ROOT, COPY))).toEqual(guard)
    await repairCopy({ ...one, root: ROOT, isSurelyCopy: true })
    expect(await readWhole(one.disk, fileOf(0, '.guard'))).toEqual(guard)
  })
})

test('damage is reported although the original is replaced before the backup ends', async () => {
  const one = await openFolder()
  for (const key of ['a', 'b', 'c']) await append(one, [{ key, value: '1' }])
  await one.close()
  one.disk.flip(`${ROOT}/events-0/${segmentName(0, '.log')}`, 100)
  const { damaged } = await backUpOf(one, { onCheck: () => one.disk.lose(`${ROOT}/events-0`) })
  expect(damaged).toMatchObject([{ name: 'events-0' }])
})

test('a backup has the state of the key-value store that has replaced the beginning of its log', async () => {
  const one = await openFolder('__kv')
  const { disk, log, directory } = one
  await append(one, [{ key: 'a', value: '1' }])
  await rollWith(one, { key: 'b', value: '2' })
  const { open } = disk
  disk.open = async (path, options) => {
    if (!path.endsWith('.log') || options.mode !== 'read') return open.call(disk, path, options)
    disk.open = open
    await rollWith(one, { key: 'state', value: 'a=1 b=2' })
    await log.moveStart(2)
    log.markDirty()
    await directory.checkpoint()
    await markSegmentsDeleted(log, directory.environment, segmentsBelowStart(log))
    return disk.open(path, options)
  }
  await backUpOf(one)
  expect(await recordsOfCopy(disk, '__kv')).toEqual(['2 state=a=1 b=2'])
})
