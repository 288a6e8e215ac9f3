import { dirname } from 'node:path'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { listKafkaFiles, readKafkaFile, readOldMessages } from '../../../test/support/fixtures/kafka-log.ts'
import { CorruptionError } from '../../base/disk.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { encodeMetadataChange } from '../../cluster/metadata/metadata-records.ts'
import {
  encodeRecordKey,
  encodeRecordValue,
  groupRecords,
  shareStateRecords,
} from '../../protocol/internal/coordinator-records.ts'
import { buildBatch } from '../../protocol/record.ts'
import { sealFile } from '../../storage/sealed-file.ts'
import { openWal } from '../../storage/wal/wal.ts'
import { snapshotName } from '../../tiering/format/cluster-snapshot.ts'
import { describeFile } from './file-dump.ts'

const LOG = '00000000000000000000.log'

async function dump(name: string, bytes: Buffer, records = false): Promise<string[]> {
  const disk = new MemoryDisk({ folders: [dirname(`/data/${name}`)] })
  const file = await disk.open(`/data/${name}`, { mode: 'create' })
  await file.write(0, [bytes])
  await file.close()
  const lines: string[] = []
  for await (const line of describeFile(disk, `/data/${name}`, { records })) lines.push(line.text)
  return lines
}

test('prints every file of a partition that Kafka wrote', async () => {
  const names = listKafkaFiles('golden-0')
  expect(names.length).toBeGreaterThan(5)
  for (const name of names)
    expect((await dump(name, readKafkaFile('golden-0', name))).length).toBeGreaterThan(0)
})

test('prints the snapshot of a cluster from an object store', async () => {
  const name = snapshotName('shop', 'A'.repeat(22), 0, '7-0a1b')
  const line = '["topics",[{"name":"orders"}]]'
  expect(await dump(name, sealFile('LHCS', 1, Buffer.from(`${line}\n`)))).toEqual([line])
})

test('prints batches, and records in every compression', async () => {
  const log = readKafkaFile('golden-0', LOG)
  const batches = await dump(LOG, log)
  expect(batches).toHaveLength(15)
  expect(batches[1]).toMatch(
    /^offset 40–79 position 1683 bytes 1683 records 40 leader epoch 0 CreateTime .* none producer 1/,
  )
  const lines = await dump(LOG, log, true)
  expect(lines).toHaveLength(15 + 600)
  expect(lines.at(-1)).toMatch(/^ {2}offset 599 .* key ".+" value "zstd .+" headers \{"from": "kcat"\}$/)
})

test('prints the records of groups as JSON, and those that it cannot decode as bytes', async () => {
  const { consumerGroupMetadata: type, streamsGroupTopology } = groupRecords
  const key = encodeRecordKey(type, { groupId: 'billing' })
  const records = [
    { key, value: encodeRecordValue(type, { epoch: 3 }) },
    { key: encodeRecordKey(streamsGroupTopology, { groupId: 'counts' }), value: null },
    { key, value: Buffer.from('0009', 'hex') },
    { key: Buffer.from('0099', 'hex'), value: null },
  ]
  const log = buildBatch(records.map(record => ({ ...record, timestamp: 0 })))
  const texts = async (folder: string) =>
    (await dump(`${folder}/${LOG}`, log, true)).slice(1).map(line => line.replace(/^.*Z /, ''))
  expect(await texts('__consumer_offsets-7')).toEqual([
    'consumerGroupMetadata key {"groupId":"billing"} value {"epoch":3}',
    'streamsGroupTopology key {"groupId":"counts"} value null',
    `key 0x${key.toString('hex')} value 0x0009`,
    'key 0x0099 value null',
  ])
  expect((await texts('orders-7'))[0]).toMatch(/^key 0x0003/)
})

test('decodes the records of share groups and of their state', async () => {
  const textOf = async (folder: string, key: Buffer) => {
    const log = buildBatch([{ key, value: null, timestamp: 0 }])
    return (await dump(`${folder}/${LOG}`, log, true))[1]
  }
  const [groupId, topicId] = ['mailer', 'A'.repeat(22)]
  const group = encodeRecordKey(groupRecords.shareGroupMetadata, { groupId })
  const state = encodeRecordKey(shareStateRecords.shareSnapshot, { groupId, topicId, partition: 3 })
  expect(await textOf('__consumer_offsets-7', group)).toContain('shareGroupMetadata key {"groupId":"mailer"}')
  expect(await textOf('__share_group_state-7', state)).toMatch(/shareSnapshot key .*"mailer".*"partition":3/)
})

test('prints the certificates in the metadata, but not their sealed keys', async () => {
  const key = { passphraseId: '0a1b', salt: 'c2FsdA==', ciphertext: 'c2VhbGVk' }
  const record = encodeMetadataChange({
    type: 'certificate',
    name: 'acme',
    value: { order: { key, names: ['a.b'] } },
  })
  const newer = { ...record, value: Buffer.concat([Buffer.from('0009', 'hex'), record.value!.subarray(2)]) }
  const log = buildBatch([record, newer].map(one => ({ ...one, timestamp: 0 })))
  const lines = await dump(`__cluster_metadata-0/${LOG}`, log, true)
  expect(lines.slice(1).map(line => line.replace(/^.*Z /, ''))).toEqual([
    '{"type":"certificate","name":"acme","value":{"order":{"key":{"passphraseId":"0a1b"},"names":["a.b"]}}}',
    'a certificate that this version cannot decode',
  ])
})

test('prints a log larger than its window, and a batch larger than that', async () => {
  const log = readKafkaFile('golden-0', LOG)
  const large = Buffer.concat(Array.from({ length: 200 }, () => log))
  expect(await dump(LOG, large)).toHaveLength(15 * 200)
})

test('prints the batches before the damage, then reports its position', async () => {
  const log = Buffer.from(readKafkaFile('golden-0', LOG))
  log[5000]! ^= 1
  const error = await dump(LOG, log).catch(reason => reason)
  expect(error).toBeInstanceOf(CorruptionError)
  expect(error).toMatchObject({ position: 3366, message: expect.stringContaining('CRC') })
})

test('reports the position of a torn tail', async () => {
  const log = readKafkaFile('golden-0', LOG)
  for (const length of [1684, 1700, 3365]) {
    const error = await dump(LOG, log.subarray(0, length)).catch(reason => reason)
    expect(error).toMatchObject({
      position: 1683,
      message: expect.stringContaining(`${length - 1683} bytes remain unread`),
    })
  }
})

test('ignores the suffix of a file that is being created or deleted', async () => {
  expect(await dump(`${LOG}.deleted`, readKafkaFile('golden-0', LOG))).toHaveLength(15)
})

test('refuses a file whose name belongs to no format', async () => {
  await expect(dump('notes.txt', Buffer.from('x'))).rejects.toThrow(
    '/data/notes.txt: not a recognized file name in a data directory',
  )
})

test('prints a write-ahead log with its index and checkpoint', async () => {
  const disk = new MemoryDisk({ folders: ['/data'] })
  const options = { disk, clock: new ManualClock(), folder: '/data', segmentBytes: 300 }
  const { wal } = await openWal(options)
  await Promise.all([wal.append([Buffer.from('a')], { durable: true }), wal.append([Buffer.from('bc')])])
  await wal.append([Buffer.alloc(300)])
  await wal.checkpoint(1, Buffer.from('state'))
  await wal.close()
  const dumped: Record<string, string[]> = {}
  for (const name of await disk.list('/data')) {
    dumped[name] = await Array.fromAsync(
      describeFile(disk, `/data/${name}`, { records: false }),
      ({ text }) => text,
    )
  }
  expect(dumped).toEqual({
    '00000000000000000000.wal': [
      'frame at 0: sequence 0 entries 2 durable -1',
      '  entry 0: 1 bytes',
      '  entry 1: 2 bytes',
    ],
    '00000000000000000000.windex': ['sequence 0 at 0'],
    '00000000000000000001.checkpoint': ['state of 5 bytes'],
    '00000000000000000002.wal': [
      'frame at 0: sequence 2 entries 1 durable 1',
      '  entry 2: 300 bytes',
      'frame at 512: sequence 3 entries 0 durable 2',
    ],
  })
})

test('does not report an old message format as damage', async () => {
  const error = await dump(LOG, readOldMessages('v2-then-v1')).catch(reason => reason)
  expect(error).toMatchObject({ position: 109, message: expect.stringMatching(/messages in format v1/) })
  expect(error.message).not.toMatch(/damage|corrupt/)
})
