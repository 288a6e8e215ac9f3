/**
 * Tests the part of `loggerhead check` for buckets, volumes and file systems.
 *
 * @module-tag system
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { S3 } from '@aws-sdk/client-s3'
import { expect, onTestFinished, test } from 'vitest'
import { MemoryBlobLog } from '../../test/support/fakes/memory-blob-log.ts'
import { replaceFile } from '../base/disk.ts'
import { ipPrefixOf } from '../base/ip-address.ts'
import { MemoryDisk } from '../base/memory/memory-disk.ts'
import { NodeClock } from '../base/node/node-clock.ts'
import { NodeDisk } from '../base/node/node-disk.ts'
import { createBroker } from '../index.ts'
import { buildBatch } from '../protocol/record.ts'
import { batchBytesOf } from '../protocol/record-batch.ts'
import { LOCALHOST_RULES } from '../services/exports/rules.ts'
import { fileSystemMachine } from '../services/files/state/machine.ts'
import { FileType, ROOT_INODE } from '../services/files/state/model.ts'
import { fileKeyOf } from '../services/files/state/records.ts'
import { volumeMachine } from '../services/volumes/state/machine.ts'
import { blockKey } from '../services/volumes/state/versions.ts'
import { checkBlobLogs } from './blob-check.ts'

const Bucket = 'uploads'

test('check names the versions whose chunks the log lacks, and no deleted object', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'loggerhead-buckets-'))
  onTestFinished(() => rmSync(dataDir, { recursive: true }))
  const broker = await createBroker({ dataDir, dev: true, buckets: [Bucket] })
  const s3 = new S3(broker.s3)
  const Body = Buffer.alloc(600_000)
  Body.write('DOOMED')
  for (const Key of ['plain', 'deleted', 'replaced']) await s3.putObject({ Bucket, Key, Body })
  await s3.deleteObject({ Bucket, Key: 'deleted' })
  await s3.putObject({ Bucket, Key: 'replaced', Body: Buffer.alloc(300_000) })
  const upload = { Bucket, Key: 'parts', UploadId: '' }
  upload.UploadId = (await s3.createMultipartUpload(upload)).UploadId!
  const { ETag } = await s3.uploadPart({ ...upload, PartNumber: 1, Body })
  await s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] } })
  await s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } })
  const { VersionId } = await s3.putObject({ Bucket, Key: 'old', Body })
  await s3.putObject({ Bucket, Key: 'old', Body: '' })
  await broker.close()
  const find = () => Array.fromAsync(checkBlobLogs(new NodeDisk(), new NodeClock(), dataDir), one => one.text)
  expect(await find()).toEqual([])

  const folder = join(dataDir, '__bucket.uploads-0')
  const path = join(folder, readdirSync(folder).find(name => name.endsWith('.log'))!)
  const log = readFileSync(path)
  const batches = []
  for (let at = 0; at < log.length; at += batchBytesOf(log, at))
    batches.push(log.subarray(at, at + batchBytesOf(log, at)))
  writeFileSync(path, Buffer.concat(batches.filter(batch => !batch.includes('DOOMED'))))
  expect(await find()).toEqual([
    'bucket uploads: the object "parts" is missing 1 of 3 chunks',
    'bucket uploads: the object "plain" is missing 1 of 3 chunks',
    `bucket uploads: the object "old" (version ${VersionId}) is missing 1 of 3 chunks`,
  ])

  // No CRC covers the offset of a batch. The check of the log reports this damage.
  writeFileSync(path, log.fill(0x7f, 0, 1))
  expect(await find()).toEqual([])
})

/** Writes the records of a state machine as the only log of a data folder, and checks that. */
async function check(topic: string, records: Iterable<readonly [string, Buffer]>): Promise<string[]> {
  const disk = new MemoryDisk()
  await disk.makeDirectory(`/data/${topic}-0`)
  const inputs = Array.from(records, ([key, value]) => ({
    key: Buffer.from(key, 'latin1'),
    value,
    timestamp: 0,
  }))
  await replaceFile(disk, `/data/${topic}-0/00000000000000000000.log`, buildBatch(inputs))
  return Array.fromAsync(checkBlobLogs(disk, new NodeClock(), '/data'), one => one.text)
}

test('check finds the loss of any record of a file system', async () => {
  const log = new MemoryBlobLog(fileSystemMachine)
  await log.write('initialize', { rules: LOCALHOST_RULES })
  const caller = { uid: 1, gid: 1, groups: [], address: ipPrefixOf('::1')! }
  const folder = { caller, call: 'a', directory: ROOT_INODE, name: 'folder', type: FileType.DIRECTORY }
  const directory = (await log.write('create', folder)).inode!
  const file = { caller, call: 'b', directory, name: 'tea', type: FileType.FILE }
  const inode = (await log.write('create', file)).inode!
  await log.write('link', { caller, call: 'c', inode, directory: ROOT_INODE, name: 'second' })
  await log.write('write', { caller, call: 'd', inode, offset: 70_000, data: Buffer.alloc(40_000, 1) })
  const records = [...log.values].filter(([key]) => !key.startsWith('r'))
  expect(await check('__files.up', records)).toEqual([])
  const without = (lost: string) =>
    check(
      '__files.up',
      records.filter(([key]) => key !== lost),
    )
  for (const [key] of records) expect(await without(key), key).not.toEqual([])
  expect(await without(fileKeyOf('i', inode).toString('latin1'))).toEqual([
    'file system up: the entry "second" of directory 1 has no inode',
    `file system up: the entry "tea" of directory ${directory} has no inode`,
    'file system up: it counts 65536 bytes, but has 0',
    'file system up: it counts 3 inodes, but has 2',
    `file system up: the data of blob ${inode} belongs to no file`,
  ])
})

test('check finds the blocks and snapshots of a volume that its header contradicts', async () => {
  const log = new MemoryBlobLog(volumeMachine)
  await log.write('initialize', { size: 8_192, rules: [] })
  const first = log.values.get('h')!
  await log.write('snapshot', { name: 'monday' })
  const block = (number: number, generation: number, bytes: number) =>
    [blockKey(number, generation).toString('latin1'), Buffer.alloc(bytes)] as const
  const records = [...log.values, block(1, 0, 4_096), block(1, 1, 0)]
  expect(await check('__volume.db', records)).toEqual([])
  expect(await check('__volume.db', [...records, ['h', first], block(2, 0, 100)])).toEqual([
    'volume db: the header lacks the snapshot monday',
    'volume db: block 1 is newer than the header',
    'volume db: block 2 has 100 bytes',
    'volume db: block 2 is beyond the end',
  ])
})
