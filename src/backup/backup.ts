/**
 * Copies the log directories of a broker that may be running. The copy has every record that was acknowledged
 * before the backup began. A running broker provides a consistent cut, and all logs of the copy end at this
 * moment (`cut-backup.ts`).
 *
 * If the broker is stopped, or provides no cut, the files are copied as they are. Each acknowledged record is
 * in the journal, in the file of its segment, or in both. The journal drops a record only after the record is
 * durable in its segment. Therefore, if the journal is copied before the segments, the copy has every record
 * in at least one of the two places. The files are copied in this order:
 *
 * 1. the journal of each log directory, followed by the directory's checkpoint and the logs of the key-value
 *    store (see `copyJournalAndStore`),
 * 2. the partitions with the committed offsets of groups, and then those with the states of share groups,
 *    before the records to which they refer,
 * 3. all other partitions,
 * 4. the partition with the metadata, so that the metadata names every topic whose records were copied.
 *
 * Then the whole copy is read, checked and repaired, like any other copy that was made while a broker ran
 * (`restore-copy.ts`). The complete backup looks as if its broker had stopped cleanly. An incomplete backup
 * contains a marker file, and Loggerhead refuses to open it.
 */
import type { Clock } from '../base/clock.ts'
import {
  CorruptionError,
  type Disk,
  hasCode,
  LockedError,
  makeDurableDirectory,
  readIfExists,
  replaceFile,
  UnlockableError,
} from '../base/disk.ts'
import { GROUP_TOPIC, METADATA_TOPIC, SHARE_STATE_TOPIC } from '../protocol/internal/topic-names.ts'
import { CHECKPOINT_FILE, readCheckpoint, writeCheckpoint } from '../storage/directory/checkpoint.ts'
import { readCopiedJournal } from '../storage/directory/copied-directory.ts'
import { DataFolderError, INCOMPLETE_FILE, requireIdentity } from '../storage/directory/data-folder.ts'
import { type FolderIdentity, META_FILE } from '../storage/directory/folder-identity.ts'
import { ReplicaCatalogue } from '../storage/directory/replica-catalogue.ts'
import { type RestoredPartition, restoreCopy } from '../storage/directory/restore-copy.ts'
import { REMAINS_FOLDER } from '../storage/directory/settled-copy.ts'
import { listJournalFiles } from '../storage/journal/journal-files.ts'
import { readJournal } from '../storage/journal/journal-recovery.ts'
import { readPartitionMetadata } from '../storage/log/partition-metadata.ts'
import { replicaCountOf } from '../storage/log/replica-checkpoint.ts'
import { folderName, parseFolderName, segmentBasesIn } from '../storage/log/segment-names.ts'
import { type BackupManifest, writeManifest } from './backup-manifest.ts'
import { type CopiedDirectory, copyCut } from './cut-backup.ts'
import { NoCutError, requestSnapshot, SNAPSHOT_FILE } from './cut-files.ts'
import { type CopyWork, copyFile, PartitionBackup } from './partition-backup.ts'

export interface BackupOptions {
  disk: Disk
  clock: Clock
  /** The log directories to copy. */
  from: readonly string[]
  /**
   * The target, which must be an empty or new folder. A single log directory is copied into the folder
   * itself. Several log directories are copied into its subfolders `1`, `2` and so on.
   */
  to: string
  /**
   * Whether it is a flaw if the broker is a stopped member of a cluster. Nobody knows how much its replicas
   * lack: it may have stopped a week ago, or while it was filling a new disk.
   */
  requiresRunningMember?: boolean
  /**
   * Called after each piece of data was copied, with the size of this piece in bytes. If this function throws
   * an error, the backup is cancelled.
   */
  onBytes(bytes: number): void
  /**
   * Called before a partition of the copy is checked. If this function throws an error, the backup is
   * cancelled.
   */
  onCheck(partition: string, root: string): void
}

export interface BackupResult {
  /** Time at which the backup began, in milliseconds since 1970. */
  timeMs: number
  /** The folders of the copy, in the order of `from`. */
  directories: string[]
  partitions: RestoredPartition[]
  /**
   * Partitions that are damaged in the copy, or that lack records which the original must have stored. In
   * both cases, the original is damaged too.
   */
  damaged: RestoredPartition[]
  bytes: number
  /** Number of brokers in the cluster to which the data belongs. It is 1 if the broker runs alone. */
  brokers: number
  /** False if the broker was stopped. */
  wasRunning: boolean
  /** Reasons why the logs do not all end at the same moment. */
  flaws: string[]
  /** The path of the snapshot of a key-value store whose regions may be on other brokers. */
  snapshot?: string
  /** Number of partitions that only other brokers have. Only a running broker reports it. */
  elsewhere?: number
  cut?: BackupManifest['cut']
}

type Copied = Pick<BackupResult, 'flaws' | 'snapshot' | 'elsewhere' | 'cut'>

/** The logs of the key-value store. */
const STORE_FOLDERS = /^__kv(_regions)?-\d+$/
export const SNAPSHOT_COPY = 'kv-snapshot.db'
/**
 * Maximum number of searches for new partitions. The directories are searched again because clients may
 * create topics during the backup. Topics that appear after the last search are not copied.
 */
const ROUNDS_MAX = 10
/**
 * Maximum number of attempts to copy the journal. An attempt fails if the broker switches to another journal
 * file in the meantime, because the copy then lacks frames in the middle.
 */
const JOURNAL_TRIES = 5

export async function backUp(options: BackupOptions): Promise<BackupResult> {
  const { disk, clock } = options
  const timeMs = clock.wall()
  let bytes = 0
  const work: CopyWork = {
    disk,
    clock,
    onBytes(more) {
      bytes += more
      options.onBytes(more)
    },
  }
  const directories = await begin(options)
  const wasRunning = await isInUse(disk, directories[0]!.from)
  const copied = await (wasRunning ? copyRunning : copyStopped)(work, directories)
  const done: BackupResult = {
    timeMs,
    directories: directories.map(({ to }) => to),
    partitions: [],
    damaged: [],
    bytes,
    brokers: 1,
    wasRunning,
    ...copied,
  }
  for (const directory of directories) await finish(options, directory, done)
  if (!done.partitions.some(isFilledMetadata))
    done.flaws.push(
      'it contains no metadata: the broker has not joined its cluster yet, or has additional log.dirs',
    )
  else if (options.requiresRunningMember && done.brokers > 1 && !wasRunning)
    done.flaws.push('the broker is stopped, so its replicas may be behind the rest of the cluster')
  for (const { to } of directories) {
    await writeManifest(disk, to, manifestOf(done))
    await disk.remove(`${to}/${INCOMPLETE_FILE}`)
    await disk.syncDirectory(to)
  }
  return done
}

export function manifestOf({
  timeMs,
  flaws,
  damaged,
  wasRunning,
  brokers,
  cut,
}: BackupResult): BackupManifest {
  return {
    timeMs,
    // The replicas of a stopped broker may have lagged by different amounts.
    isConsistent: flaws.length === 0 && (wasRunning || brokers === 1),
    problems: [...damaged.map(({ name }) => `${name} is corrupt`), ...flaws],
    cut,
  }
}

function isFilledMetadata({ name, endOffset }: RestoredPartition): boolean {
  return name === folderName(METADATA_TOPIC, 0) && endOffset > 0
}

async function begin({ disk, from, to }: BackupOptions): Promise<CopiedDirectory[]> {
  const directories: CopiedDirectory[] = []
  for (const [i, root] of from.entries()) {
    const identity = await requireIdentity(disk, root)
    if (`${to}/`.startsWith(`${root}/`))
      throw new DataFolderError(
        `${to} is inside the data directory: choose a backup location outside ${root}.`,
      )
    directories.push({ from: root, to: from.length === 1 ? to : `${to}/${i + 1}`, identity })
  }
  const present = (await disk.exists(to)) ? await disk.list(to) : []
  // A new file system often contains the folder `lost+found`. A target that contains only this folder counts
  // as empty.
  if (present.some(name => name !== 'lost+found'))
    throw new DataFolderError(`${to} is not empty: choose a new or empty directory for the backup.`)
  for (const { from, to } of directories) {
    await makeDurableDirectory(disk, to)
    await replaceFile(disk, `${to}/${INCOMPLETE_FILE}`, Buffer.from(`A backup of ${from}, not finished.\n`))
  }
  return directories
}

/** Returns whether a broker holds the lock of a directory. If that cannot be found out, it may. */
async function isInUse(disk: Disk, root: string): Promise<boolean> {
  try {
    await (await disk.lock(root, 'loggerhead backup', { isReader: true, isShared: true })).release()
    return false
  } catch (error) {
    if (error instanceof LockedError || error instanceof UnlockableError) return true
    throw error
  }
}

/** Copies a cut. If there is none, a backup with flaws is still better than no backup. */
async function copyRunning(work: CopyWork, directories: readonly CopiedDirectory[]): Promise<Copied> {
  try {
    const { flaws, hasRegions, elsewhere = 0, ofCluster: cut } = await copyCut(work, directories)
    return { ...(hasRegions ? await addSnapshot(work, directories[0]!, flaws) : { flaws }), elsewhere, cut }
  } catch (error) {
    if (!(error instanceof NoCutError)) throw error
    for (const { to } of directories) {
      const folders = (await work.disk.list(to)).filter(name => parseFolderName(name))
      for (const name of folders) await work.disk.removeDirectory(`${to}/${name}`)
    }
    await copyFiles(work, directories)
    return { flaws: [error.message] }
  }
}

/** The backups of several brokers have different moments, so their regions do not fit together. */
async function addSnapshot(work: CopyWork, { from, to }: CopiedDirectory, flaws: string[]): Promise<Copied> {
  const { disk, clock } = work
  const [source, snapshot] = [`${from}/${SNAPSHOT_FILE}`, `${to}/${SNAPSHOT_COPY}`]
  const isWorking = async () => {
    work.onBytes(0) // it may cancel the backup
    return (await disk.exists(source)) && isInUse(disk, from)
  }
  try {
    const release = await requestSnapshot(disk, clock, from, isWorking)
    await copyFile(work, source, snapshot).finally(release)
    return { flaws, snapshot }
  } catch (error) {
    if (!(error instanceof NoCutError)) throw error
    return { flaws: [...flaws, error.message] }
  }
}

/** Does not keep the lock, so that the broker can start. Every start writes a checkpoint. */
async function copyStopped(work: CopyWork, directories: readonly CopiedDirectory[]): Promise<Copied> {
  const read = () => readIfExists(work.disk, `${directories[0]!.from}/${CHECKPOINT_FILE}`)
  const before = await read()
  await copyFiles(work, directories)
  return { flaws: before?.equals((await read())!) ? [] : ['the broker started during the backup'] }
}

async function copyFiles(work: CopyWork, directories: readonly CopiedDirectory[]): Promise<void> {
  for (const directory of directories) await copyJournalAndStore(work, directory)
  await copyPartitions(work, directories)
}

/**
 * Copies the journal and the logs of the key-value store. The broker replaces the beginning of a log by a
 * copy of the state at its end. The backup needs one of the two. Therefore, if the beginning was deleted in
 * the meantime, all are copied again.
 */
async function copyJournalAndStore(work: CopyWork, directory: CopiedDirectory): Promise<void> {
  const { disk } = work
  const { from, to } = directory
  const names = (await disk.list(from)).filter(name => STORE_FOLDERS.test(name))
  const findStarts = async () =>
    String(await Promise.all(names.map(name => findFirstSegment(disk, `${from}/${name}`))))
  for (;;) {
    const starts = await findStarts()
    await copyJournal(work, directory)
    for (const name of names) await new PartitionBackup(work, `${from}/${name}`, `${to}/${name}`).copy()
    if ((await findStarts()) === starts) return
    for (const name of names) await disk.removeDirectory(`${to}/${name}`)
  }
}

/** Returns the base offset of a partition's first segment, or undefined if there is no such partition. */
async function findFirstSegment(disk: Disk, folder: string): Promise<number | undefined> {
  if (!(await disk.exists(folder))) return undefined
  return Math.min(...segmentBasesIn(await disk.list(folder)))
}

/** Copies the journal, and then the checkpoint, which says which frames of the journal are needed. */
async function copyJournal(work: CopyWork, { from, to, identity }: CopiedDirectory): Promise<void> {
  const { disk } = work
  const tag = Buffer.from(identity.directoryId, 'base64url')
  const isLive = await isInUse(disk, from)
  for (let tries = 1; ; tries++) {
    await disk.removeDirectory(`${to}/journal`)
    await disk.makeDirectory(`${to}/journal`)
    for (const name of await listJournalFiles(disk, `${from}/journal`)) {
      await copyFile(work, `${from}/journal/${name}`, `${to}/journal/${name}`).catch(error => {
        // If the broker restarts with a smaller journal, it deletes some of the journal's files.
        if (!hasCode(error, 'ENOENT')) throw error
      })
    }
    for (const name of [CHECKPOINT_FILE, META_FILE]) await copyFile(work, `${from}/${name}`, `${to}/${name}`)
    const checkpoint = await readCheckpoint(disk, to)
    const { damage } = await readJournal(disk, `${to}/journal`, tag, checkpoint, { isLive })
    if (!damage) return
    if (tries === JOURNAL_TRIES)
      throw new CorruptionError(from + damage.file.slice(to.length), damage.position, damage.reason)
  }
}

async function copyPartitions(work: CopyWork, directories: readonly CopiedDirectory[]): Promise<void> {
  const seen = new Set<string>()
  for (const { from, to } of directories)
    for (const name of await work.disk.list(to)) if (STORE_FOLDERS.test(name)) seen.add(`${from}/${name}`)
  const copyAll = async (isWanted: (topic: string) => boolean) => {
    let count = 0
    for (const { from, to } of directories) {
      for (const name of await work.disk.list(from)) {
        const parsed = parseFolderName(name)
        if (parsed?.stage !== 'live' || !isWanted(parsed.topic) || seen.has(`${from}/${name}`)) continue
        seen.add(`${from}/${name}`)
        await new PartitionBackup(work, `${from}/${name}`, `${to}/${name}`).copy()
        count++
      }
    }
    return count
  }
  for (const first of [GROUP_TOPIC, SHARE_STATE_TOPIC]) await copyAll(topic => topic === first)
  // If a partition moves to another log directory during a search, the search may find it in neither
  // directory. The next search finds it.
  for (let round = 0; round < ROUNDS_MAX; round++) {
    if ((await copyAll(topic => topic !== METADATA_TOPIC)) === 0) break
  }
  await copyAll(topic => topic === METADATA_TOPIC)
}

async function finish(
  { disk, clock, onCheck }: BackupOptions,
  { from, to: root, identity }: CopiedDirectory,
  done: BackupResult,
): Promise<void> {
  await forgetDeleted(disk, root, identity, done.flaws.length > 0)
  const partitions = await restoreCopy(
    { disk, clock, root, identity },
    { onPartition: name => onCheck(name, root), keepsGuards: true },
  )
  const damaged: RestoredPartition[] = []
  for (const partition of partitions) {
    const { name, damage, missing, safeEnd } = partition
    if (damage === undefined && missing.every(({ from }) => from >= safeEnd)) continue
    const owner = await readPartitionMetadata(disk, `${from}/${name}`)
    const copiedOwner = await readPartitionMetadata(disk, `${root}/${name}`)
    const isDeleted = copiedOwner !== undefined && !owner?.equals(copiedOwner)
    // A deletion can tear only a backup with flaws. Otherwise, the broker has replaced a damaged original.
    if (!isDeleted || done.flaws.length === 0) damaged.push(partition)
  }
  // If no partition is damaged, the folder `copy-remains` has only records that arrived after the backup
  // began. They are not needed.
  if (damaged.length === 0) await disk.removeDirectory(`${root}/${REMAINS_FOLDER}`)
  done.partitions.push(...partitions)
  done.damaged.push(...damaged)
  const { replicas } = (await readCheckpoint(disk, root))!
  const metadata = replicas.find(({ topic }) => topic === METADATA_TOPIC)
  done.brokers = Math.max(done.brokers, metadata ? replicaCountOf(metadata) : 0)
}

/**
 * Removes replicas from the copied checkpoint if they were deleted, or moved to another directory, after the
 * checkpoint was copied. In a backup of one moment, the journal names them all, and any other missing folder
 * is damage.
 */
async function forgetDeleted(
  disk: Disk,
  root: string,
  identity: FolderIdentity,
  hasFlaws: boolean,
): Promise<void> {
  const checkpoint = (await readCheckpoint(disk, root))!
  const names = new Set(await disk.list(root))
  const catalogue = new ReplicaCatalogue(
    checkpoint,
    (await readCopiedJournal(disk, root, identity, checkpoint)).entries,
  )
  const replicas = checkpoint.replicas.filter(one => {
    const isMissing = one.hasFolder && !names.has(folderName(one.topic, one.partition))
    return !(isMissing && (hasFlaws || catalogue.isRemoved(one)))
  })
  await writeCheckpoint(disk, root, { ...checkpoint, replicas })
}
