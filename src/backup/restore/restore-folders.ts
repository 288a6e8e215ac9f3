/**
 * Fills the data folders of this machine from backups, so that their brokers only need to start.
 *
 *     lock and mark all folders ─► copy ─► prepare a plain copy ─► recover the cluster ─► remove the marks
 *
 * Invariants:
 * - A backup is only read.
 * - A folder is written only if it is empty, or has nothing but the work of an earlier restore.
 * - No broker starts on a folder that has the mark. So a restore that is killed at any point can be repeated.
 */
import { crc32c } from '../../base/crc32c.ts'
import {
  type Disk,
  fileSizeOf,
  hasCode,
  isIgnoredFile,
  parentOf,
  readIfExists,
  removeIfExists,
  replaceFile,
} from '../../base/disk.ts'
import type { Random } from '../../base/random.ts'
import { followRecovery, recoverQuorum } from '../../cluster/membership/recover-quorum.ts'
import { MetadataImage } from '../../cluster/metadata/metadata-image.ts'
import { METADATA_LOG, readChanges } from '../../cluster/metadata/metadata-log.ts'
import { encodeMetadataChange, type MetadataChange } from '../../cluster/metadata/metadata-records.ts'
import { buildBatch } from '../../protocol/record.ts'
import { hash } from '../../security/hashes.ts'
import { CHECKPOINT_FILE, readCheckpoint, writeCheckpoint } from '../../storage/directory/checkpoint.ts'
import { isLiveCopy } from '../../storage/directory/copied-directory.ts'
import {
  DataFolderError,
  hasNeverJoined,
  lockFolders,
  RESTORING_FILE,
  requireUnused,
} from '../../storage/directory/data-folder.ts'
import { META_FILE } from '../../storage/directory/folder-identity.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import { withDirectory } from '../../storage/directory/offline-directory.ts'
import { restoreCopy } from '../../storage/directory/restore-copy.ts'
import { JOURNAL_FOLDER } from '../../storage/journal/journal-files.ts'
import { KEEP_EVERYTHING } from '../../storage/log/log-settings.ts'
import { parseFolderName } from '../../storage/log/segment-names.ts'
import type { RetentionConfigs } from '../../tiering/format/retention-configs.ts'
import { topicConfigChanges } from '../expired-segments.ts'
import { type CopyWork, copyFile } from '../partition-backup.ts'
import { type RestorePlan, recoveryChanges } from './restore-plan.ts'
import { returnToPoint } from './restore-point.ts'
import type { StoredBackup } from './stored-backup.ts'

/** The mark gets this name when the folder is complete. */
const RESTORED_FILE = 'restored-from'
const HOLDER = 'loggerhead restore'
/** The files that a restore may leave in a folder before it has marked it. */
const OWN_FILES = ['.lock', '.lock-holder', `${RESTORING_FILE}.tmp`]
const CHANGES_PER_BATCH = 1_000

/** A broker of this machine. */
export interface RestoreTarget {
  readonly nodeId: number
  /** Its `log.dirs`, as absolute paths. */
  readonly roots: readonly string[]
}

export interface RestoreWork extends CopyWork {
  random: Random
  /** Settings that topics get in addition to their own, by the names of the topics. */
  topicConfigs?: ReadonlyMap<string, RetentionConfigs>
  /** Called when the files of a broker are copied, and before they are read again to prepare them. */
  onCopied?(roots: readonly string[]): void
}

/** A folder of a backup, and the data folder that gets its files. */
interface FolderCopy {
  readonly from: string
  readonly to: string
}

/**
 * Throws `DataFolderError` unless the plan can be carried out in these folders. Returns the number of bytes
 * to copy, or undefined if an earlier run has restored all of them from the same backups.
 */
export async function inspectTargets(
  disk: Disk,
  plan: RestorePlan,
  targets: readonly RestoreTarget[],
): Promise<number | undefined> {
  const copies = copiesOf(plan, targets)
  const sources = plan.backups.flatMap(({ folders }) => folders.map(({ root }) => root))
  let restored = 0
  for (const root of targets.flatMap(({ roots }) => roots)) {
    const nested = sources.find(one => `${one}/`.startsWith(`${root}/`) || root.startsWith(`${one}/`))
    if (nested)
      throw new DataFolderError(
        `the data directory ${root} overlaps the backup ${nested}: choose another one.`,
      )
    await requireUnused(disk, root, HOLDER)
    if (!copies.some(({ to }) => to === root)) {
      if (!(await hasNeverJoined(disk, root))) await requireEmpty(disk, root)
    } else if (await isRestored(disk, root, plan)) restored++
    else await requireWritable(disk, root)
  }
  if (restored > 0 && restored === copies.length) return undefined
  let total = 0
  for (const { from, to } of copies) {
    const bytes = await sizeOf(disk, from)
    await requireRoom(disk, to, bytes)
    total += bytes
  }
  return total
}

/** Restores the brokers that have a backup in the plan. The folders of the others stay empty. */
export async function restoreFolders(
  work: RestoreWork,
  plan: RestorePlan,
  targets: readonly RestoreTarget[],
): Promise<void> {
  const { disk } = work
  const roots = copiesOf(plan, targets).map(({ to }) => to)
  const locks = await lockFolders(disk, roots, HOLDER)
  try {
    // A broker may have run since the inspection.
    for (const root of roots) if (!(await isRestored(disk, root, plan))) await requireWritable(disk, root)
    for (const root of roots) await replaceFile(disk, `${root}/${RESTORING_FILE}`, Buffer.from(labelOf(plan)))
    for (const root of roots) await clear(disk, root)
    for (const backup of plan.backups) {
      const target = targets.find(({ nodeId }) => nodeId === backup.nodeId)
      if (target) await restoreBroker(work, plan, backup, target.roots)
    }
    for (const root of roots)
      await replaceFile(disk, `${root}/${RESTORING_FILE}`, await receiptOf(disk, root, plan))
    for (const root of roots) {
      await disk.rename(`${root}/${RESTORING_FILE}`, `${root}/${RESTORED_FILE}`)
      await disk.syncDirectory(root)
    }
  } finally {
    for (const lock of locks) await lock.release()
  }
}

function copiesOf({ backups }: RestorePlan, targets: readonly RestoreTarget[]): FolderCopy[] {
  return targets.flatMap(({ nodeId, roots }) => {
    const backup = backups.find(one => one.nodeId === nodeId)
    if (!backup) return []
    const { path, folders } = backup
    if (folders.length !== roots.length)
      throw new DataFolderError(
        `${path} has ${folders.length} log ${folders.length === 1 ? 'directory' : 'directories'}, but ` +
          `log.dirs is ${roots}. Specify the same number of directories with --data, separated by commas.`,
      )
    return folders.map(({ root }, index) => ({ from: root, to: roots[index]! }))
  })
}

async function restoreBroker(
  work: RestoreWork,
  plan: RestorePlan,
  backup: StoredBackup,
  roots: readonly string[],
): Promise<void> {
  const { disk, clock } = work
  const folders = backup.folders.map(({ identity }, index) => ({
    disk,
    clock,
    root: roots[index]!,
    identity,
  }))
  for (const [index, { root: from }] of backup.folders.entries()) {
    const to = roots[index]!
    for (const name of await listNeeded(disk, from)) await copyTree(work, `${from}/${name}`, `${to}/${name}`)
    await disk.syncDirectory(to)
  }
  work.onCopied?.(roots)
  for (const [index, { root: from, identity }] of backup.isPrepared ? [] : backup.folders.entries()) {
    const wasLive = await isLiveCopy(disk, from, identity)
    await restoreCopy(folders[index]!, { wasLive, onPartition: () => work.onBytes(0) })
  }
  if (plan.point && backup !== plan.primary)
    for (const root of roots) await returnToPoint(disk, root, backup.nodeId, plan.point)
  const holder = folders[backup.metadataFolder]!
  const { topicConfigs = new Map() } = work
  const configure = (metadata: MetadataImage) => topicConfigChanges(metadata, topicConfigs)
  if (!backup.hasOthers) {
    if (topicConfigs.size === 0) return
    return withDirectory(holder, async directory => {
      for (const { topic, ...replica } of [...directory.replicas])
        await directory.openLog(replica, topic, KEEP_EVERYTHING)
      await directory.start()
      await appendChanges(directory, configure, clock.wall())
    })
  }
  const clusterUuid = sharedUuidOf(plan)
  if (plan.backups.length > 1) await beginGeneration(disk, holder.root, clock.wall())
  if (backup === plan.primary) {
    await recoverQuorum(holder, async () => true, work.random, {
      clusterUuid: plan.backups.length > 1 ? clusterUuid : undefined,
      async prepare(directory) {
        const recover = (metadata: MetadataImage) => [
          ...recoveryChanges(plan, metadata),
          ...configure(metadata),
        ]
        await appendChanges(directory, recover, clock.wall())
        directory.rollback.isPrimary = true
      },
    })
  } else {
    // With a common point, the newer metadata of this backup is given up on purpose.
    const { newestTerm, endOffset } = plan.point ? backup : plan.primary
    const point = { clusterUuid, formerUuid: holder.identity.clusterUuid, newestTerm, endOffset }
    await followRecovery(holder, point, async () => true)
  }
}

/** Each restore of the same backups has the same UUID, so only this tells their folders apart. */
async function beginGeneration(disk: Disk, root: string, wallMs: number): Promise<void> {
  const checkpoint = (await readCheckpoint(disk, root))!
  const generation = Math.max((checkpoint.rollback?.generation ?? 0) + 1, Math.floor(wallMs))
  const rollback = { ...checkpoint.rollback, generation, restoredGeneration: generation }
  await writeCheckpoint(disk, root, { ...checkpoint, rollback })
}

/** Appends changes to the metadata log. They take effect when the broker starts. */
async function appendChanges(
  directory: LogDirectory,
  changesOf: (metadata: MetadataImage) => MetadataChange[],
  timestamp: number,
): Promise<void> {
  const log = directory.findLog(METADATA_LOG)!
  // The metadata is read again, because the preparation of a live copy may have cut it.
  const metadata = new MetadataImage()
  await readChanges(log, changes => metadata.replayAll(changes))
  const records = changesOf(metadata).map(one => ({ ...encodeMetadataChange(one), timestamp }))
  // The brokers of other backups may have different records of the present term at these offsets.
  await directory.beginTerm(log)
  for (let at = 0; at < records.length; at += CHANGES_PER_BATCH)
    await log.append(buildBatch(records.slice(at, at + CHANGES_PER_BATCH)), log.term).flight.committed
}

/** Several hosts restore their backups on their own, so the new UUID must follow from the backups. */
function sharedUuidOf(plan: RestorePlan): string {
  return hash('sha256', Buffer.from(labelOf(plan)))
    .subarray(0, 16)
    .toString('base64url')
}

/** Names the backups without their paths, which may differ from host to host. */
function labelOf({ backups }: RestorePlan): string {
  return backups
    .map(({ nodeId, cluster, timeMs }) => `broker ${nodeId} of ${cluster} at ${new Date(timeMs).toJSON()}\n`)
    .join('')
}

/** Every start of a broker replaces the checkpoint, so the receipt fits only an unused folder. */
async function receiptOf(disk: Disk, root: string, plan: RestorePlan): Promise<Buffer> {
  const checkpoint = (await readIfExists(disk, `${root}/${CHECKPOINT_FILE}`)) ?? Buffer.alloc(0)
  return Buffer.from(`${labelOf(plan)}checkpoint ${crc32c(checkpoint, 0, checkpoint.length)}\n`)
}

async function isRestored(disk: Disk, root: string, plan: RestorePlan): Promise<boolean> {
  if (await disk.exists(`${root}/${RESTORING_FILE}`)) return false
  const receipt = await readIfExists(disk, `${root}/${RESTORED_FILE}`)
  return receipt?.equals(await receiptOf(disk, root, plan)) ?? false
}

async function requireWritable(disk: Disk, root: string): Promise<void> {
  if (!(await disk.exists(`${root}/${RESTORING_FILE}`))) await requireEmpty(disk, root)
}

async function requireEmpty(disk: Disk, root: string): Promise<void> {
  const names = (await disk.exists(root)) ? await disk.list(root) : []
  if (names.every(name => isIgnoredFile(name) || OWN_FILES.includes(name))) return
  throw new DataFolderError(
    `${root} is not empty, and a restore never overwrites data. Stop all brokers, move the directory or ` +
      'its contents aside, and run this command again.',
  )
}

/** Removes the work of an earlier restore. Other files stay: somebody may have put them there since. */
async function clear(disk: Disk, root: string): Promise<void> {
  await removeIfExists(disk, `${root}/${RESTORED_FILE}`)
  for (const name of await listNeeded(disk, root)) await disk.removeDirectory(`${root}/${name}`)
}

/** Lists what a broker needs of a folder. It rebuilds the rest, such as the storage engines. */
export async function listNeeded(disk: Disk, root: string): Promise<string[]> {
  const isNeeded = (name: string) =>
    [META_FILE, CHECKPOINT_FILE, JOURNAL_FOLDER].includes(name) ||
    name.endsWith('-offset-checkpoint') ||
    parseFolderName(name)?.stage === 'live'
  return (await disk.list(root)).filter(isNeeded)
}

/** Lists a folder. Returns undefined for a file. */
function listIfFolder(disk: Disk, path: string): Promise<string[] | undefined> {
  return disk.list(path).catch(error => (hasCode(error, 'ENOTDIR') ? undefined : Promise.reject(error)))
}

async function copyTree(work: CopyWork, from: string, to: string): Promise<void> {
  const names = await listIfFolder(work.disk, from)
  if (!names) return copyFile(work, from, to)
  await work.disk.makeDirectory(to)
  for (const name of names) await copyTree(work, `${from}/${name}`, `${to}/${name}`)
  await work.disk.syncDirectory(to)
}

/** Returns the size of what `listNeeded` finds in a folder. */
async function sizeOf(disk: Disk, root: string): Promise<number> {
  let bytes = 0
  const add = async (path: string): Promise<void> => {
    const names = await listIfFolder(disk, path)
    if (!names) bytes += await fileSizeOf(disk, path)
    for (const name of names ?? []) await add(`${path}/${name}`)
  }
  for (const name of await listNeeded(disk, root)) await add(`${root}/${name}`)
  return bytes
}

async function requireRoom(disk: Disk, root: string, bytes: number): Promise<void> {
  let existing = root
  while (existing !== '/' && !(await disk.exists(existing))) existing = parentOf(existing)
  const freed = existing === root ? await sizeOf(disk, root) : 0
  const availableBytes = (await disk.space(existing)).availableBytes + freed
  if (bytes <= availableBytes) return
  const megabytes = (count: number) => Math.ceil(count / 2 ** 20)
  throw new DataFolderError(
    `${root} has ${megabytes(availableBytes)} MiB of free space, but the backup requires ` +
      `${megabytes(bytes)} MiB. Free some space, or choose another directory.`,
  )
}
