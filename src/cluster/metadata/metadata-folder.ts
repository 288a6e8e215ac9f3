/**
 * Finds the log directory with the metadata log, and starts all directories in an order that survives a
 * crash.
 */
import type { Logger } from '../../base/logger.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { DataFolderError, listPartitionFolders } from '../../storage/directory/data-folder.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { LogIdentity } from '../../storage/journal/journal-entry.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { folderName } from '../../storage/log/segment-names.ts'

/**
 * Finds out whether the metadata log has lost records, for example because it was restored from an old
 * copy. New records then get the offsets of the lost ones. They must not get the terms too, because a place
 * in the metadata log decides which replicas are removed.
 */
export function checkHistory(
  holder: LogDirectory,
  log: PartitionLog,
  directories: readonly LogDirectory[],
  logger: Logger,
): void {
  let newestTerm = -1
  for (const directory of directories) {
    newestTerm = Math.max(newestTerm, directory.metadataTerm)
    for (const { addedAt } of directory.replicas) newestTerm = Math.max(newestTerm, addedAt?.term ?? -1)
    if (directory.followedTo < log.endOffset || log.damage) continue
    logger.warn(
      { event: 'metadata-outdated', directory: directory.root, endOffset: log.endOffset },
      `the metadata log ends at ${log.endOffset}, but ${directory.root} has seen record ${directory.followedTo}: the latest changes to topics and settings are lost`,
    )
  }
  holder.catalogue.skipTermsTo(log.identity, newestTerm)
  const nextTerm = holder.hardStateOf(log.identity).term + 1
  for (const directory of directories) directory.metadataTerm = nextTerm
}

/**
 * Starts the log directories. A crash in between must leave a state that the next start accepts. If the
 * metadata log is new, its directory is the first. Otherwise, it is the last: its new term begins only after
 * the other directories have stored that term.
 */
export async function startLogDirectories(
  holder: LogDirectory,
  directories: readonly LogDirectory[],
  isNew: boolean,
): Promise<void> {
  if (isNew) await holder.start()
  await Promise.all(directories.filter(one => one !== holder).map(one => one.start()))
  if (!isNew) await holder.start()
}

/**
 * Finds the directory that contains the metadata log. If all directories are new, chooses the first one.
 *
 * If a directory was in use, but none contains the metadata, a broker alone would assume that all topics were
 * deleted. So this function throws. A broker with others gets the metadata again, and chooses a new directory
 * for it. But it needs the checkpoints of the old directories, which know how their replicas have voted.
 */
export async function findMetadataDirectory(
  directories: readonly LogDirectory[],
  identity: LogIdentity,
  hasOthers = false,
): Promise<LogDirectory> {
  const [holder, second] = directories.filter(directory => directory.holds(identity))
  if (holder && second) {
    const rest = hasOthers
      ? '. They belong to two brokers, or one was temporarily left out of log.dirs. List only one of them in log.dirs. Keep the other directory if it contains partitions with a single replica: they are served only while it is the listed one.'
      : ', so they belong to two brokers. List only one of them in log.dirs.'
    throw new DataFolderError(`${holder.root} and ${second.root} both contain cluster metadata${rest}`)
  }
  if (holder) return holder
  const used: LogDirectory[] = []
  for (const directory of directories) {
    const folders = await listPartitionFolders(directory.environment.disk, directory.root)
    // If a directory has the folder of the metadata log, it is the right one. Only its checkpoint was lost.
    if (folders.includes(folderName(METADATA_TOPIC, 0))) return directory
    const isUsed = folders.length > 0 || directory.metadataIn || [...directory.replicas].length > 0
    if (isUsed) used.push(directory)
  }
  if (used.length === 0 || (hasOthers && used.every(({ metadataIn }) => metadataIn !== undefined)))
    return directories.find(one => !used.includes(one)) ?? directories[0]!
  throw new DataFolderError(
    `${used[0]!.root} belongs to a broker, but no directory in log.dirs contains the cluster metadata that lists its topics. Check whether a directory is missing from log.dirs. To start without the old topics, choose an empty directory.`,
  )
}

/**
 * Returns whether a log directory of this broker was used with other metadata than `holder` has, because the
 * directory with that metadata was lost. The present metadata may then be older than the replicas.
 */
export function hasLostMetadata(holder: LogDirectory, directories: readonly LogDirectory[]): boolean {
  return directories.some(({ metadataIn = holder.directoryId }) => metadataIn !== holder.directoryId)
}
