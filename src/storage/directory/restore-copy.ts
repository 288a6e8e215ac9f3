/**
 * Turns a copy that was made while its broker ran into a complete log directory.
 *
 * Each partition is cut to the part that forms one continuous log. Then a checkpoint without log positions is
 * written, and the directory is opened and closed cleanly. Because of this checkpoint, every log is read
 * completely, and recovery needs no special rules for copies. If this work is interrupted, it can be
 * repeated.
 *
 * Invariants:
 * - An offset that the original has assigned is never assigned again. Empty batches fill the offsets of
 *   missing records. If a group had read further than the copy reaches, it continues with the next new
 *   record.
 * - Every replica has a `PendingJump`, because the original has gone on after the copy. The counters jump
 *   when a broker starts on the copy, and so each start on another copy of it gets other numbers.
 */
import type { Disk } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import { buildBatch } from '../../protocol/record.ts'
import { recoverSwaps } from '../log/compaction/cleaner-swap.ts'
import { DEFAULT_LOG_SETTINGS } from '../log/log-settings.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { makePartitionFolder } from '../log/partition-metadata.ts'
import { newReplica, type ReplicaCheckpoint } from '../log/replica-checkpoint.ts'
import { folderName } from '../log/segment-names.ts'
import { readCheckpoint, writeCheckpoint } from './checkpoint.ts'
import { type CopiedPartition, isLiveCopy, readCopiedJournal, surveyDirectory } from './copied-directory.ts'
import { type CopiedLog, type CopiedRange, describeRanges, missingOffsetsIn } from './copied-log.ts'
import { requireIdentity } from './data-folder.ts'
import { isEngineFolder } from './engine-folder.ts'
import { type OfflineDirectory, withDirectory } from './offline-directory.ts'
import { completeGuards, REMAINS_FOLDER, settleCopy } from './settled-copy.ts'

export interface RestoredPartition {
  /** Name of the folder, such as `greetings-0`. */
  name: string
  startOffset: number
  /** Offset that the next record will get. */
  endOffset: number
  missing: CopiedRange[]
  /**
   * Offset below which every record was on the original's disk when the checkpoint and the journal were
   * copied.
   */
  safeEnd: number
  /** Description of the damage that prevents the partition from being served. Undefined if there is none. */
  damage: string | undefined
}

/**
 * Difference between the last leader epoch of the original and that of the batches which fill missing
 * offsets. The original has other batches at these offsets, so they must not have one of its epochs.
 */
const EPOCHS_LEFT_TO_ORIGINAL = 1_000
const OFFSET_DELTA_MAX = 0x7fff_ffff

/**
 * Restores a directory if it was copied while its broker ran. Called before a broker opens the directory.
 * Logs which records are missing.
 */
export async function restoreIfCopied(offline: OfflineDirectory, logger: Logger): Promise<void> {
  const { disk, root, identity } = offline
  if (!(await isLiveCopy(disk, root, identity))) return
  warnOfLiveCopy(root, 'reading all of it', logger)
  for (const { name, missing } of await restoreCopy(offline)) {
    if (missing.length === 0) continue
    const text = `${name} is missing ${describeRanges(missing)}`
    logger.warn({ event: 'copy-incomplete', partition: name, missing }, text)
  }
  if (await disk.exists(`${root}/${REMAINS_FOLDER}`)) {
    const text = `records after the missing ones are kept in ${root}/${REMAINS_FOLDER}, but not served`
    logger.warn({ event: 'copy-remains', directory: root }, text)
  }
}

/** Logs what such a copy may lack without a trace. Health shows this event. */
export function warnOfLiveCopy(root: string, state: string, logger: Logger): void {
  const text = `${root} was copied while its broker was running: ${state}. Its files date from different moments, so transactions may be incomplete and compacted topics may be missing keys`
  logger.warn({ event: 'copy-found', directory: root }, text)
}

/**
 * Restores a directory while no broker runs. If `isSurelyCopy` is true, the directory is always treated as a
 * copy that was made while its broker ran. If it is false, and the directory does not look like such a copy,
 * this function changes nothing and returns undefined.
 */
export async function repairCopy({
  disk,
  clock,
  root,
  isSurelyCopy,
}: Omit<OfflineDirectory, 'identity'> & { isSurelyCopy: boolean }): Promise<
  { partitions: RestoredPartition[]; remains: string | undefined } | undefined
> {
  await requireIdentity(disk, root) // locking creates files
  const lock = await disk.lock(root, 'loggerhead repair')
  try {
    const identity = await requireIdentity(disk, root)
    const wasLive = await isLiveCopy(disk, root, identity)
    if (!isSurelyCopy && !wasLive) return undefined
    const partitions = await restoreCopy({ disk, clock, root, identity }, { wasLive })
    const remains = `${root}/${REMAINS_FOLDER}`
    return { partitions, remains: (await disk.exists(remains)) ? remains : undefined }
  } finally {
    await lock.release()
  }
}

export interface RestoreCopyOptions {
  /** Called with the folder of a partition before each step of the work on it. */
  onPartition?: (folder: string) => void
  /** True if each guard was copied together with its segment. A difference is then damage. */
  keepsGuards?: boolean
  /** True if the next start shall warn that the directory was copied while its broker ran. */
  wasLive?: boolean
}

/**
 * Restores a directory that no other process uses. `onPartition` is called before each partition is read. If
 * it throws an error, the work is cancelled.
 */
export async function restoreCopy(
  offline: OfflineDirectory,
  { onPartition = () => {}, keepsGuards = false, wasLive = false }: RestoreCopyOptions = {},
): Promise<RestoredPartition[]> {
  const { disk, root } = offline
  // Removes the key-value engines, because the next start rebuilds them from the logs.
  for (const name of await disk.list(root))
    if (isEngineFolder(name)) await disk.removeDirectory(`${root}/${name}`)
  const copied = await settleAll(offline, { onPartition, keepsGuards })
  const partitions = await withDirectory(offline, async directory => {
    const logs: PartitionLog[] = []
    for (const { topic, ...identity } of [...directory.replicas]) {
      onPartition(folderName(topic, identity.partition))
      logs.push(await directory.openLog(identity, topic, DEFAULT_LOG_SETTINGS))
    }
    directory.rollback.isPending = true
    directory.rollback.isCopy = true
    if (wasLive) directory.rollback.wasLive = true
    await directory.start()
    return Promise.all(
      logs.map(async log => {
        directory.markLost(log) // the original may have confirmed more since the copy was made
        const survey = copied.get(log.folder)!
        if (!log.damage && log.endOffset < survey.originalEnd)
          await directory.beginTerm(log, EPOCHS_LEFT_TO_ORIGINAL)
        return fillToOriginalEnd(log, survey)
      }),
    )
  })
  await finish(disk, root)
  return partitions.sort((a, b) => (a.name < b.name ? -1 : 1))
}

/**
 * Cuts every partition to the part that forms one log. Then writes a checkpoint without log positions, so
 * that the next start reads every partition completely.
 */
async function settleAll(
  { disk, clock, root, identity }: OfflineDirectory,
  { onPartition, keepsGuards }: Required<Omit<RestoreCopyOptions, 'wasLive'>>,
): Promise<Map<string, CopiedLog>> {
  const checkpoint = await readCheckpoint(disk, root)
  const copiedAtMs = checkpoint?.timeMs ?? clock.wall()
  const copied = new Map<string, CopiedLog>()
  const replicas: ReplicaCheckpoint[] = []
  const prepare = async (folder: string) => {
    onPartition(folder)
    if (await disk.exists(`${root}/${folder}`)) await recoverSwaps(disk, `${root}/${folder}`)
  }
  for await (const partition of surveyDirectory(disk, root, identity, prepare)) {
    const { folder, replica, log } = partition
    if (log.patches.size > 0) await makePartitionFolder(disk, `${root}/${folder}`, replica.topicId)
    const hasFolder = await disk.exists(`${root}/${folder}`)
    if (keepsGuards) log.guards.clear()
    if (hasFolder) await settleCopy(disk, root, folder, log)
    const lostSinceMs = Math.min(copiedAtMs, replica.jump?.lostSinceMs ?? copiedAtMs)
    // A backup may end before the records that have arrived while it was made.
    const lacks = missingOffsetsIn(log).some(({ from }) => !keepsGuards || from < log.safeEnd)
    const isIncomplete = replica.jump?.isIncomplete || lacks || (log.hasUnprovenGap && !keepsGuards)
    const jump = { lostSinceMs, ...(isIncomplete && { isIncomplete }) }
    replicas.push({ ...unreadReplica(partition, hasFolder), jump })
    // `patches` has batches from the journal. They are dropped here, because together they can be as large as
    // the journal.
    copied.set(folder, { ...log, patches: new Map() })
  }
  const { highestSequence: sequence } = await readCopiedJournal(disk, root, identity, checkpoint)
  await writeCheckpoint(disk, root, {
    ...checkpoint,
    identity,
    sequence,
    isClean: false,
    journalFiles: undefined,
    replicas,
  })
  for (const [folder, log] of copied) await completeGuards(disk, `${root}/${folder}`, log)
  return copied
}

function unreadReplica({ replica, log }: CopiedPartition, hasFolder: boolean): ReplicaCheckpoint {
  const { topicId, partition, incarnation, topic, term, vote, voters, addedAt, lost } = replica
  const { startOffset, originalEnd, damage } = log
  const unread = {
    ...newReplica({ topicId, partition, incarnation }, topic),
    term,
    vote,
    voters,
    addedAt,
    lost,
    startOffset,
    originalEnd,
  }
  if (!hasFolder) return unread
  // `known` says how far the original log reached. Recovery therefore reports the damage, instead of
  // truncating the log there.
  const known = damage && { segment: damage.segment, position: damage.position + 1, endOffset: originalEnd }
  // A replica with others does not know what is committed, so each start reads its log again. Only
  // `cleanedTo` then explains the gaps that compaction has left.
  const cleanedTo = voters.members.length > 1 ? log.compactedEnd : 0
  return { ...unread, hasFolder, isUnread: true, known, cleanedTo }
}

/**
 * Fills the log with empty batches up to the original's end offset, and returns which records are missing.
 */
async function fillToOriginalEnd(log: PartitionLog, copied: CopiedLog): Promise<RestoredPartition> {
  const { gaps, originalEnd, safeEnd } = copied
  const { folder: name, startOffset, damage } = log
  const missing = [...gaps]
  if (!damage) {
    if (log.endOffset < originalEnd) missing.push({ from: log.endOffset, to: originalEnd })
    log.markDirty()
    while (log.endOffset < originalEnd) {
      const lastOffset = Math.min(originalEnd - log.endOffset - 1, OFFSET_DELTA_MAX)
      await log.append(buildBatch([], { lastOffset }), log.term).flight.committed
    }
  }
  return { name, startOffset, endOffset: log.endOffset, missing, safeEnd, damage: damage?.message }
}

/** Marks the copy as restored, so that the next start does not restore it a second time. */
async function finish(disk: Disk, root: string): Promise<void> {
  const checkpoint = (await readCheckpoint(disk, root))!
  if (!checkpoint.isClean) throw new Error(`${root} could not be written: try again`)
  const replicas = checkpoint.replicas.map(({ originalEnd: _, ...replica }) => replica)
  await writeCheckpoint(disk, root, { ...checkpoint, replicas, isRestored: true })
}
