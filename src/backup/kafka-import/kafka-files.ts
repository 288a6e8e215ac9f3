/**
 * Moves Kafka's own files aside during an import, and moves them back if the import is undone.
 *
 *     meta.properties                      → apache-kafka/meta.properties
 *     __cluster_metadata-0/                → apache-kafka/__cluster_metadata-0/
 *     .kafka_cleanshutdown                 → apache-kafka/.kafka_cleanshutdown
 *     __cluster_metadata-0.0…0-delete/     → __cluster_metadata-0/, loggerhead-checkpoint
 *
 * The folder in the last line is temporary. Loggerhead's own files are first written there, because Kafka
 * ignores folders with such a name.
 *
 * Invariants:
 * - Nothing is overwritten. Each step is one rename, which is durable before the next step begins.
 * - If a crash comes before the first rename, the data folder still belongs to Kafka.
 * - `meta.properties` is moved first, because Kafka does not start without it. Kafka also refuses to start if
 *   there is a folder `apache-kafka`.
 * - The import is complete once `loggerhead-checkpoint` is in place. Until then, `restoreKafka` can undo it.
 */
import { type Disk, parentOf, readIfExists } from '../../base/disk.ts'
import { METADATA_TOPIC } from '../../protocol/internal/topic-names.ts'
import { CHECKPOINT_FILE } from '../../storage/directory/checkpoint.ts'
import { writeIdentity } from '../../storage/directory/data-folder.ts'
import { isEngineFolder } from '../../storage/directory/engine-folder.ts'
import {
  type FolderIdentity,
  META_FILE,
  parseMetaProperties,
} from '../../storage/directory/folder-identity.ts'
import { deletedFolderName, folderName } from '../../storage/log/segment-names.ts'

export const METADATA_FOLDER = folderName(METADATA_TOPIC, 0)
const ASIDE = 'apache-kafka'
const CLEAN_SHUTDOWN_FILE = '.kafka_cleanshutdown'

/** Returns the temporary folder in which Loggerhead's metadata log is written. */
export function stagingFolder(root: string): string {
  return `${root}/${deletedFolderName(METADATA_TOPIC, 0, '0'.repeat(32))}`
}

/** Returns the folder that keeps Kafka's metadata log while the data belongs to Loggerhead. */
export function savedMetadataFolder(root: string): string {
  return `${root}/${ASIDE}/${METADATA_FOLDER}`
}

export function wasImported(disk: Disk, root: string): Promise<boolean> {
  return disk.exists(`${root}/${ASIDE}`)
}

/** Returns whether Kafka's files were moved aside, but Loggerhead has not used the folder yet. */
export async function isHalfImported(disk: Disk, root: string): Promise<boolean> {
  const isUsed = (await disk.exists(`${root}/${CHECKPOINT_FILE}`)) || (await disk.exists(`${root}/journal`))
  return !isUsed && (await wasImported(disk, root))
}

/** A data folder, and the identity that the import assigns to it. */
export interface FolderTakeover {
  root: string
  identity: FolderIdentity
}

/**
 * Completes the import of one broker's folders. Loggerhead's metadata log goes to the first folder. If a
 * folder contains Kafka's metadata log, the caller must pass this folder first.
 */
export async function takeOverFolders(disk: Disk, folders: readonly FolderTakeover[]): Promise<void> {
  const [{ root, identity }, ...others] = folders as [FolderTakeover, ...FolderTakeover[]]
  await putAside(disk, root)
  // If Kafka had no metadata log in this folder, an empty folder in `apache-kafka` records this. Without it,
  // an undo would take Loggerhead's metadata log for Kafka's.
  await move(disk, `${root}/${METADATA_FOLDER}`, savedMetadataFolder(root))
  await disk.makeDirectory(savedMetadataFolder(root))
  await disk.syncDirectory(`${root}/${ASIDE}`)
  for (const other of others) {
    await putAside(disk, other.root)
    await writeIdentity(disk, other.root, other.identity)
  }
  const staging = stagingFolder(root)
  await move(disk, `${staging}/${METADATA_FOLDER}`, `${root}/${METADATA_FOLDER}`)
  await move(disk, `${staging}/${CHECKPOINT_FILE}`, `${root}/${CHECKPOINT_FILE}`)
  await writeIdentity(disk, root, identity)
  await disk.removeDirectory(staging)
}

async function putAside(disk: Disk, root: string): Promise<void> {
  await disk.makeDirectory(`${root}/${ASIDE}`)
  await disk.syncDirectory(root)
  for (const name of [META_FILE, CLEAN_SHUTDOWN_FILE])
    await move(disk, `${root}/${name}`, `${root}/${ASIDE}/${name}`)
}

/**
 * Removes Loggerhead's own files, but not the partitions. The folder then counts as an interrupted import.
 * The journal must be empty.
 */
export async function removeOwnFiles(disk: Disk, root: string): Promise<void> {
  for (const name of await disk.list(root)) {
    if (name === 'journal' || isEngineFolder(name)) await disk.removeDirectory(`${root}/${name}`)
  }
  if (await disk.exists(`${root}/${CHECKPOINT_FILE}`)) await disk.remove(`${root}/${CHECKPOINT_FILE}`)
  await disk.syncDirectory(root)
}

/** Undoes an interrupted import. Can be repeated after a crash. */
export async function restoreKafka(disk: Disk, root: string): Promise<void> {
  await disk.removeDirectory(stagingFolder(root))
  if (await disk.exists(savedMetadataFolder(root))) {
    await disk.removeDirectory(`${root}/${METADATA_FOLDER}`)
    const hadMetadata = (await disk.list(savedMetadataFolder(root))).length > 0
    if (hadMetadata) await move(disk, savedMetadataFolder(root), `${root}/${METADATA_FOLDER}`)
  }
  await move(disk, `${root}/${ASIDE}/${CLEAN_SHUTDOWN_FILE}`, `${root}/${CLEAN_SHUTDOWN_FILE}`)
  await move(disk, `${root}/${ASIDE}/${META_FILE}`, `${root}/${META_FILE}`)
  const meta = await readIfExists(disk, `${root}/${META_FILE}`)
  // If Loggerhead wrote the `meta.properties` that was just moved back, Kafka had no such file before the
  // import. The file is therefore removed.
  if (meta && parseMetaProperties(meta).writer === 'loggerhead') await disk.remove(`${root}/${META_FILE}`)
  await disk.removeDirectory(`${root}/${ASIDE}`)
  await disk.syncDirectory(root)
}

/** Renames a file or folder durably, if it exists. */
async function move(disk: Disk, from: string, to: string): Promise<void> {
  if (!(await disk.exists(from))) return
  await disk.rename(from, to)
  await disk.syncDirectory(parentOf(from))
  await disk.syncDirectory(parentOf(to))
}
