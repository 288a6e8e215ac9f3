/**
 * Tests the part of `loggerhead check` for buckets, on the folder of a real broker.
 *
 * @module-tag system
 */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { S3 } from '@aws-sdk/client-s3'
import { expect, onTestFinished, test } from 'vitest'
import { NodeClock } from '../base/node/node-clock.ts'
import { NodeDisk } from '../base/node/node-disk.ts'
import { createBroker } from '../index.ts'
import { batchBytesOf } from '../protocol/record-batch.ts'
import { findBrokenObjects } from './bucket-check.ts'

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
  const find = () => Array.fromAsync(findBrokenObjects(new NodeDisk(), new NodeClock(), dataDir))
  expect(await find()).toEqual([])

  const folder = join(dataDir, '__bucket.uploads-0')
  const path = join(folder, readdirSync(folder).find(name => name.endsWith('.log'))!)
  const log = readFileSync(path)
  const batches = []
  for (let at = 0; at < log.length; at += batchBytesOf(log, at))
    batches.push(log.subarray(at, at + batchBytesOf(log, at)))
  writeFileSync(path, Buffer.concat(batches.filter(batch => !batch.includes('DOOMED'))))
  expect(await find()).toEqual([
    'bucket uploads: the object "parts" lacks 1 of 3 chunks',
    'bucket uploads: the object "plain" lacks 1 of 3 chunks',
    `bucket uploads: the object "old" (version ${VersionId}) lacks 1 of 3 chunks`,
  ])

  // No CRC covers the offset of a batch. The check of the log reports this damage.
  writeFileSync(path, log.fill(0x7f, 0, 1))
  expect(await find()).toEqual([])
})
