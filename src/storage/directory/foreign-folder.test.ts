/** Tests of partition folders that this broker did not write. */
import { expect, test } from 'vitest'
import { ManualClock } from '../../../test/support/fakes/manual-clock.ts'
import { listKafkaFiles, readKafkaFile } from '../../../test/support/fixtures/kafka-log.ts'
import { linesOf, ROOT, readAll } from '../../../test/support/fixtures/one-log.ts'
import { BufferPool } from '../../base/buffer-pool.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { buildBatch, readRecords } from '../../protocol/record.ts'
import { batchPositions } from '../../protocol/record-batch.ts'
import { DEFAULT_LOG_SETTINGS } from '../log/log-settings.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { formatPartitionMetadata, parsePartitionMetadata } from '../log/partition-metadata.ts'
import { ProducerLimit } from '../log/producers/producer-limit.ts'
import { segmentName } from '../log/segment-names.ts'
import { TailCache } from '../log/tail-cache.ts'
import { LogDirectory } from './log-directory.ts'

async function write(disk: MemoryDisk, path: string, bytes: Buffer): Promise<void> {
  const file = await disk.open(path, { mode: 'replace' })
  await file.write(0, [bytes])
  await file.sync()
  await file.close()
  await disk.syncDirectory(path.slice(0, path.lastIndexOf('/')))
}

async function open(
  disk: MemoryDisk,
  topic: string,
  topicId: Buffer,
): Promise<{ log: PartitionLog; directory: LogDirectory }> {
  const directory = await LogDirectory.open({
    disk,
    clock: new ManualClock(),
    logger: silentLogger,
    pool: new BufferPool(),
    cache: new TailCache(0),
    producers: { expirationMs: Number.MAX_SAFE_INTEGER, limit: new ProducerLimit(1_000) },
    root: ROOT,
    directoryId: Buffer.alloc(16, 1),
    journalBytes: 1 << 20,
    onOffline: () => {},
  })
  const log = await directory.openLog({ topicId, partition: 0, incarnation: 0 }, topic, DEFAULT_LOG_SETTINGS)
  await directory.start()
  if (!log.damage) await directory.beginTerm(log)
  return { log, directory }
}

test.each(['golden', 'txn'])('every record of Kafka’s %s-0 is read, and the log continues', async topic => {
  const folder = `${topic}-0`
  const disk = new MemoryDisk({ folders: [ROOT, `${ROOT}/${folder}`] })
  for (const name of listKafkaFiles(folder))
    await write(disk, `${ROOT}/${folder}/${name}`, readKafkaFile(folder, name))
  const bytes = readKafkaFile(folder, segmentName(0, '.log'))
  const expected = [...batchPositions(bytes)]
    .flatMap(at => readRecords(bytes, at))
    .map(({ offset, value }) => `${offset} ${value}`)
  const topicId = parsePartitionMetadata(readKafkaFile(folder, 'partition.metadata'), '')

  const first = await open(disk, topic, topicId)
  const linesFrom = async (log: PartitionLog) =>
    (await readAll(log)).map(({ offset, value }) => `${offset} ${value}`)
  expect(await linesFrom(first.log)).toEqual(expected)
  await first.log.append(buildBatch([{ value: 'ours' }]), first.log.term).flight.committed
  await first.directory.close()
  const again = await open(disk.crash(), topic, topicId)
  expect(again.log.damage).toBeUndefined()
  expect(again.log.term).toBeGreaterThan(first.log.term)
  expect(await linesFrom(again.log)).toEqual([...expected, `${expected.length} ours`])
})

test('a log that Kafka has compacted is read across its gaps, and gets guards', async () => {
  const topicId = Buffer.alloc(16, 4)
  const path = `${ROOT}/gaps-0`
  const disk = new MemoryDisk({ folders: [ROOT, path] })
  const batch = (offset: number) =>
    buildBatch([{ key: `k${offset}`, value: 'v', offset }], { leaderEpoch: 2 })
  await write(disk, `${path}/${segmentName(0, '.log')}`, Buffer.concat([batch(3), batch(4), batch(9)]))
  await write(disk, `${path}/${segmentName(20, '.log')}`, Buffer.concat([batch(20), batch(25)]))

  const expected = [3, 4, 9, 20, 25].map(offset => `${offset} k${offset}=v`)
  const first = await open(disk, 'gaps', topicId)
  expect(linesOf(await readAll(first.log))).toEqual(expected)
  expect(linesOf(await readAll(first.log, 10))).toEqual(expected.slice(3))
  await first.log.append(buildBatch([{ key: 'new', value: 'v' }]), first.log.term).flight.committed
  await first.directory.close()
  const later = disk.crash()
  const again = await open(later, 'gaps', topicId)
  expect(linesOf(await readAll(again.log))).toEqual([...expected, '26 new=v'])
  // Damages a base offset. Only the guard (a file with checksums) reveals this, because Kafka's checksum does
  // not cover base offsets.
  later.flip(`${path}/${segmentName(0, '.log')}`, 7)
  await expect(readAll(again.log)).rejects.toThrow(/guard/)
})

test('a folder of another topic is renamed and kept', async () => {
  const disk = new MemoryDisk({ folders: [ROOT] })
  const first = await open(disk, 'name', Buffer.alloc(16, 1))
  await first.log.append(buildBatch([{ value: 'old' }]), 0).flight.committed
  await first.directory.close()
  const copy = disk.crash()
  await copy.remove(`${ROOT}/loggerhead-checkpoint`)
  await copy.removeDirectory(`${ROOT}/journal`)
  const second = await open(copy, 'name', Buffer.alloc(16, 2))
  expect(second.log.endOffset).toBe(0)
  await second.log.append(buildBatch([{ value: 'new' }]), second.log.term).flight.committed
  expect(linesOf(await readAll(second.log))).toEqual(['0 null=new'])
  expect(await copy.list(ROOT)).toContain(`name-0.${'01'.repeat(16)}-stray`)
})

test('the failure of one directory does not affect the others', async () => {
  const disk = new MemoryDisk({ folders: [ROOT] })
  const good = await open(disk, 'good', Buffer.alloc(16, 1))
  const otherDisk = new MemoryDisk({ folders: [ROOT] })
  const bad = await open(otherDisk, 'bad', Buffer.alloc(16, 2))
  otherDisk.fail({ on: 'write', path: '/journal/', code: 'EIO' })
  await expect(bad.log.append(buildBatch([{ value: '1' }]), 0).flight.committed).rejects.toBeDefined()
  await good.log.append(buildBatch([{ value: '1' }]), 0).flight.committed
  expect([good.directory.isOffline, bad.directory.isOffline]).toEqual([false, true])
})

test('a log of Kafka that is adopted while the broker runs survives a crash before the next checkpoint', async () => {
  const path = `${ROOT}/gaps-0`
  const disk = new MemoryDisk({ folders: [ROOT, path] })
  const batch = (offset: number) => buildBatch([{ key: `k${offset}`, value: 'v', offset }])
  await write(disk, `${path}/${segmentName(0, '.log')}`, Buffer.concat([batch(3), batch(4), batch(9)]))
  const { directory } = await open(disk, 'other', Buffer.alloc(16, 1))
  const identity = { topicId: Buffer.alloc(16, 4), partition: 0, incarnation: 0 }
  const log = await directory.openLog(identity, 'gaps', DEFAULT_LOG_SETTINGS)
  await directory.beginTerm(log)
  await log.append(buildBatch([{ key: 'new', value: 'v' }]), log.term).flight.committed
  const expected = ['3 k3=v', '4 k4=v', '9 k9=v', '10 new=v']
  expect(linesOf(await readAll(log))).toEqual(expected)
  const again = await open(disk.crash(), 'gaps', identity.topicId)
  expect(linesOf(await readAll(again.log))).toEqual(expected)
})

test('a log of Kafka with decreasing epochs is kept whole, and its next term is above all of them', async () => {
  const topicId = Buffer.alloc(16, 4)
  const path = `${ROOT}/returned-0`
  const disk = new MemoryDisk({ folders: [ROOT, path] })
  const batch = (offset: number, leaderEpoch: number) =>
    buildBatch([{ key: `k${offset}`, value: 'v', offset }], { leaderEpoch })
  // Leader epochs can decrease in a log that was moved from Kafka to Loggerhead and back.
  const bytes = Buffer.concat([batch(0, 1), batch(1, 5), batch(2, 3)])
  await write(disk, `${path}/${segmentName(0, '.log')}`, bytes)

  const first = await open(disk, 'returned', topicId)
  const expected = ['0 k0=v', '1 k1=v', '2 k2=v']
  expect(linesOf(await readAll(first.log))).toEqual(expected)
  expect(first.log.term).toBe(6)
  await first.log.append(buildBatch([{ key: 'new', value: 'v' }]), first.log.term).flight.committed
  await first.directory.close()
  const again = await open(disk.crash(), 'returned', topicId)
  expect(again.log.damage).toBeUndefined()
  expect(linesOf(await readAll(again.log))).toEqual([...expected, '3 new=v'])
})

test('a log of Kafka begins where its checkpoint says, and is synced although the directory was closed cleanly', async () => {
  const topicId = Buffer.alloc(16, 5)
  const disk = new MemoryDisk({ folders: [ROOT] })
  await (await open(disk, 'ours', Buffer.alloc(16, 1))).directory.close()
  await disk.makeDirectory(`${ROOT}/deleted-0`)
  const batch = (offset: number) => buildBatch([{ value: `v${offset}`, offset }], { leaderEpoch: 0 })
  const file = await disk.open(`${ROOT}/deleted-0/${segmentName(0, '.log')}`, { mode: 'create' })
  await file.write(0, [batch(0), batch(1), batch(2)]) // Kafka has not synced this file
  await file.close()
  await write(disk, `${ROOT}/deleted-0/partition.metadata`, formatPartitionMetadata(topicId))
  await write(disk, `${ROOT}/log-start-offset-checkpoint`, Buffer.from('0\n1\ndeleted 0 1\n'))

  await open(disk, 'deleted', topicId)
  const { log } = await open(disk.crash(), 'deleted', topicId)
  expect(log.damage).toBeUndefined()
  expect([log.startOffset, log.endOffset]).toEqual([1, 3])
})
