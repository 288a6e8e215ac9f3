/**
 * Finds out who owns a data folder, and locks the folder for one broker.
 *
 * - A folder counts as new only if it has no partitions. A folder that another program wrote is refused and
 *   not changed.
 * - All folders are read before any of them is written. If one folder is refused, the other folders are not
 *   changed either.
 * - If a folder of Loggerhead has lost its `meta.properties`, the file is restored from the checkpoint.
 */
import { type ClusterIdentity, formatClusterIdentity } from '../../base/cluster-identity.ts'
import {
  type DirectoryLock,
  type Disk,
  LockedError,
  makeDurableDirectory,
  readIfExists,
  replaceFile,
} from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import type { Random } from '../../base/random.ts'
import { newUuid } from '../../protocol/uuid.ts'
import { listJournalFiles } from '../journal/journal-files.ts'
import { PARTITION_METADATA_FILE } from '../log/partition-metadata.ts'
import { parseFolderName, parseSegmentName } from '../log/segment-names.ts'
import { readCheckpoint } from './checkpoint.ts'
import {
  FORMAT_VERSION,
  type FolderIdentity,
  formatMetaProperties,
  META_FILE,
  parseMetaProperties,
} from './folder-identity.ts'

/** Name of the file that marks an unfinished backup. */
export const INCOMPLETE_FILE = 'backup-incomplete'
/** Name of the file that marks a folder which `loggerhead restore` has not finished. */
export const RESTORING_FILE = 'restore-incomplete'
const KAFKA_BOOTSTRAP_FILE = 'bootstrap.checkpoint'

export interface DataFolder {
  root: string
  identity: FolderIdentity
  lock: DirectoryLock
  /** True if an earlier start has given the folder its id. */
  wasUsed: boolean
}

/** A folder that an earlier start has given its id. */
export type UsedFolder = Pick<DataFolder, 'root' | 'identity'>

/** Thrown if a folder cannot be used. The message says why, and what the operator can do. */
export class DataFolderError extends Error {
  override name = 'DataFolderError'
}

/** Thrown if the other brokers belong to another cluster than the folders of this one. */
export class ForeignFolderError extends DataFolderError {}

/** Thrown if the folder of a node of a cluster is started without that cluster. */
export class NotSingleError extends DataFolderError {}

/** Throws if the folder belongs to a cluster with this number of brokers, but its broker shall run alone. */
export function requireStandalone(root: string, brokers: number): void {
  if (brokers < 2) return
  throw new NotSingleError(
    `${root} belongs to a cluster of ${brokers} nodes. Start it as before: with --nodes ${brokers}, or with the cluster secret and controller.quorum.voters or controller.quorum.bootstrap.servers. If it is a backup, use loggerhead restore.`,
  )
}

export interface OpenFoldersOptions {
  nodeId: number
  /** The cluster that the folders must belong to. If undefined, any cluster is accepted. */
  clusterId: string | undefined
  /**
   * The place where `clusterId` was configured, for error messages. Examples: `CLUSTER_ID`,
   * `server.properties:3`.
   */
  clusterIdOrigin?: string | undefined
  /**
   * The provisional cluster id for new folders if `clusterId` is undefined. Folders that have a final id keep
   * it. If this is undefined too, new folders get a random id, which is final.
   */
  newClusterId?: string | undefined
  /** Name of this process. If another process finds the folder locked, its error message shows this name. */
  holder: string
  /** Called before any file is changed. Rejects to refuse the folders. */
  inspect?: (folders: readonly UsedFolder[]) => Promise<void>
  random: Random
  logger: Logger
}

export type FolderOwner =
  | { kind: 'none' }
  /**
   * `isLost` is true if `meta.properties` is missing or damaged, and the identity comes from the checkpoint.
   */
  | { kind: 'loggerhead'; identity: FolderIdentity; isLost: boolean }
  /**
   * Apache Kafka or another program wrote the folder. `hasMeta` is false if no `meta.properties` says which
   * program.
   */
  | { kind: 'other'; hasMeta: boolean }

/** Locks the folders of one broker, and assigns an identity to each new folder. */
export async function openDataFolders(
  disk: Disk,
  roots: readonly string[],
  options: OpenFoldersOptions,
): Promise<DataFolder[]> {
  // The folders are checked before they are locked, because locking creates files, and a refused folder must
  // not change.
  const owners = await identify(disk, roots, options)
  const used = owners.flatMap((owner, index) =>
    owner ? { root: roots[index]!, identity: owner.identity } : [],
  )
  await options.inspect?.(used).catch(async error => {
    // The files of a running broker change while they are read, and may look damaged.
    for (const { root } of used) await requireUnused(disk, root, options.holder)
    throw error
  })
  const locks = await lockFolders(disk, roots, options.holder)
  try {
    const found = await identify(disk, roots, options)
    const { nodeId, random, logger } = options
    const finalId = options.clusterId ?? found.find(isFinal)?.identity.clusterId
    const clusterId = finalId ?? options.newClusterId ?? newUuid(random)
    const isProvisional = finalId === undefined && options.newClusterId !== undefined
    const clusterUuid = findLeading(found)?.identity.clusterUuid
    const shared = {
      clusterId,
      nodeId,
      ...(isProvisional && { isProvisional }),
      ...(clusterUuid && { clusterUuid }),
    }
    const folders = roots.map((root, index): DataFolder => {
      const directoryId = found[index]?.identity.directoryId ?? newUuid(random)
      return {
        root,
        identity: { ...shared, directoryId },
        lock: locks[index]!,
        wasUsed: found[index] !== undefined,
      }
    })
    const isReplacing = (index: number) => found[index]?.identity.formerUuid !== undefined
    // The folder that vouches for the former UUID of the others is the last to be written.
    for (const index of [...roots.keys()].sort((a, b) => Number(isReplacing(a)) - Number(isReplacing(b)))) {
      const [owner, { root, identity }] = [found[index], folders[index]!]
      if (owner?.isLost) {
        const text = `${root}/${META_FILE} was missing or corrupt, and was restored from the checkpoint`
        logger.warn({ event: 'identity-restored', directory: root }, text)
      }
      const isStored = isFinal(owner) && !owner.isLost && owner.identity.clusterUuid === clusterUuid
      if (!isStored || isReplacing(index)) await writeIdentity(disk, root, identity)
    }
    return folders
  } catch (error) {
    for (const lock of locks) await lock.release()
    throw error
  }
}

/**
 * Stores the final identity of a cluster in all folders of a broker. If the power fails in between, the next
 * start finds that the folders belong together, and completes the change.
 */
export async function storeCluster(
  disk: Disk,
  folders: readonly DataFolder[],
  { clusterId, clusterUuid }: ClusterIdentity,
): Promise<void> {
  const write = async (folder: DataFolder, formerUuid?: string) => {
    const { nodeId, directoryId } = folder.identity
    const identity = { clusterId, nodeId, directoryId, ...(clusterUuid && { clusterUuid }) }
    await writeIdentity(disk, folder.root, { ...identity, formerUuid })
    folder.identity = identity
  }
  const [first, ...others] = folders
  const formerUuid = others[0]?.identity.clusterUuid
  await write(first!, formerUuid)
  for (const folder of others) await write(folder)
  if (formerUuid !== undefined) await write(first!)
}

export async function writeIdentity(disk: Disk, root: string, identity: FolderIdentity): Promise<void> {
  await replaceFile(disk, `${root}/${META_FILE}`, formatMetaProperties(identity))
}

/** Returns the identity of a folder that Loggerhead wrote. Throws DataFolderError for any other folder. */
export async function requireIdentity(disk: Disk, root: string): Promise<FolderIdentity> {
  const owner = await findFolderOwner(disk, root)
  if (owner.kind === 'loggerhead') return owner.identity
  if (owner.kind === 'other') throw await refusalOf(disk, root, owner)
  if (await disk.exists(`${root}/1/${META_FILE}`))
    throw new DataFolderError(
      `${root} contains one data directory per broker: specify one of them, such as ${root}/1.`,
    )
  throw new DataFolderError(`${root} is not a data directory: it contains no ${META_FILE}.`)
}

/** Throws `LockedError` if a process has locked the folder. Changes no file. */
export async function requireUnused(disk: Disk, root: string, holder: string): Promise<void> {
  if (await disk.exists(`${root}/.lock`)) await (await disk.lock(root, holder, { isShared: true })).release()
}

/** Locks all folders. If one of them cannot be locked, none stays locked. */
export async function lockFolders(
  disk: Disk,
  roots: readonly string[],
  holder: string,
): Promise<DirectoryLock[]> {
  const locks: DirectoryLock[] = []
  for (const root of roots) {
    try {
      await makeDurableDirectory(disk, root)
      locks.push(await disk.lock(root, holder))
    } catch (error) {
      const hadLocks = locks.length > 0
      for (const lock of locks) await lock.release()
      if (hadLocks && error instanceof LockedError) await refuseTwoNames(disk, root, holder)
      throw error
    }
  }
  return locks
}

/**
 * Throws a clearer error if `log.dirs` contains the same folder under two names. The caller failed to lock
 * the folder and has released its own locks. If the folder can be locked now, the caller itself had locked it
 * under the other name.
 */
async function refuseTwoNames(disk: Disk, root: string, holder: string): Promise<void> {
  const lock = await disk.lock(root, holder).catch(() => undefined)
  if (!lock) return
  await lock.release()
  throw new DataFolderError(
    `${root} appears in log.dirs twice, under different names. List each directory once.`,
  )
}

/**
 * Finds out which program wrote a data folder. Throws DataFolderError if this cannot be determined, if a
 * newer version of Loggerhead wrote the folder, or if the folder is an unfinished backup or restore.
 */
export async function findFolderOwner(disk: Disk, root: string): Promise<FolderOwner> {
  if (await disk.exists(`${root}/${INCOMPLETE_FILE}`)) {
    throw new DataFolderError(
      `${root} is an unfinished backup. Run \`loggerhead backup\` again with an empty directory.`,
    )
  }
  if (await disk.exists(`${root}/${RESTORING_FILE}`))
    throw new DataFolderError(`${root} is an unfinished restore. Run \`loggerhead restore\` again.`)
  const bytes = await readIfExists(disk, `${root}/${META_FILE}`)
  const meta = bytes && parseMetaProperties(bytes)
  if (meta?.writer === 'loggerhead') {
    const { writer, ...identity } = meta
    return { kind: 'loggerhead', identity, isLost: false }
  }
  if (meta?.writer === 'newer') {
    throw new DataFolderError(
      `${root} has format version ${meta.formatVersion}, but this version of Loggerhead supports format version ${FORMAT_VERSION}. Start the version that wrote it.`,
    )
  }
  if (!(await disk.exists(root))) return { kind: 'none' }
  const checkpoint = await readCheckpoint(disk, root)
  const hasJournal = (await listJournalFiles(disk, `${root}/journal`)).length > 0
  if ((checkpoint || hasJournal) && meta?.writer === 'kafka') {
    throw new DataFolderError(
      `${root} contains Loggerhead data, but its ${META_FILE} was written by Apache Kafka. Remove that file and start again: the correct one will be restored from the checkpoint.`,
    )
  }
  if (checkpoint?.identity) return { kind: 'loggerhead', identity: checkpoint.identity, isLost: true }
  if (checkpoint || hasJournal) {
    throw new DataFolderError(
      `${root} was written by Loggerhead, but its ${META_FILE} is ${bytes ? 'corrupt' : 'missing'}, and no checkpoint contains a copy. Restore the file from a backup.`,
    )
  }
  if (meta?.writer === 'kafka') return { kind: 'other', hasMeta: true }
  const hasPartitions = (await listPartitionFolders(disk, root)).length > 0
  return hasPartitions ? { kind: 'other', hasMeta: false } : { kind: 'none' }
}

/**
 * Lists the folders that have the name and the files of a partition, whether Kafka or Loggerhead wrote them.
 */
export async function listPartitionFolders(disk: Disk, root: string): Promise<string[]> {
  const folders: string[] = []
  for (const folder of await disk.list(root)) {
    if (!parseFolderName(folder)) continue
    // A file can have a name like a partition folder. Listing it fails, and it is skipped.
    const names = await disk.list(`${root}/${folder}`).catch(() => [])
    if (names.some(name => name === PARTITION_METADATA_FILE || parseSegmentName(name))) folders.push(folder)
  }
  return folders
}

type Owned = Extract<FolderOwner, { kind: 'loggerhead' }>

/**
 * Returns the identity that Loggerhead has stored for each folder, or undefined for a new folder. Throws if a
 * folder belongs to another node or cluster, or if another program wrote it.
 */
async function identify(
  disk: Disk,
  roots: readonly string[],
  options: OpenFoldersOptions,
): Promise<(Owned | undefined)[]> {
  const owners: (Owned | undefined)[] = []
  for (const root of roots) {
    const owner = await findFolderOwner(disk, root)
    if (owner.kind === 'other') throw await refusalOf(disk, root, owner)
    owners.push(owner.kind === 'loggerhead' ? owner : undefined)
  }
  for (const [index, owner] of owners.entries()) {
    if (!owner) continue
    await requireSame(disk, roots[index]!, owner, options)
    const before = owners.findIndex(isFinal)
    if (isFinal(owner) && owner.identity.clusterId !== owners[before]!.identity.clusterId)
      throw notSiblings(roots[before]!, owners[before]!.identity, roots[index]!, owner.identity)
    const { directoryId } = owner.identity
    const twin = owners.findIndex(one => one?.identity.directoryId === directoryId)
    if (twin === index) continue
    throw new DataFolderError(
      `${roots[twin]} and ${roots[index]} are the same directory, or one is a copy of the other (directory.id=${directoryId}). List only one of them in log.dirs.`,
    )
  }
  await requireOneUuid(disk, roots, owners)
  return owners
}

/** Finds the folder whose cluster UUID counts for all folders of the broker. */
function findLeading(owners: readonly (Owned | undefined)[]): Owned | undefined {
  return owners.find(one => one?.identity.formerUuid) ?? owners.find(one => one?.identity.clusterUuid)
}

/** Throws if the folders are from different clusters, although their cluster id is the same. */
async function requireOneUuid(
  disk: Disk,
  roots: readonly string[],
  owners: readonly (Owned | undefined)[],
): Promise<void> {
  const leading = findLeading(owners)
  if (!leading) return
  const leadingRoot = roots[owners.indexOf(leading)]!
  const { clusterUuid, formerUuid } = leading.identity
  const metadataOf = async (root: string) => (await readCheckpoint(disk, root))?.metadataIn
  // A folder has no UUID if it is empty, or if the broker stopped while it stored its first one. In the
  // second case, the folder was last used with the same metadata as the others.
  const mayLackUuid = async (root: string) =>
    (await listPartitionFolders(disk, root)).length === 0 ||
    (await metadataOf(root)) === (await metadataOf(leadingRoot))
  for (const [index, owner] of owners.entries()) {
    if (!owner) continue
    const own = owner.identity.clusterUuid
    if (own === undefined ? await mayLackUuid(roots[index]!) : own === clusterUuid || own === formerUuid)
      continue
    throw notSiblings(leadingRoot, leading.identity, roots[index]!, owner.identity)
  }
}

/** Returns whether a node has only waited for a cluster in this folder, and has stored nothing there. */
export async function hasNeverJoined(disk: Disk, root: string): Promise<boolean> {
  const bytes = await readIfExists(disk, `${root}/${META_FILE}`)
  const meta = bytes && parseMetaProperties(bytes)
  if (meta?.writer !== 'loggerhead' || !meta.isProvisional) return false
  // Earlier builds stored records before they made the cluster id final.
  const replicas = (await readCheckpoint(disk, root))?.replicas ?? []
  if (replicas.some(({ voters }) => voters.members.length > 0)) return false
  return (await listPartitionFolders(disk, root)).length === 0
}

/** Returns whether a folder belongs to a cluster for good. */
function isFinal(owner: Owned | undefined): owner is Owned {
  return owner !== undefined && !owner.identity.isProvisional
}

/** Returns whether Apache Kafka has formatted a folder, but has never run in it. */
async function isOnlyFormatted(disk: Disk, root: string): Promise<boolean> {
  const names = await disk.list(root)
  if (!names.includes(KAFKA_BOOTSTRAP_FILE)) return false
  const formatted = [META_FILE, KAFKA_BOOTSTRAP_FILE, '__cluster_metadata-0', 'lost+found']
  return (
    names.every(name => formatted.includes(name)) && (await listPartitionFolders(disk, root)).length === 0
  )
}

async function refusalOf(
  disk: Disk,
  root: string,
  { hasMeta }: { hasMeta: boolean },
): Promise<DataFolderError> {
  if (await isOnlyFormatted(disk, root))
    return new DataFolderError(
      `${root} was formatted for Apache Kafka and contains no records. Loggerhead needs no format step: empty the directory and start again. To keep the cluster id, set loggerhead.cluster.id.`,
    )
  return new DataFolderError(
    hasMeta
      ? `${root} was written by Apache Kafka. Run \`loggerhead import ${root}\` to import it, or choose an empty directory (log.dirs).`
      : `${root} contains partitions, but no complete ${META_FILE} that shows what wrote them. If Apache Kafka wrote them, run \`loggerhead import ${root}\` to import them. Otherwise, choose an empty directory (log.dirs).`,
  )
}

async function requireSame(
  disk: Disk,
  root: string,
  owner: Owned,
  wanted: OpenFoldersOptions,
): Promise<void> {
  const { identity: found } = owner
  // A node that was refused because of its id has never joined, and must be able to choose another one.
  if (found.nodeId !== wanted.nodeId && !(await hasNeverJoined(disk, root))) {
    // In a cluster, another node.id would make two brokers of the same id.
    const remedy =
      wanted.newClusterId === undefined
        ? `Set node.id=${found.nodeId} or choose another directory.`
        : `Start node ${wanted.nodeId} with its own directory or an empty one (log.dirs).`
    throw new DataFolderError(
      `${root} belongs to node ${found.nodeId}, but node.id is ${wanted.nodeId}. ${remedy}`,
    )
  }
  if (wanted.clusterId !== undefined && isFinal(owner) && found.clusterId !== wanted.clusterId) {
    const setting = `loggerhead.cluster.id${wanted.clusterIdOrigin ? ` (${wanted.clusterIdOrigin})` : ''}`
    throw new DataFolderError(
      `${root} belongs to cluster ${found.clusterId}, not to ${wanted.clusterId}. Remove the setting ${setting}, or choose another directory (log.dirs).`,
    )
  }
}

function notSiblings(
  first: string,
  one: FolderIdentity,
  second: string,
  other: FolderIdentity,
): DataFolderError {
  return new DataFolderError(
    `${first} belongs to ${formatClusterIdentity(one)}, and ${second} to ${formatClusterIdentity(other)}. All directories in log.dirs must belong to the same cluster: move the wrong one aside, and replace it with the right one or an empty one.`,
  )
}
