import { expect, test } from 'vitest'
import { copyFolder } from '../../../test/support/fixtures/copied-folder.ts'
import {
  append,
  FOLDER,
  linesOf,
  listeningLogger,
  type OneLog,
  openOneLog,
  ROOT,
  readAll,
} from '../../../test/support/fixtures/one-log.ts'
import { readWhole, replaceFile } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { segmentName } from '../log/segment-names.ts'
import { checkDirectory } from './check.ts'
import { readCheckpoint, writeCheckpoint } from './checkpoint.ts'
import { isLiveCopy } from './copied-directory.ts'
import { writeIdentity } from './data-folder.ts'
import { repairPartition } from './repair.ts'
import { repairCopy, restoreIfCopied } from './restore-copy.ts'

const IDENTITY = { clusterId: 'c', nodeId: 1, directoryId: Buffer.alloc(16, 1).toString('base64url') }
const FIRST = `${FOLDER}/${segmentName(0, '.log')}`

/** Opens a log with three segments of two records each. */
async function openOriginal(): Promise<OneLog> {
  const one = await openOneLog()
  await writeIdentity(one.disk, ROOT, IDENTITY)
  for (const key of ['a', 'b', 'c']) {
    one.log.roll()
    await append(one, [{ key, value: '1' }])
    await append(one, [{ key, value: '2' }])
  }
  await one.directory.checkpoint()
  return one
}

async function copyOf({ disk }: OneLog): Promise<MemoryDisk> {
  const copy = new MemoryDisk()
  await copyFolder(disk, ROOT, copy, ROOT)
  return copy
}

async function cutFile(disk: MemoryDisk, path: string, lostBytes: number): Promise<void> {
  const file = await disk.open(path, { mode: 'write' })
  await file.truncate((await file.size()) - lostBytes)
  await file.close()
}

/** Restores the directory as a broker does at startup, and returns the messages that are logged. */
async function restore(one: OneLog, disk: MemoryDisk): Promise<string[]> {
  const { logger, lines } = listeningLogger()
  await restoreIfCopied({ disk, clock: one.clock, root: ROOT, identity: IDENTITY }, logger)
  return lines
}

async function findingsOf(disk: MemoryDisk): Promise<string[]> {
  const lines: string[] = []
  for await (const { kind, reason } of checkDirectory(disk, ROOT)) lines.push(`${kind}: ${reason}`)
  return lines
}

test('a copy is distinguished from the original, even after a crash of either', async () => {
  const one = await openOriginal()
  const copy = await copyOf(one)
  expect(await isLiveCopy(copy, ROOT, IDENTITY)).toBe(true)
  expect(await isLiveCopy(copy.crash({ keep: 'all' }), ROOT, IDENTITY)).toBe(true)
  expect(await isLiveCopy(one.disk, ROOT, IDENTITY)).toBe(false)
  expect(await isLiveCopy(one.disk.crash({ keep: 'all' }), ROOT, IDENTITY)).toBe(false)
})

test('an original is never mistaken for a copy on a file system that changes the birth times of files', async () => {
  const one = await openOriginal()
  let births = 0
  one.disk.birthTimeOf = async () => String(++births)
  await append(one, [{ key: 'd', value: '1' }])
  await one.directory.checkpoint()
  expect(await isLiveCopy(one.disk, ROOT, IDENTITY)).toBe(false)
})

test('a copy of a directory that was closed cleanly is served as it is', async () => {
  const one = await openOriginal()
  await one.close()
  const copy = await copyOf(one)
  expect(await restore(one, copy)).toEqual([])
  expect(linesOf(await readAll((await openOneLog({}, { disk: copy })).log))).toHaveLength(6)
})

test('a copy serves its whole part, reports missing records, and reuses no offset', async () => {
  const one = await openOriginal()
  const copy = await copyOf(one)
  await cutFile(copy, `${FOLDER}/${segmentName(2, '.log')}`, 10)
  await copy.removeDirectory(`${ROOT}/journal`)
  expect(await findingsOf(copy)).toEqual([
    expect.stringMatching(/^note: it was copied/),
    'missing: offsets 3 to 5',
  ])
  expect(await restore(one, copy)).toEqual([
    `copy-found: ${ROOT} was copied while its broker was running: reading all of it. Its files date from different moments, so transactions may be incomplete and compacted topics may be missing keys`,
    'copy-incomplete: events-0 is missing offsets 3 to 5',
    `copy-remains: records after the missing ones are kept in ${ROOT}/copy-remains, but not served`,
  ])
  expect(await findingsOf(copy)).toEqual([])
  const restored = await openOneLog({}, { disk: copy })
  await append(restored, [{ key: 'new', value: '1' }])
  expect(linesOf(await readAll(restored.log))).toEqual(['0 a=1', '1 a=2', '2 b=1', '6 new=1'])
  const kept = await copy.list(`${ROOT}/copy-remains/events-0`)
  expect(kept).toEqual([segmentName(4, '.log')])
})

test('the journal fills what a segment lacks', async () => {
  const one = await openOriginal()
  await append(one, [{ key: 'd', value: '1' }])
  const copy = await copyOf(one)
  expect(await restore(one, copy)).toHaveLength(1)
  expect(linesOf(await readAll((await openOneLog({}, { disk: copy })).log)).at(-1)).toBe('6 d=1')
})

test('a wrong byte is damage in a copy too, and is not cut', async () => {
  const one = await openOriginal()
  const copy = await copyOf(one)
  copy.flip(FIRST, 65)
  const bytes = await readWhole(copy, FIRST)
  expect(await findingsOf(copy)).toContainEqual(expect.stringMatching(/^damage: CRC/))
  await restore(one, copy)
  const { log } = await openOneLog({}, { disk: copy })
  expect(log.damage?.message).toMatch(/is corrupt at position 0/)
  expect(await readWhole(copy, FIRST)).toEqual(bytes)
})

test('missing records in an original are damage, and no start mistakes it for a copy', async () => {
  const one = await openOriginal()
  const disk = one.disk.kill()
  await cutFile(disk, `${FOLDER}/${segmentName(4, '.log')}`, 10)
  expect(await restore(one, disk)).toEqual([])
  expect((await openOneLog({}, { disk })).log.damage).toBeDefined()
  expect(await repairCopy({ disk, clock: one.clock, root: ROOT, isSurelyCopy: false })).toBeUndefined()
})

test('an operator can declare a directory a copy when the file system does not show it', async () => {
  const one = await openOriginal()
  const copy = await copyOf(one)
  await cutFile(copy, `${FOLDER}/${segmentName(4, '.log')}`, 10)
  await copy.removeDirectory(`${ROOT}/journal`)
  // Stores the creation time of the copied file, so that the copy looks like an original.
  await writeCheckpoint(copy, ROOT, (await readCheckpoint(copy, ROOT))!)
  expect(await isLiveCopy(copy, ROOT, IDENTITY)).toBe(false)
  const restored = await repairCopy({ disk: copy, clock: one.clock, root: ROOT, isSurelyCopy: true })
  expect(restored?.partitions).toMatchObject([
    { name: 'events-0', endOffset: 6, missing: [{ from: 5, to: 6 }] },
  ])
})

test('a partition of a copy is not cut before the whole copy is restored', async () => {
  const one = await openOriginal()
  const copy = await copyOf(one)
  const options = { disk: copy, clock: one.clock, root: ROOT, folder: 'events-0' }
  await expect(repairPartition({ ...options, cutAt: undefined })).rejects.toThrow(/Restore the copy first/)
})

test('a restoration that a crash has interrupted can be repeated, and loses nothing that was found before', {
  tags: 'system',
}, async () => {
  const one = await openOriginal()
  for (let changes = 1; ; changes += 3) {
    const copy = await copyOf(one)
    await cutFile(copy, `${FOLDER}/${segmentName(4, '.log')}`, 10)
    await copy.removeDirectory(`${ROOT}/journal`)
    let left = changes
    copy.beforeChange = () => {
      if (--left === 0) copy.powerOff()
    }
    const isDone = await restore(one, copy).then(
      () => left > 0,
      () => false,
    )
    copy.beforeChange = undefined
    if (isDone) return
    const disk = copy.crash({ keep: 'all' })
    await restore(one, disk)
    const { log } = await openOneLog({}, { disk })
    expect(log.damage, `after ${changes} changes`).toBeUndefined()
    expect(linesOf(await readAll(log)), `after ${changes} changes`).toHaveLength(5)
    expect(log.endOffset).toBe(6)
  }
})

test('the copy of a replica opens if garbage collection has removed the last batch of a segment', async () => {
  const one = await openOriginal()
  const copy = await copyOf(one)
  await copy.removeDirectory(`${ROOT}/journal`)
  await cutFile(copy, FIRST, (await readWhole(copy, FIRST)).length / 2)
  await replaceFile(copy, `${FOLDER}/${segmentName(0, '.guard')}`, Buffer.alloc(0))
  const checkpoint = (await readCheckpoint(copy, ROOT))!
  const members = ['1.0', '2.0', '3.0']
  const replicas = checkpoint.replicas.map(one => ({ ...one, voters: { ...one.voters, members } }))
  await writeCheckpoint(copy, ROOT, { ...checkpoint, replicas })
  await repairCopy({ disk: copy, clock: one.clock, root: ROOT, isSurelyCopy: true })
  const { log } = await openOneLog({}, { disk: copy })
  expect([log.damage, log.endOffset]).toEqual([undefined, 6])
})
