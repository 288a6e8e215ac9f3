/** Opens a log directory that contains a single log. The test controls the disk and the clock. */
import { BufferPool } from '../../src/base/buffer-pool.ts'
import { replaceFile } from '../../src/base/disk.ts'
import { type LogFields, type Logger, silentLogger } from '../../src/base/logger.ts'
import { MemoryDisk } from '../../src/base/memory/memory-disk.ts'
import { RetentionClock } from '../../src/base/retention-clock.ts'
import { type BatchOptions, type BatchRecord, buildBatch, readRecords } from '../../src/protocol/record.ts'
import { batchPositions } from '../../src/protocol/record-batch.ts'
import { Cleaner, type CleanerOptions } from '../../src/storage/directory/cleaner.ts'
import { LogDirectory } from '../../src/storage/directory/log-directory.ts'
import { DEFAULT_LOG_SETTINGS, type LogSettings } from '../../src/storage/log/log-settings.ts'
import type { PartitionLog } from '../../src/storage/log/partition-log.ts'
import { ProducerLimit } from '../../src/storage/log/producers/producer-limit.ts'
import type { ReplicaCheckpoint } from '../../src/storage/log/replica-checkpoint.ts'
import { TailCache } from '../../src/storage/log/tail-cache.ts'
import { ManualClock } from './manual-clock.ts'

export const ROOT = '/data'
export const FOLDER = `${ROOT}/events-0`
const IDENTITY = { topicId: Buffer.alloc(16, 7), partition: 0, incarnation: 0 }

export interface OneLog {
  disk: MemoryDisk
  clock: ManualClock
  directory: LogDirectory
  log: PartitionLog
  /** The errors that made the directory go offline. */
  failures: Error[]
  close(): Promise<void>
}

export interface KeyedRecord {
  key: string | null
  /** The value of the record, or null for a tombstone. */
  value: string | null
  timestamp?: number
}

export async function openOneLog(
  settings: Partial<LogSettings> = {},
  {
    disk = new MemoryDisk({ folders: [ROOT] }),
    clock = new ManualClock(),
    time = new RetentionClock(clock),
    cacheBytes = 0,
    cache = new TailCache(cacheBytes),
    directBytes = 128 << 10,
    logger = silentLogger,
    isObsolete = (_: ReplicaCheckpoint): boolean => false,
    followsOthers = false,
    topic = 'events',
  } = {},
): Promise<OneLog> {
  const failures: Error[] = []
  const directory = await LogDirectory.open({
    disk,
    clock,
    time,
    logger,
    pool: new BufferPool(),
    cache,
    producers: { expirationMs: 86_400_000, limit: new ProducerLimit(1_000) },
    root: ROOT,
    directoryId: Buffer.alloc(16, 1),
    journalBytes: 1 << 20,
    directBytes,
    onOffline: error => void failures.push(error),
  })
  directory.followsOthers = followsOthers
  await directory.settle(replica => (isObsolete(replica) ? 'remove' : 'serve'))
  const log = await directory.openLog(IDENTITY, topic, { ...DEFAULT_LOG_SETTINGS, ...settings })
  await directory.start()
  await directory.beginTerm(log)
  return { disk, clock, directory, log, failures, close: () => directory.close() }
}

/** Writes the file `meta.properties`, without which a directory cannot be checked. */
export async function writeIdentity(disk: MemoryDisk): Promise<void> {
  const directoryId = Buffer.alloc(16, 1).toString('base64url')
  const lines = [
    'cluster.id=c',
    `directory.id=${directoryId}`,
    'loggerhead.format.version=1',
    'node.id=1',
    'version=1',
    '',
  ]
  await replaceFile(disk, `${ROOT}/meta.properties`, Buffer.from(lines.join('\n')))
}

/** Returns a logger, and the list in which it collects the events and texts of warnings and errors. */
export function listeningLogger(): { logger: Logger; lines: string[] } {
  const lines: string[] = []
  const note = ({ event }: LogFields, text: string) => void lines.push(`${event}: ${text}`)
  const limited: Logger['limited'] = (_cause, fields, text) => note(fields, text)
  return { logger: { ...silentLogger, warn: note, error: note, limited }, lines }
}

/**
 * Opens a log with one segment for each hour. Each segment contains one record, so the segments begin at the
 * offsets 0, 1, 2 and so on. The clock shows the time at which the last segment was written.
 */
export async function openHourly(settings: Partial<LogSettings>, hours = 4): Promise<OneLog> {
  const one = await openOneLog(settings)
  await append(one, [{ key: 'k', value: 'v0' }])
  for (let hour = 1; hour < hours; hour++) {
    one.clock.freeze(3_600_000)
    await rollWith(one, { key: 'k', value: `v${hour}` })
  }
  return one
}

/** Appends one batch, and waits until it is durable. */
export async function append(
  { log, clock }: OneLog,
  records: readonly KeyedRecord[],
  options: BatchOptions = {},
): Promise<void> {
  const timestamp = clock.wall()
  const batch = buildBatch(
    records.map(record => ({ timestamp, ...record })),
    options,
  )
  await log.append(batch, log.term).flight.committed
}

/** Closes the active segment, so that it can be compacted. Then appends records to a new segment. */
export async function rollWith(one: OneLog, ...records: KeyedRecord[]): Promise<void> {
  one.log.roll()
  await append(one, records.length > 0 ? records : [{ key: `roll-${one.log.endOffset}`, value: '' }])
}

/** Returns all records that a reader finds, beginning at an offset. */
export async function readAll(log: PartitionLog, from = log.startOffset): Promise<BatchRecord[]> {
  const records: BatchRecord[] = []
  for (const batch of await readBatches(log, from)) {
    records.push(...readRecords(batch).filter(({ offset }) => offset >= from))
  }
  return records
}

/** Returns each batch separately, beginning with the one that contains the offset. */
export async function readBatches(log: PartitionLog, from = log.startOffset): Promise<Buffer[]> {
  const batches: Buffer[] = []
  for (let offset = from; offset < log.endOffset; ) {
    const slice = await log.read(offset, 10_000, log.endOffset, true)
    if (slice.nextOffset === offset) break
    for (const part of slice.parts) {
      const positions = [...batchPositions(part)]
      for (const [i, at] of positions.entries())
        batches.push(Buffer.from(part.subarray(at, positions[i + 1])))
    }
    offset = slice.nextOffset
  }
  return batches
}

/** Formats each record as `offset key=value`. */
export function linesOf(records: readonly BatchRecord[]): string[] {
  return records.map(({ offset, key, value }) => `${offset} ${key}=${value === null ? 'null' : value}`)
}

/** Returns the names of the segment files in the log's folder, without leading zeros. */
export async function segmentFiles(disk: MemoryDisk): Promise<string[]> {
  const names = await disk.list(FOLDER)
  return names.filter(name => /^\d{20}\./.test(name)).map(name => name.replace(/^0+(?=\d)/, ''))
}

export function cleanerOf({ directory, clock }: OneLog, more: Partial<CleanerOptions> = {}): Cleaner {
  const time = new RetentionClock(clock)
  return new Cleaner({
    directories: [directory],
    clock,
    time,
    logger: silentLogger,
    backoffMs: 15_000,
    keyBytesMax: 1 << 20,
    ...more,
  })
}
