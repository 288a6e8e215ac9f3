/**
 * Imports the data folders of an Apache Kafka broker that is stopped.
 *
 * First, all folders are read and checked. Then Loggerhead's metadata log is written next to Kafka's files,
 * and `kafka-files.ts` replaces Kafka's metadata log with it. The partitions stay where they are. The next
 * start reads all their records once, as after a crash.
 */
import type { Clock } from '../../base/clock.ts'
import { CorruptionError, type Disk, readIfExists } from '../../base/disk.ts'
import type { Random } from '../../base/random.ts'
import { newDecoySecret } from '../../cluster/controller/credential-alteration.ts'
import { MetadataImage, type TopicImage } from '../../cluster/metadata/metadata-image.ts'
import { METADATA_TOPIC_ID, MetadataLog } from '../../cluster/metadata/metadata-log.ts'
import type { MetadataChange } from '../../cluster/metadata/metadata-records.ts'
import { Replica } from '../../cluster/replica/replica.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { newUuid } from '../../protocol/uuid.ts'
import type { Config } from '../../settings/load.ts'
import {
  DataFolderError,
  findFolderOwner,
  listPartitionFolders,
  lockFolders,
} from '../../storage/directory/data-folder.ts'
import {
  type FolderIdentity,
  META_FILE,
  parseMetaProperties,
} from '../../storage/directory/folder-identity.ts'
import { withDirectory } from '../../storage/directory/offline-directory.ts'
import { syncCopy } from '../../storage/directory/sync-copy.ts'
import { DEFAULT_LOG_SETTINGS } from '../../storage/log/log-settings.ts'
import { readPartitionMetadata, writePartitionMetadata } from '../../storage/log/partition-metadata.ts'
import { folderName, parseFolderName } from '../../storage/log/segment-names.ts'
import { type ExpiryChoice, settleExpiry } from '../expired-records.ts'
import { findExpiringTopics, topicConfigChanges } from '../expired-segments.ts'
import { type FoundPartition, type ImportPlan, planImport } from './import-plan.ts'
import {
  type FolderTakeover,
  isHalfImported,
  METADATA_FOLDER,
  restoreKafka,
  stagingFolder,
  takeOverFolders,
  wasImported,
} from './kafka-files.ts'
import { type KafkaMetadata, readKafkaMetadata } from './kafka-metadata.ts'
import { forgetShareEpochs } from './share-epochs.ts'

/** The folders to import, and values that are used if the folders lack them. */
export interface ImportOptions {
  /** Called for each folder of a partition that is looked at, with the number of those before, and of all. */
  onPartition?(done: number, total: number): void
  disk: Disk
  clock: Clock
  random: Random
  /** All folders in `log.dirs` of the Kafka broker. */
  roots: readonly string[]
  /** `metadata.log.dir`, if it is not one of `roots`. The import does not change this folder. */
  metadataRoot?: string | undefined
  /** Node id that is used if no folder has a `meta.properties` of Kafka. */
  nodeId: number
  hasServerProperties: boolean
  /** The settings with which the broker will start, and what to do with the records that they expire. */
  expiry?: { config: Config; choice: ExpiryChoice | undefined }
}

/** Result of an import, for the user. */
export interface KafkaImportResult extends ImportPlan {
  clusterId: string
  nodeId: number
  hasMetadata: boolean
  /** Number of access rules. */
  accessRules: number
  /** Number of users with a password. */
  users: number
  /** Topics whose retention limits were removed, because they would have deleted records at once. */
  unlimited: string[]
}

const HOLDER = 'loggerhead import'
/** Number of metadata records in one batch. */
const CHANGES_AT_ONCE = 500

/**
 * Imports the folders. If this is not possible, throws a `DataFolderError` before any of Kafka's files has
 * changed.
 */
export async function importKafka(options: ImportOptions): Promise<KafkaImportResult> {
  const { disk, roots } = options
  await requireFolders(disk, roots)
  for (const root of roots) await requireKafkaFiles(disk, root)
  const locks = await lockFolders(disk, roots, HOLDER)
  try {
    await undoInterrupted(disk, roots)
    const folders = await identify(options)
    const found = await findPartitions(options, folders)
    requireOnce(found)
    const metadata = await findMetadata(disk, options.metadataRoot ?? folders[0]!.root)
    const { nodeId, clusterId } = folders[0]!.identity
    const plan = planImport({
      metadata,
      found,
      nodeId,
      hasServerProperties: options.hasServerProperties,
      nowMs: options.clock.wall(),
      newTopicId: () => newUuid(options.random),
    })
    const keeping = await keepExpired(options, plan, found)
    for (const { path, topicId } of plan.missingIds)
      await writePartitionMetadata(disk, path, Buffer.from(topicId, 'base64url'))
    const users = [...(metadata?.image.credentials.users ?? [])].length
    const secrets = users > 0 ? [newDecoySecret(options.random)] : []
    await writeMetadata(options, folders[0]!, [...secrets, ...plan.changes, ...keeping.changes])
    for (const root of roots) await forgetShareEpochs(disk, root)
    for (const root of roots) await syncCopy(disk, root)
    await takeOverFolders(disk, folders)
    return {
      ...plan,
      nodeId,
      clusterId,
      hasMetadata: metadata !== undefined,
      accessRules: metadata?.image.acls.count ?? 0,
      users,
      unlimited: keeping.topics,
    }
  } finally {
    for (const lock of locks) await lock.release()
  }
}

/** Kafka may have been stopped for weeks, and these folders are the only copy of its records. */
async function keepExpired(
  { disk, clock, expiry }: ImportOptions,
  plan: ImportPlan,
  found: readonly FoundPartition[],
) {
  const metadata = new MetadataImage()
  metadata.replayAll(plan.changes)
  const paths = new Map(found.map(one => [folderName(one.topic, one.index), one.path]))
  for (const [name, path] of paths) if (plan.strays.includes(path)) paths.delete(name)
  const folderOf = ({ name }: TopicImage, index: number) => paths.get(folderName(name, index))
  const stored = { disk, nowMs: clock.wall(), metadata, folderOf }
  const kept = settleExpiry(
    expiry ? await findExpiringTopics({ ...stored, config: expiry.config }) : [],
    expiry?.choice,
  )
  return { topics: [...kept.keys()], changes: topicConfigChanges(metadata, kept) }
}

/** Throws if a folder does not exist. Without this check, locking the folder would create it. */
export async function requireFolders(disk: Disk, roots: readonly string[]): Promise<void> {
  for (const root of roots) {
    if (!(await disk.exists(root))) throw new DataFolderError(`${root} does not exist.`)
  }
}

/**
 * Throws if Apache Kafka cannot have written a folder. Without this check, an import of any other folder
 * would add files to it. `meta.properties` alone may be missing.
 */
async function requireKafkaFiles(disk: Disk, root: string): Promise<void> {
  const isKnown = (await disk.exists(`${root}/${META_FILE}`)) || (await wasImported(disk, root))
  if (isKnown || (await listPartitionFolders(disk, root)).length > 0) return
  throw new DataFolderError(
    `${root} is not an Apache Kafka data directory: it contains no ${META_FILE} and no partitions.`,
  )
}

/**
 * Undoes an earlier, interrupted import, so that the new import starts from Kafka's files. Throws if
 * Loggerhead already uses a folder.
 */
async function undoInterrupted(disk: Disk, roots: readonly string[]): Promise<void> {
  const owners = await Promise.all(roots.map(root => findFolderOwner(disk, root)))
  const areAllOurs = owners.every(({ kind }) => kind === 'loggerhead')
  for (const [index, root] of roots.entries()) {
    const isHalf = !areAllOurs && (await isHalfImported(disk, root))
    if (isHalf) await restoreKafka(disk, root)
    else if (owners[index]!.kind === 'loggerhead')
      throw new DataFolderError(
        `${root} is already a Loggerhead data directory: run \`loggerhead start\` to serve it.`,
      )
  }
}

/** Returns the folders with their identities from Kafka. The folder with Kafka's metadata log comes first. */
async function identify({ disk, random, roots, nodeId }: ImportOptions): Promise<FolderTakeover[]> {
  const metas = await Promise.all(
    roots.map(async root => {
      const meta = parseMetaProperties((await readIfExists(disk, `${root}/${META_FILE}`)) ?? Buffer.alloc(0))
      return meta.writer === 'kafka' ? { root, ...meta } : undefined
    }),
  )
  const known = metas.filter(meta => meta !== undefined)
  const first = known[0]
  for (const other of known) {
    if (other.clusterId === first!.clusterId && other.nodeId === first!.nodeId) continue
    throw new DataFolderError(
      `${first!.root} belongs to node ${first!.nodeId} of cluster ${first!.clusterId}, and ${other.root} ` +
        `to node ${other.nodeId} of cluster ${other.clusterId}. Import the directories of one broker at a ` +
        'time.',
    )
  }
  const clusterId = first?.clusterId ?? newUuid(random)
  const folders = roots.map((root, index): FolderTakeover => {
    const directoryId = metas[index]?.directoryId ?? newUuid(random)
    return { root, identity: { clusterId, nodeId: first?.nodeId ?? nodeId, directoryId } }
  })
  const withMetadata: FolderTakeover[] = []
  for (const folder of folders) {
    if (await disk.exists(`${folder.root}/${METADATA_FOLDER}`)) withMetadata.push(folder)
  }
  if (withMetadata.length > 1) {
    throw new DataFolderError(
      `${withMetadata.map(({ root }) => root).join(' and ')} both contain a metadata log. Kafka uses the ` +
        'one in metadata.log.dir, or else in the first of log.dirs. Move the other one away.',
    )
  }
  return [...withMetadata, ...folders.filter(folder => !withMetadata.includes(folder))]
}

async function findPartitions(
  { disk, onPartition }: ImportOptions,
  folders: readonly FolderTakeover[],
): Promise<FoundPartition[]> {
  const lists = await Promise.all(folders.map(({ root }) => listPartitionFolders(disk, root)))
  const all = folders.flatMap((folder, index) => lists[index]!.map(name => ({ ...folder, name })))
  const found: FoundPartition[] = []
  for (const [done, { root, identity, name }] of all.entries()) {
    onPartition?.(done, all.length)
    const parsed = parseFolderName(name)
    if (parsed?.stage !== 'live' || parsed.topic === METADATA_TOPIC) continue
    const path = `${root}/${name}`
    const topicId = (await findTopicId(disk, path))?.toString('base64url')
    const { directoryId } = identity
    found.push({ topic: parsed.topic, index: parsed.partition, path, directoryId, topicId })
  }
  return found
}

/**
 * Reads the topic id from the metadata file in a partition's folder. Returns undefined if this file is
 * missing, or if a power cut has damaged it. The id then comes from Kafka's metadata log.
 */
async function findTopicId(disk: Disk, path: string): Promise<Buffer | undefined> {
  try {
    return await readPartitionMetadata(disk, path)
  } catch (error) {
    if (error instanceof CorruptionError) return undefined
    throw error
  }
}

function requireOnce(found: readonly FoundPartition[]): void {
  const paths = new Map<string, string>()
  for (const { topic, index, path } of found) {
    const name = `${topic}-${index}`
    const other = paths.get(name)
    paths.set(name, path)
    if (other === undefined) continue
    throw new DataFolderError(
      `${name} exists in two directories: ${other} and ${path}. Kafka does not start in this state either.`,
    )
  }
}

async function findMetadata(disk: Disk, root: string): Promise<KafkaMetadata | undefined> {
  const path = `${root}/${METADATA_FOLDER}`
  return (await disk.exists(path)) ? readKafkaMetadata(disk, path) : undefined
}

/** Writes Loggerhead's metadata log and its checkpoint to the temporary folder. */
async function writeMetadata(
  { disk, clock }: ImportOptions,
  { root, identity }: { root: string; identity: FolderIdentity },
  changes: readonly MetadataChange[],
): Promise<void> {
  const staging = stagingFolder(root)
  await disk.removeDirectory(staging)
  await disk.makeDirectory(staging)
  await withDirectory({ disk, clock, root: staging, identity, isNew: true }, async directory => {
    const replica = { topicId: METADATA_TOPIC_ID, partition: 0, incarnation: 0 }
    const log = await directory.openLog(replica, METADATA_TOPIC, DEFAULT_LOG_SETTINGS)
    await directory.start()
    const only = Replica.alone(identity.nodeId, directory, log)
    await only.lead()
    const metadataLog = new MetadataLog(only, () => undefined, clock)
    await metadataLog.load()
    for (let from = 0; from < changes.length; from += CHANGES_AT_ONCE) {
      const some = changes.slice(from, from + CHANGES_AT_ONCE)
      await metadataLog.change(() => ({ changes: some, result: undefined }))
    }
  })
}
