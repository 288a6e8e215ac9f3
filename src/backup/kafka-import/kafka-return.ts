/**
 * Gives imported folders back to Apache Kafka, with all records written since the import.
 *
 * First, every acknowledged record is moved from the journal to its segment. Then Loggerhead's own files are
 * removed, and Kafka's files are restored. After a crash, the same command finishes the work. Kafka's
 * metadata is as old as the import, so it does not contain later topics and settings.
 *
 * Nothing is changed if Kafka may lack records, because other brokers or an object store have them.
 */
import type { Clock } from '../../base/clock.ts'
import type { Disk } from '../../base/disk.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import {
  DataFolderError,
  findFolderOwner,
  listPartitionFolders,
  lockFolders,
  type UsedFolder,
} from '../../storage/directory/data-folder.ts'
import { dryRunOnOverlay } from '../../storage/directory/dry-run.ts'
import { emptyJournal } from '../../storage/directory/offline-directory.ts'
import { parseFolderName } from '../../storage/log/segment-names.ts'
import {
  isHalfImported,
  METADATA_FOLDER,
  removeOwnFiles,
  restoreKafka,
  savedMetadataFolder,
  wasImported,
} from './kafka-files.ts'
import { requireFolders } from './kafka-import.ts'
import { readKafkaMetadata } from './kafka-metadata.ts'
import { requireAllRecords } from './outside-records.ts'
import { forgetShareEpochs } from './share-epochs.ts'

export interface KafkaReturnOptions {
  disk: Disk
  clock: Clock
  roots: readonly string[]
  /** Whether the records that are not in these folders are given up. */
  isForced?: boolean | undefined
}

export interface KafkaReturnResult {
  /** Topics that Kafka's metadata does not contain. */
  unknown: string[]
}

/** Makes imported folders usable for Kafka again. Throws a `DataFolderError` if this is not possible. */
export async function returnToKafka(options: KafkaReturnOptions): Promise<KafkaReturnResult> {
  const { disk, clock, roots, isForced } = options
  await requireFolders(disk, roots)
  const locks = await lockFolders(disk, roots, 'loggerhead import --undo')
  try {
    const ours: UsedFolder[] = []
    const imported: string[] = []
    for (const root of roots) {
      const owner = await findFolderOwner(disk, root)
      if (await wasImported(disk, root)) imported.push(root)
      else if (owner.kind !== 'other')
        throw new DataFolderError(`${root} was not imported from Apache Kafka, so it cannot be returned.`)
      if (owner.kind === 'loggerhead') ours.push({ root, identity: owner.identity })
    }
    if (imported.length === 0)
      throw new DataFolderError(`${roots.join(' and ')} already belongs to Apache Kafka.`)
    const used: UsedFolder[] = []
    for (const folder of ours) if (!(await isHalfImported(disk, folder.root))) used.push(folder)
    if (!isForced) await requireAllRecords({ disk, clock }, used)
    for (const folder of used) await dryRunOnOverlay(disk, overlay => settle(overlay, clock, folder))
    for (const folder of used) await settle(disk, clock, folder)
    const unknown = await findUnknownTopics(disk, roots)
    for (const root of await metadataFirst(disk, imported)) {
      await removeOwnFiles(disk, root)
      await forgetShareEpochs(disk, root)
      await restoreKafka(disk, root)
    }
    return { unknown }
  } finally {
    for (const lock of locks) await lock.release()
  }
}

/**
 * Puts the folders in the order in which they are restored for Kafka. The folder that contains Kafka's
 * metadata log comes first. If the work is interrupted after this folder, Kafka refuses to start, because the
 * other folders still contain Loggerhead's files.
 */
async function metadataFirst(disk: Disk, roots: readonly string[]): Promise<string[]> {
  const first: string[] = []
  for (const root of roots) if (await disk.exists(savedMetadataFolder(root))) first.push(root)
  return [...first, ...roots.filter(root => !first.includes(root))]
}

/**
 * Moves all records from the journal to their segments. Throws if a partition is damaged, because the journal
 * may have the only copy of its last records.
 */
async function settle(disk: Disk, clock: Clock, folder: UsedFolder): Promise<void> {
  const damaged = await emptyJournal({ disk, clock, ...folder })
  if (damaged.length === 0) return
  throw new DataFolderError(
    `${damaged.join(', ')} in ${folder.root} is corrupt. Run \`loggerhead check ${folder.root}\` to locate ` +
      'the corruption, and repair it first.',
  )
}

async function findUnknownTopics(disk: Disk, roots: readonly string[]): Promise<string[]> {
  const known = new Set([METADATA_TOPIC])
  let hasMetadata = false
  const present = new Set<string>()
  for (const root of roots) {
    const aside = savedMetadataFolder(root)
    if ((await disk.exists(aside)) && (await disk.list(aside)).length > 0) {
      hasMetadata = true
      for (const { name } of (await readKafkaMetadata(disk, aside)).topics.values()) known.add(name)
    }
    for (const name of await listPartitionFolders(disk, root)) {
      const parsed = parseFolderName(name)
      if (parsed?.stage === 'live' && name !== METADATA_FOLDER) present.add(parsed.topic)
    }
  }
  return hasMetadata ? [...present].filter(topic => !known.has(topic)) : []
}
