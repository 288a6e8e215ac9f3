/**
 * Restores small files of a partition that a power cut has left empty, truncated or missing.
 *
 * - Leader epochs are restored from the batches. An epoch then begins at its first remaining batch. If
 *   compaction has removed earlier batches of the epoch, this offset is higher than before the power cut, but
 *   there are no records in between. A consumer that asks where its epoch ended (KIP-320) therefore misses no
 *   record, and is not told of a truncation that never happened.
 * - Producers are restored from an older snapshot or the Base, and from all batches after it. The Base has
 *   the state of the partition at its oldest segment. This also works after compaction, which keeps the last
 *   batch of each producer. If there is neither a snapshot nor a Base, the log must begin at offset 0.
 *   Otherwise, the partition is not served.
 * - A missing guard (a file with the checksums of a compacted segment) is computed again, if all batches of
 *   the segment are valid.
 */
import { CorruptionError, type Disk, readIfExists, replaceFile } from '../../../base/disk.ts'
import { baseOffsetOf, lastOffsetOf, leaderEpochOf } from '../../../protocol/record-batch.ts'
import { findCorruption } from '../../../protocol/record-batch-check.ts'
import { readBase } from '../base-file.ts'
import { LEADER_EPOCH_FILE, LeaderEpochs } from '../leader-epochs.ts'
import type { LogEnvironment } from '../log-environment.ts'
import type { LogSegment } from '../log-segment.ts'
import {
  makePartitionFolder,
  PARTITION_METADATA_FILE,
  parsePartitionMetadata,
} from '../partition-metadata.ts'
import { type ProducerEntry, parseProducerSnapshot, withoutEnded } from '../producers/producer-snapshot.ts'
import { ProducerState } from '../producers/producer-state.ts'
import { inlineSnapshotOf, type ReplicaCheckpoint } from '../replica-checkpoint.ts'
import { warnOfUnprovenGap } from '../segment-guard.ts'
import { segmentName, snapshotOffsetsIn } from '../segment-names.ts'
import type { LogPosition } from './known-position.ts'
import { LogRefusedError } from './log-refused-error.ts'

const LOST_PRODUCERS =
  'it is corrupt or missing, and cannot be restored from the log, which no longer contains all ' +
  'batches. Restore the file from a copy, or run `loggerhead repair` without --cut-at. The repair ' +
  'loses no records, but a batch that a producer retries may be stored twice'

/** The part of a log that is durable in the segments' files. */
export interface DurableLog {
  path: string
  segments: readonly LogSegment[]
  end: LogPosition
}

/**
 * Reads a small file. Returns undefined if the file is missing or damaged. Throws if its version is unknown.
 */
export async function readUnlessDamaged<T>(
  disk: Disk,
  path: string,
  parse: (bytes: Buffer, path: string) => T,
): Promise<T | undefined> {
  try {
    const bytes = await readIfExists(disk, path)
    return bytes && parse(bytes, path)
  } catch (error) {
    if (error instanceof CorruptionError) return undefined
    throw error
  }
}

/**
 * Creates a partition's folder if it is missing. Stores the topic id in the folder if the id is missing or
 * damaged.
 */
export async function restoreTopicId(disk: Disk, folder: string, topicId: Buffer): Promise<void> {
  const file = `${folder}/${PARTITION_METADATA_FILE}`
  const found = await readUnlessDamaged(disk, file, parsePartitionMetadata)
  if (!found) await makePartitionFolder(disk, folder, topicId)
}

/** Reads the leader epochs, and restores their file if it is damaged or missing. */
export async function readEpochs(environment: LogEnvironment, log: DurableLog): Promise<LeaderEpochs> {
  const epochs = await readUnlessDamaged(
    environment.disk,
    `${log.path}/${LEADER_EPOCH_FILE}`,
    LeaderEpochs.parse,
  )
  return epochs?.entries.length ? epochs : restoreEpochs(environment, log)
}

/** Returns the producers at the end of the log. Throws if their snapshot is lost and cannot be restored. */
export async function readProducers(
  environment: LogEnvironment,
  log: DurableLog,
  checkpoint: ReplicaCheckpoint,
): Promise<ProducerEntry[]> {
  const { snapshotOffset, cleanedTo = 0 } = checkpoint
  const path = `${log.path}/${segmentName(snapshotOffset, '.snapshot')}`
  const inline = inlineSnapshotOf(checkpoint)
  if (inline) return parseProducerSnapshot(Buffer.from(inline, 'base64'), path)
  const producers = await readUnlessDamaged(environment.disk, path, parseProducerSnapshot)
  return producers ?? restoreSnapshot(environment, log, snapshotOffset, cleanedTo)
}

/**
 * Restores the leader epochs from the batches, and writes the epochs to their file. Writes no file if the log
 * has no batches.
 */
async function restoreEpochs(environment: LogEnvironment, log: DurableLog): Promise<LeaderEpochs> {
  const epochs = new LeaderEpochs()
  for await (const { segment, buffer, at, position } of batchesFrom(log, 0)) {
    const epoch = leaderEpochOf(buffer, at)
    if (epoch < epochs.latestEpoch) {
      throw new CorruptionError(segment.path, position, `epoch ${epoch} after ${epochs.latestEpoch}`)
    }
    if (epoch >= 0) epochs.assign(epoch, baseOffsetOf(buffer, at))
  }
  if (epochs.entries.length > 0)
    await replace(environment, `${log.path}/${LEADER_EPOCH_FILE}`, epochs.format())
  return epochs
}

async function restoreSnapshot(
  environment: LogEnvironment,
  log: DurableLog,
  snapshotOffset: number,
  cleanedTo: number,
): Promise<ProducerEntry[]> {
  const path = `${log.path}/${segmentName(snapshotOffset, '.snapshot')}`
  const start = await findProducers(environment, log, snapshotOffset)
  if (!start) throw new LogRefusedError(path, 0, LOST_PRODUCERS)
  const producers = new ProducerState(environment.producers)
  try {
    producers.load(withoutEnded(start.entries, cleanedTo), start.offset)
    for await (const { buffer, at } of batchesFrom(log, start.offset)) {
      producers.append(buffer, at)
      producers.commitTo(lastOffsetOf(buffer, at) + 1)
    }
    const bytes = producers.snapshotAt(snapshotOffset)
    await replace(environment, path, bytes)
    return parseProducerSnapshot(bytes, path)
  } finally {
    producers.close()
  }
}

/**
 * Returns the latest known state of the producers before the offset of a lost snapshot, and the offset of
 * this state. The state comes from an older snapshot, or from the Base (a file with the partition's state at
 * its oldest segment). At offset 0, there are no producers. Returns undefined if no state is known.
 */
export async function findProducers(
  environment: LogEnvironment,
  { path, segments }: DurableLog,
  before: number,
): Promise<{ offset: number; entries: ProducerEntry[] } | undefined> {
  const first = segments[0]?.baseOffset ?? 0
  const offsets = snapshotOffsetsIn(await environment.disk.list(path))
  for (const offset of offsets.sort((a, b) => b - a)) {
    if (offset >= before || offset < first) continue
    const file = `${path}/${segmentName(offset, '.snapshot')}`
    const entries = await readUnlessDamaged(environment.disk, file, parseProducerSnapshot)
    if (entries) return { offset, entries }
  }
  if (first === 0) return { offset: 0, entries: [] }
  const base = await readBase(environment.disk, path).catch(() => undefined)
  return base?.logStart === first ? { offset: first, entries: base.producers } : undefined
}

/**
 * Creates missing guards (files with checksums) of compacted segments. In a segment without a guard, missing
 * offsets would count as damage. No guard confirms a gap at a segment's end that other replicas may fill.
 */
export async function restoreGuards(
  environment: LogEnvironment,
  segments: readonly LogSegment[],
  names: readonly string[],
  { checkpoint, isAlone }: { checkpoint: ReplicaCheckpoint; isAlone: boolean },
): Promise<void> {
  const [files, guarded] = [new Set(names), new Set(checkpoint.guarded)]
  for (const segment of segments.slice(0, -1)) {
    segment.isGuarded = files.has(segmentName(segment.baseOffset, '.guard'))
    const needsGuard = segment.baseOffset < (checkpoint.cleanedTo ?? 0) || guarded.has(segment.baseOffset)
    if (segment.isGuarded || !needsGuard) continue
    let batchesEnd = segment.baseOffset
    for await (const { buffer, at, position } of segment.batches()) {
      const damage = findCorruption(buffer, at, buffer.length)
      if (damage) throw new CorruptionError(segment.path, position, damage)
      batchesEnd = lastOffsetOf(buffer, at) + 1
    }
    if (!isAlone && batchesEnd < segment.endOffset!) {
      await segment.writeEmptyGuard()
      continue
    }
    await segment.writeGuard()
    warnOfUnprovenGap(environment, segment, batchesEnd)
    logRestoredFile(environment, segment.file('.guard'))
  }
}

/** Yields the batches that begin at `offset` or later, up to the end of the durable part. */
export async function* batchesFrom(
  { segments, end }: DurableLog,
  offset: number,
): AsyncGenerator<{ segment: LogSegment; buffer: Buffer; at: number; position: number }> {
  for (const segment of segments) {
    if (segment.baseOffset > end.segment) return
    if (segment.endOffset !== undefined && segment.endOffset <= offset) continue
    const mayHaveGaps = await segment.mayHaveGaps()
    let due = segment.baseOffset
    const until = segment.baseOffset === end.segment ? end.position : segment.sizeBytes
    for await (const batch of segment.batches(0, until)) {
      const base = baseOffsetOf(batch.buffer, batch.at)
      if (base < due || (base > due && !mayHaveGaps)) {
        throw new CorruptionError(segment.path, batch.position, `offset ${base} instead of ${due}`)
      }
      due = lastOffsetOf(batch.buffer, batch.at) + 1
      if (base >= offset) yield { segment, ...batch }
    }
  }
}

async function replace(environment: LogEnvironment, path: string, bytes: Buffer): Promise<void> {
  await replaceFile(environment.disk, path, bytes)
  logRestoredFile(environment, path)
}

function logRestoredFile({ logger }: LogEnvironment, file: string): void {
  logger.warn(
    { event: 'file-restored', file },
    `${file} was corrupt or missing, and was restored from the log`,
  )
}
