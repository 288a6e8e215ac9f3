/**
 * Recognises copies of log directories, and finds out what they contain.
 *
 * A checkpoint file contains its own creation time. Copying creates a new file, so in a copy, the recorded
 * time differs from the actual one. If the broker had closed the directory cleanly before the copy was made,
 * the copy is as good as the original. Any other copy is a *live copy*: its files may be from different
 * moments.
 *
 * Damage is ignored where another file may have the same information. If none has, the damage is reported
 * when the file is read again.
 */
import { type Disk, ignoreDamage } from '../../base/disk.ts'
import { identityKey } from '../journal/journal-entry.ts'
import { type JournalContents, readJournal } from '../journal/journal-recovery.ts'
import { readPartitionMetadata } from '../log/partition-metadata.ts'
import { newReplica, type ReplicaCheckpoint } from '../log/replica-checkpoint.ts'
import { folderName, parseFolderName } from '../log/segment-names.ts'
import { CHECKPOINT_FILE, type DirectoryCheckpoint, readCheckpoint } from './checkpoint.ts'
import { type CopiedLog, surveyCopy } from './copied-log.ts'
import type { FolderIdentity } from './folder-identity.ts'
import { ReplicaCatalogue } from './replica-catalogue.ts'

export interface CopiedPartition {
  /** Name of the folder, such as `greetings-0`. */
  folder: string
  replica: ReplicaCheckpoint
  log: CopiedLog
}

export async function isLiveCopy(disk: Disk, root: string, identity: FolderIdentity): Promise<boolean> {
  const checkpoint = await readCheckpoint(disk, root).catch(ignoreDamage)
  if (!checkpoint) return false
  // If an earlier restoration was interrupted, the copy must be restored again.
  if (checkpoint.replicas.some(({ originalEnd }) => originalEnd !== undefined)) return true
  const birth = await disk.birthTimeOf(`${root}/${CHECKPOINT_FILE}`)
  if (checkpoint.birth === undefined || birth === undefined || checkpoint.birth === birth) return false
  return !checkpoint.isClean || (await readCopiedJournal(disk, root, identity, checkpoint)).frames > 0
}

/**
 * Reads all frames of a copied journal. The copy may lack some frames, because the broker may have written to
 * the journal while it was copied.
 */
export function readCopiedJournal(
  disk: Disk,
  root: string,
  { directoryId }: FolderIdentity,
  checkpoint: DirectoryCheckpoint | undefined,
): Promise<JournalContents> {
  const tag = Buffer.from(directoryId, 'base64url')
  return readJournal(disk, `${root}/journal`, tag, checkpoint, { isCopy: true })
}

/**
 * Finds out what each partition of a copied directory contains, one partition after another. Before a
 * partition is read, `prepare` is called with the name of its folder.
 */
export async function* surveyDirectory(
  disk: Disk,
  root: string,
  identity: FolderIdentity,
  prepare: (folder: string) => Promise<void> = async () => {},
): AsyncGenerator<CopiedPartition> {
  const checkpoint = await readCheckpoint(disk, root)
  const { entries } = await readCopiedJournal(disk, root, identity, checkpoint)
  const { replicas } = new ReplicaCatalogue(checkpoint, entries)
  for (const [folder, replica] of await matchFolders(disk, root, replicas)) {
    await prepare(folder)
    const log = await surveyCopy(disk, `${root}/${folder}`, replica, entries.get(identityKey(replica)) ?? [])
    yield { folder, replica, log }
  }
}

/**
 * Returns one replica for each folder name. If several replicas in the catalogue have the same folder name,
 * the topic id in the folder shows which of them the folder belongs to.
 */
async function matchFolders(
  disk: Disk,
  root: string,
  catalogue: Iterable<ReplicaCheckpoint>,
): Promise<Map<string, ReplicaCheckpoint>> {
  const owners = new Map<string, Buffer | undefined>()
  for (const name of await disk.list(root)) {
    if (parseFolderName(name)?.stage === 'live')
      owners.set(name, await readPartitionMetadata(disk, `${root}/${name}`).catch(ignoreDamage))
  }
  const matched = new Map<string, ReplicaCheckpoint>()
  for (const replica of catalogue) {
    const folder = folderName(replica.topic, replica.partition)
    const owner = owners.get(folder)
    if (!owner || owner.equals(replica.topicId)) matched.set(folder, replica)
  }
  for (const [folder, topicId] of owners) {
    if (matched.has(folder) || !topicId) continue
    const { topic, partition } = parseFolderName(folder)!
    matched.set(folder, newReplica({ topicId, partition, incarnation: 0 }, topic))
  }
  return matched
}
