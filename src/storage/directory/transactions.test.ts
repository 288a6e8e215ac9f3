/**
 * Tests of what a log knows of its transactions, whatever has happened to its files.
 *
 * @module-tag system
 */
import { expect, test } from 'vitest'
import { SeededRandom } from '../../../test/support/fakes/seeded-random.ts'
import { listKafkaFiles, readKafkaFile } from '../../../test/support/fixtures/kafka-log.ts'
import {
  append,
  cleanerOf,
  FOLDER,
  linesOf,
  listeningLogger,
  type OneLog,
  openOneLog,
  ROOT,
  readAll,
  rollWith,
} from '../../../test/support/fixtures/one-log.ts'
import { readWhole, replaceFile } from '../../base/disk.ts'
import { silentLogger } from '../../base/logger.ts'
import { MemoryDisk } from '../../base/memory/memory-disk.ts'
import { RetentionClock } from '../../base/retention-clock.ts'
import { buildEndTransactionMarker } from '../../protocol/record-control.ts'
import { findAborted } from '../log/aborted-index.ts'
import { SegmentRewriter } from '../log/compaction/segment-rewriter.ts'
import { markSegmentsDeleted, segmentsBelowStart } from '../log/log-start.ts'
import { AbortedTransactions } from '../log/producers/aborted-transactions.ts'
import { segmentName } from '../log/segment-names.ts'
import { LogCleaner } from './log-cleaner.ts'

const INDEX = `${FOLDER}/${segmentName(0, '.txnindex')}`

/** Appends records of a transaction, one in each batch. */
async function write(one: OneLog, producerId: number, ...keys: string[]): Promise<void> {
  const producer = { producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true }
  for (const key of keys) await append(one, [{ key, value: `${one.log.endOffset}` }], producer)
}

async function end({ log, clock }: OneLog, producerId: number, type: 'ABORT' | 'COMMIT'): Promise<void> {
  const end = { producerId, producerEpoch: 0, isCommit: type === 'COMMIT', coordinatorEpoch: 0 }
  const marker = buildEndTransactionMarker(end, clock.wall())
  await log.append(marker, log.term).flight.committed
}

/** Returns each aborted transaction as `producer: first offset to marker`. */
async function abortedIn({ log }: OneLog, from = 0, to = log.endOffset): Promise<string[]> {
  const found = await findAborted(log, from, to)
  return found.map(
    ({ producerId, firstOffset, lastOffset }) => `${producerId}: ${firstOffset} to ${lastOffset}`,
  )
}

/**
 * Writes three segments. Producer 1 aborts two transactions: one within the first segment, and one that
 * begins there and ends in the last segment. Producer 2 commits.
 */
async function writeSome(): Promise<OneLog> {
  const one = await openOneLog()
  await write(one, 1, 'a', 'b')
  await end(one, 1, 'ABORT')
  await write(one, 1, 'c')
  await write(one, 2, 'd')
  one.log.roll()
  await write(one, 2, 'e')
  await end(one, 2, 'COMMIT')
  one.log.roll()
  await write(one, 2, 'f')
  await end(one, 1, 'ABORT')
  await end(one, 2, 'COMMIT')
  return one
}

const ALL = ['1: 0 to 2', '1: 3 to 8']

test('finds the transactions that overlap a range, also if their markers are in later segments', async () => {
  const one = await writeSome()
  expect(await abortedIn(one)).toEqual(ALL)
  expect(await abortedIn(one, 0, 3)).toEqual(ALL.slice(0, 1))
  expect(await abortedIn(one, 2, 4)).toEqual(ALL)
  expect(await abortedIn(one, 5, 6)).toEqual(ALL.slice(1))
  expect(await abortedIn(one, 9, 10)).toEqual([])
  expect(await abortedIn(one, 3, 3)).toEqual([])
})

test('a log without aborted transactions has no index and no file', async () => {
  const one = await openOneLog()
  await write(one, 1, 'a')
  await end(one, 1, 'COMMIT')
  await one.close()
  expect((await one.disk.list(FOLDER)).filter(name => name.includes('txnindex'))).toEqual([])
  const again = await openOneLog({}, { disk: one.disk.crash() })
  expect(again.log.aborted.isEmpty).toBe(true)
  expect(findAborted(again.log, 0, 2)).toEqual([])
})

test.each(['power cut', 'clean stop', 'power cut after a checkpoint'])('knows them after a %s', async how => {
  const one = await writeSome()
  if (how === 'clean stop') await one.close()
  if (how === 'power cut after a checkpoint') await one.directory.checkpoint()
  const again = await openOneLog({}, { disk: one.disk.crash() })
  expect(await abortedIn(again)).toEqual(ALL)
  await write(again, 3, 'g')
  await end(again, 3, 'ABORT')
  await again.close()
  const last = await openOneLog({}, { disk: again.disk.crash() })
  expect(await abortedIn(last)).toEqual([...ALL, '3: 10 to 11'])
})

test('a transaction that is open at the checkpoint can be aborted after a crash', async () => {
  const one = await openOneLog()
  await write(one, 1, 'a')
  await one.directory.checkpoint()
  const again = await openOneLog({}, { disk: one.disk.crash() })
  await end(again, 1, 'ABORT')
  expect(await abortedIn(again)).toEqual(['1: 0 to 1'])
})

test.each<[string, (bytes: Buffer) => Buffer | undefined]>([
  ['missing', () => undefined],
  ['empty', () => Buffer.alloc(0)],
  ['cut off', bytes => bytes.subarray(0, 20)],
  ['of another producer', bytes => Buffer.from(bytes.map((byte, i) => (i === 9 ? 7 : byte)))],
  ['of a newer version', bytes => Buffer.from(bytes.map((byte, i) => (i === 1 ? 1 : byte)))],
])('an index that is %s is rebuilt', async (_what, spoil) => {
  const one = await writeSome()
  await one.close()
  for (const base of [0, 7]) {
    const disk = one.disk.crash()
    const path = `${FOLDER}/${segmentName(base, '.txnindex')}`
    const before = await readWhole(disk, path)
    const bytes = spoil(before)
    if (bytes) await replaceFile(disk, path, bytes)
    else await disk.remove(path)
    const { logger, lines } = listeningLogger()
    const again = await openOneLog({}, { disk, logger })
    expect(again.log.damage).toBeUndefined()
    expect(await abortedIn(again)).toEqual(ALL)
    expect(lines).toEqual([`index-rebuilt: rebuilding ${path} from the batches`])
    await again.directory.checkpoint()
    expect(await readWhole(disk, path)).toEqual(before)
  }
})

test('entries of markers that a power cut has taken from the log are removed from the file', async () => {
  const one = await writeSome()
  await one.close()
  const disk = one.disk.crash()
  const path = `${FOLDER}/${segmentName(7, '.txnindex')}`
  const before = await readWhole(disk, path)
  const lost = new AbortedTransactions()
  lost.append({ producerId: 2, firstOffset: 10, lastOffset: 11, lastStableOffset: 12 })
  await replaceFile(disk, path, Buffer.concat([before, lost.format()]))
  const again = await openOneLog({}, { disk })
  expect(await abortedIn(again, 0, 20)).toEqual(ALL)
  expect(await readWhole(disk, path)).toEqual(before)
})

test('retention removes the index with its segment', async () => {
  const one = await writeSome()
  await one.log.moveStart(6)
  await one.directory.checkpoint()
  const gone = segmentsBelowStart(one.log)
  for (const path of await markSegmentsDeleted(one.log, one.directory.environment, gone))
    await one.disk.remove(path)
  expect(await one.disk.exists(INDEX)).toBe(false)
  expect(await abortedIn(one, 6)).toEqual(ALL.slice(1))
  await one.close()
  expect(await abortedIn(await openOneLog({}, { disk: one.disk.crash() }), 6)).toEqual(ALL.slice(1))
})

test('a log that begins again forgets them', async () => {
  const one = await writeSome()
  await one.log.restartAt({ offset: 0, epochBefore: -1, producers: [] })
  expect(await abortedIn(one, 0, 5)).toEqual([])
  expect(await one.disk.exists(INDEX)).toBe(false)
})

/** Returns a disk with a partition that Apache Kafka wrote. Producer 2 has an open transaction there. */
async function folderOfKafka(): Promise<MemoryDisk> {
  const disk = new MemoryDisk({ folders: [ROOT, FOLDER] })
  for (const name of listKafkaFiles('txn-0'))
    if (name !== 'partition.metadata')
      await replaceFile(disk, `${FOLDER}/${name}`, readKafkaFile('txn-0', name))
  return disk
}

test('finds the aborted transactions in a folder of Apache Kafka, and writes the same index', async () => {
  const disk = await folderOfKafka()
  await replaceFile(disk, INDEX, Buffer.from('anything'))
  const one = await openOneLog({}, { disk })
  expect(await abortedIn(one, 0, 22)).toEqual(['0: 0 to 7', '0: 10 to 17', '1: 9 to 21'])
  await one.close()
  expect(await readWhole(disk, INDEX)).toEqual(readKafkaFile('txn-0', segmentName(0, '.txnindex')))
})

const COMPACTED = { isCompacted: true, isDeleted: false, minCleanableDirtyRatio: 0, deleteRetentionMs: 10 }

async function compact(one: OneLog): Promise<void> {
  one.log.roll()
  await append(one, [{ key: 'last', value: '' }])
  const { directory, clock } = one
  const options = { directories: [directory], clock, time: new RetentionClock(clock), logger: silentLogger }
  await new LogCleaner({ ...options, backoffMs: 1, keyBytesMax: 1 << 20 }).run()
  await clock.advance(1_000)
}

test('compaction removes aborted records first, then the marker, and never a committed record', async () => {
  const one = await openOneLog(COMPACTED)
  await write(one, 1, 'a')
  await end(one, 1, 'COMMIT')
  await write(one, 1, 'a', 'b')
  await end(one, 1, 'ABORT')
  await write(one, 1, 'c')
  await end(one, 1, 'COMMIT')
  const offsets = async () =>
    (await readAll(one.log)).map(({ offset }) => offset).filter(offset => offset < 7)
  await compact(one)
  expect(await offsets()).toEqual([0, 1, 4, 5, 6])
  expect(await abortedIn(one)).toEqual(['1: 2 to 4'])
  await compact(one)
  expect(await abortedIn(one)).toEqual([])
  await compact(one)
  expect(await offsets()).toEqual([0, 1, 5, 6])
  await one.close()
  expect(await one.disk.exists(INDEX)).toBe(false)
})

test('a folder of Apache Kafka is compacted when its open transaction has ended', async () => {
  const one = await openOneLog(COMPACTED, { disk: await folderOfKafka() })
  const offsets = async () => (await readAll(one.log)).map(({ offset }) => offset)
  await compact(one)
  expect((await offsets()).filter(offset => offset < 24)).toHaveLength(24)
  await end(one, 2, 'ABORT')
  for (let i = 0; i < 3; i++) await compact(one)
  // These records have no keys, so none is left. The last marker of each producer keeps its epoch.
  expect((await offsets()).slice(0, 3)).toEqual([20, 21, 25])
  // An empty batch is kept for the last sequence of producer 2, and with it the transaction.
  expect(await abortedIn(one)).toEqual(['2: 22 to 25'])
  expect(one.log.producers.lastStableOffset(one.log.endOffset)).toBe(one.log.endOffset)
})

test('a producer whose marker was compacted away has no open transaction, even if its state is lost', async () => {
  const one = await openOneLog({ ...COMPACTED, segmentBytes: 1 })
  await write(one, 1, 'a')
  await end(one, 1, 'ABORT')
  await write(one, 1, 'b')
  await end(one, 1, 'COMMIT')
  for (let i = 0; i < 4; i++) await compact(one)
  expect((await readAll(one.log)).map(({ offset }) => offset)).not.toContain(1)
  await one.close()
  const disk = one.disk.crash()
  const snapshots = (await disk.list(FOLDER)).filter(name => name.endsWith('.snapshot'))
  for (const name of snapshots.filter(one => one > segmentName(1, '.snapshot')))
    await disk.remove(`${FOLDER}/${name}`)
  const { log } = await openOneLog(COMPACTED, { disk })
  expect(log.producers.lastStableOffset(log.endOffset)).toBe(log.endOffset)
})

test('records stay aborted if the segment with their marker is missing', async () => {
  const one = await writeSome()
  one.log.roll()
  await write(one, 2, 'g')
  await one.close()
  one.disk.lose(`${FOLDER}/${segmentName(7, '.log')}`)
  const reopen = () => openOneLog({}, { disk: one.disk.afterCrash() })
  expect(await abortedIn(await reopen(), 0, 5)).toEqual(ALL)
  one.disk.lose(`${FOLDER}/${segmentName(7, '.txnindex')}`)
  await expect(abortedIn(await reopen(), 0, 5)).rejects.toThrow('its segment is missing')
})

test('a transaction stays aborted if compaction passes over its batches, because they are damaged', async () => {
  const one = await writeSome()
  one.log.configure({ ...one.log.settings, ...COMPACTED })
  await rollWith(one)
  one.log.damagedSegments.add(one.log.segments[0]!)
  await cleanerOf(one).run()
  expect(one.log.segments).toHaveLength(3)
  expect(await abortedIn(one)).toEqual(ALL)
})

test('a split on a full disk keeps all records and aborts, at whichever step the power is cut', async () => {
  const one = await openOneLog()
  for (const key of 'abc') {
    await write(one, 1, key)
    await append(one, [{ key, value: key.repeat(30_000) }])
    await end(one, 1, 'ABORT')
  }
  await rollWith(one)
  await one.directory.checkpoint()
  const contentOf = async (from: OneLog) => [linesOf(await readAll(from.log)), await abortedIn(from)]
  const before = await contentOf(one)
  const { totalBytes, availableBytes } = await one.disk.space(ROOT)
  one.disk.quotaBytes = totalBytes - availableBytes + 70_000
  const crashes: MemoryDisk[] = []
  one.disk.beforeChange = ({ number }) =>
    void crashes.push(one.disk.afterCrash({ random: new SeededRandom(number) }))
  const options = { pause: () => undefined, isStopped: () => false }
  const pieces = await new SegmentRewriter(one.log, one.directory.environment, options).split(
    one.log.segments[0]!,
  )
  one.disk.beforeChange = undefined
  expect(pieces.map(({ baseOffset }) => baseOffset)).toEqual([0, 4, 7])
  expect(await contentOf(one)).toEqual(before)
  for (const disk of crashes) {
    const again = await openOneLog({}, { disk })
    expect(await contentOf(again)).toEqual(before)
    expect(again.log.sizeBytes).toBe(one.log.sizeBytes)
  }
})
