/**
 * Finds the backups at a path, and reads what a restore needs to know of them. The path may be one backup,
 * the copy or snapshot of a data folder, or a folder with many backups, such as that of a schedule.
 *
 * Invariant: no file is changed, so a backup may be on a read-only file system.
 */
import type { Clock } from '../../base/clock.ts'
import { formatClusterIdentity } from '../../base/cluster-identity.ts'
import { type Disk, hasCode, isIgnoredFile, LockedError, parentOf } from '../../base/disk.ts'
import { withOverlay } from '../../base/overlay-disk.ts'
import { readMetadata } from '../../cluster/folder-inspection.ts'
import { OWN_LEVELS } from '../../cluster/metadata/feature-level.ts'
import type { MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { METADATA_LOG } from '../../cluster/metadata/metadata-log.ts'
import type { ReplicaImage } from '../../cluster/metadata/metadata-records.ts'
import { CHECKPOINT_FILE, readCheckpoint } from '../../storage/directory/checkpoint.ts'
import {
  DataFolderError,
  INCOMPLETE_FILE,
  requireIdentity,
  requireUnused,
  type UsedFolder,
} from '../../storage/directory/data-folder.ts'
import { META_FILE } from '../../storage/directory/folder-identity.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { openOffline } from '../../storage/directory/offline-directory.ts'
import { type ReplicaCheckpoint, replicaCountOf } from '../../storage/log/replica-checkpoint.ts'
import { type BackupManifest, readManifest, replicaKey } from '../backup-manifest.ts'

/** The name of a scheduled backup ends with this while it is written or deleted. */
export const PARTIAL_SUFFIX = '.partial'
/** The name of a scheduled backup. */
export const SERIES_NAME = /^\d{4}-\d\d-\d\dT\d{6}Z$/
/** The copy of one of several log directories. */
const LOG_DIRECTORY = /\/\d+$/
/** Deep enough for `DIR/broker-1/TIME/2`, and for one more folder above. */
const DEPTH_MAX = 4
/** The clocks of two hosts may differ by this much. */
const SKEW_MS_MAX = 600_000

export interface BackupPlace {
  disk: Disk
  clock: Clock
}

/** The backup of one broker, as its small files describe it. */
export interface BackupEntry extends BackupManifest {
  readonly path: string
  readonly nodeId: number
  /** The id and the UUID of its cluster, as text. */
  readonly cluster: string
  /** The copies of the broker's log directories, in the order of its `log.dirs`. */
  readonly folders: readonly UsedFolder[]
  /** False for a copy or a snapshot that `loggerhead backup` has not made. */
  readonly isPrepared: boolean
}

/** A backup whose metadata has been read. */
export interface StoredBackup extends BackupEntry {
  readonly metadata: MetadataImage
  /** Index of the folder that has the metadata log. */
  readonly metadataFolder: number
  /** Newest term of the metadata log, and its end. */
  readonly newestTerm: number
  readonly endOffset: number
  /** False if the broker ran alone. */
  readonly hasOthers: boolean
  /** The replicas in all folders, by `replicaKey`. */
  readonly replicas: ReadonlyMap<string, ReplicaCheckpoint & { readonly root: string }>
}

/** The copy of a partition in a backup. */
export interface PartitionSource {
  readonly backup: StoredBackup
  readonly replica: ReplicaImage
  readonly term: number
  readonly endOffset: number
}

/**
 * Returns one backup for each broker that the paths have any of. Of several in one folder, that is the newest
 * good one. Throws `DataFolderError` if the choice is not clear. `onSkipped` hears of newer ones that fail.
 */
export async function openBackups(
  place: BackupPlace,
  paths: readonly string[],
  onSkipped: (reason: string) => void,
): Promise<StoredBackup[]> {
  const chosen: BackupEntry[] = []
  for (const path of new Set(paths)) chosen.push(...(await chooseIn(place, path, onSkipped)))
  requireOneCluster(chosen)
  for (const [nodeId, [first, second]] of Map.groupBy(chosen, one => one.nodeId))
    if (second)
      throw new DataFolderError(
        `${first!.path} and ${second.path} are both backups of broker ${nodeId}: specify only one of them.`,
      )
  const backups: StoredBackup[] = []
  for (const entry of chosen) backups.push(await readBackup(place, entry))
  return backups
}

async function chooseIn({ disk, clock }: BackupPlace, path: string, onSkipped: (reason: string) => void) {
  if (!(await disk.exists(path))) throw new DataFolderError(`${path} does not exist.`)
  const { entries, unfinished, unreadable } = await listBackups(disk, path)
  for (const [broken, error] of unreadable) {
    // Its date and its broker are unknown, unless a schedule has named it.
    const displaces = (one: BackupEntry) => isLaterInSeries(one.path, broken) && one.problems.length === 0
    if (!entries.some(displaces)) throw error
    onSkipped(`${broken} is older, and cannot be read (${error.message})`)
  }
  if (entries.length === 0)
    throw new DataFolderError(
      unfinished.length > 0
        ? `${unfinished[0]} is an unfinished backup, and cannot be restored. Choose another one.`
        : `${path} contains no backup.`,
    )
  for (const one of unfinished) onSkipped(`${one} is an unfinished backup`)
  requireOneCluster(entries)
  return Array.from(Map.groupBy(entries, one => one.nodeId).values(), all => {
    const best = Math.max(
      0,
      all.findIndex(({ problems }) => problems.length === 0),
    )
    if (all.length > 1 && all[best]!.timeMs > clock.wall() + SKEW_MS_MAX)
      throw new DataFolderError(
        `${all[best]!.path} is dated in the future, so it may not be the newest backup. Check this ` +
          "machine's clock, or specify the backup to restore.",
      )
    for (const { path, problems } of all.slice(0, best)) onSkipped(`${path} is newer, but ${problems[0]}`)
    return all[best]!
  })
}

function isLaterInSeries(path: string, other: string): boolean {
  const isDated = (one: string) => SERIES_NAME.test(one.slice(one.lastIndexOf('/') + 1))
  return isDated(path) && isDated(other) && parentOf(path) === parentOf(other) && path > other
}

function requireOneCluster(entries: readonly BackupEntry[]): void {
  const clusters = Map.groupBy(entries, one => one.cluster)
  if (clusters.size < 2) return
  const examples = Array.from(clusters, ([cluster, [newest]]) => `${newest!.path} belongs to ${cluster}`)
  throw new DataFolderError(
    'these backups come from different clusters, or from before and after a restore: ' +
      `${examples.join('; ')}. Specify the backup to restore.`,
  )
}

/**
 * Lists the backups at or below a path, newest first, the paths of those that were interrupted, and the
 * errors of those that cannot be read.
 */
export async function listBackups(
  disk: Disk,
  path: string,
): Promise<{ entries: BackupEntry[]; unfinished: string[]; unreadable: Map<string, Error> }> {
  const unfinished: string[] = []
  const folders: UsedFolder[] = []
  const unreadable = new Map<string, Error>()
  const backupOf = (root: string) => (LOG_DIRECTORY.test(root) ? parentOf(root) : root)
  const search = async (root: string, depth: number): Promise<void> => {
    const names = await disk.list(root).catch(error => {
      if (depth > 0 && hasCode(error, 'ENOTDIR')) return [] as string[]
      throw error
    })
    if (root.endsWith(PARTIAL_SUFFIX) || names.includes(INCOMPLETE_FILE)) unfinished.push(root)
    else if (names.includes(META_FILE) || names.includes(CHECKPOINT_FILE))
      await requireIdentity(disk, root).then(
        identity => folders.push({ root, identity }),
        error => unreadable.set(backupOf(root), error),
      )
    else if (depth < DEPTH_MAX)
      for (const name of names) if (!isIgnoredFile(name)) await search(`${root}/${name}`, depth + 1)
  }
  await search(path, 0)
  const entries: BackupEntry[] = []
  for (const siblings of groupLogDirectories(folders.filter(({ root }) => !unreadable.has(backupOf(root)))))
    await readEntry(disk, siblings).then(
      entry => entries.push(entry),
      error => unreadable.set(backupOf(siblings[0]!.root), error),
    )
  return { entries: entries.sort((a, b) => b.timeMs - a.timeMs), unfinished, unreadable }
}

/** Groups the folders `1`, `2` and so on that are the different log directories of one broker. */
function groupLogDirectories(folders: readonly UsedFolder[]): UsedFolder[][] {
  const groups = Map.groupBy(folders, ({ root, identity }) =>
    LOG_DIRECTORY.test(root) ? `${parentOf(root)}\n${identity.nodeId}` : root,
  )
  return [...groups.values()].flatMap(group =>
    new Set(group.map(({ identity }) => identity.directoryId)).size === group.length
      ? [group.sort((a, b) => a.root.length - b.root.length)]
      : group.map(one => [one]),
  )
}

async function readEntry(disk: Disk, folders: readonly UsedFolder[]): Promise<BackupEntry> {
  let [timeMs, isPrepared] = [0, true]
  for (const { root } of folders) {
    const checkpoint = await readCheckpoint(disk, root)
    if (!checkpoint) throw new DataFolderError(`${root} is incomplete: it has no ${CHECKPOINT_FILE}.`)
    timeMs = Math.max(timeMs, checkpoint.timeMs ?? 0)
    isPrepared &&= checkpoint.isRestored === true && checkpoint.isClean
  }
  const { root, identity } = folders[0]!
  // If a broker has run on a backup, the manifest is out of date.
  const manifest = isPrepared ? await readManifest(disk, root) : undefined
  return {
    ...(manifest ?? { timeMs, isConsistent: false, problems: [] }),
    path: folders.length === 1 ? root : parentOf(root),
    nodeId: identity.nodeId,
    cluster: formatClusterIdentity(identity),
    folders,
    isPrepared,
  }
}

async function readBackup(place: BackupPlace, entry: BackupEntry): Promise<StoredBackup> {
  const { path, nodeId, folders } = entry
  for (const { root } of folders)
    await requireUnused(place.disk, root, 'loggerhead restore').catch(error => {
      if (error instanceof LockedError)
        throw new DataFolderError(
          `${error.message}, so it is not a backup. Create one with loggerhead backup.`,
        )
    })
  return readDirectories(place, folders, async directories => {
    const metadataFolder = directories.findIndex(one => one.holds(METADATA_LOG))
    const holder = directories[metadataFolder]
    if (!holder)
      throw new DataFolderError(
        `${path} is incomplete: it contains no metadata. If the broker has several log.dirs, specify the ` +
          'directory that contains all their copies.',
      )
    const { metadata, log } = await readMetadata(holder, {
      nodeId,
      levels: OWN_LEVELS,
      toleratesDamage: false,
    })
    const { term: newestTerm, endOffset } = holder.lossOf(METADATA_LOG) ?? log
    const replicas = directories.flatMap(({ root, replicas }) =>
      Array.from(replicas, one => {
        return [replicaKey(one.topicId.toString('base64url'), one.partition), { ...one, root }] as const
      }),
    )
    const hasOthers =
      replicaCountOf(holder.hardStateOf(METADATA_LOG)) > 1 ||
      (metadata.isReplicated && metadata.brokers.size > 1)
    return {
      ...entry,
      metadata,
      metadataFolder,
      newestTerm,
      endOffset,
      hasOthers,
      replicas: new Map(replicas),
    }
  })
}

/** Opens log directories for `read`. Whatever their recovery writes stays in memory. */
export function readDirectories<Result>(
  { disk: lower, clock }: BackupPlace,
  folders: readonly UsedFolder[],
  read: (directories: readonly LogDirectory[]) => Promise<Result>,
): Promise<Result> {
  return withOverlay(lower, async disk => {
    const directories: LogDirectory[] = []
    try {
      for (const folder of folders)
        directories.push(await openOffline({ disk, clock, ...folder }, { toleratesDamage: true }))
      return await read(directories)
    } finally {
      for (const directory of directories) await directory.close()
    }
  })
}
