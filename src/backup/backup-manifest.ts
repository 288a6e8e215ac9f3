/**
 * The file in which a complete backup describes itself. It has what only the command could know, such as
 * whether all logs end at one moment. Backups of early versions have no manifest.
 */
import { type Disk, readIfExists, replaceFile } from '../base/disk.ts'
import { openSealedFile, sealFile } from '../storage/sealed-file.ts'
import type { PartitionEnd } from './append-pauses.ts'

const MANIFEST_FILE = 'backup-manifest'
const MAGIC = 'LHBM'
const VERSION = 1

export interface BackupManifest {
  /** Time at which the backup began, in milliseconds since 1970. */
  readonly timeMs: number
  /** Whether all logs end at the same moment of the cluster. */
  readonly isConsistent: boolean
  /** The reasons for which `loggerhead backup` has ended with exit code 1. A good backup has none. */
  readonly problems: readonly string[]
  /** Missing unless the backup is of a running member of a cluster. */
  readonly cut?: ClusterCut | undefined
}

/** What a restore needs to bring several backups to one moment. Its keys are those of `replicaKey`. */
export interface ClusterCut {
  /** The offsets that the partitions of other brokers had at the moment of this backup. */
  readonly otherEnds: Readonly<Record<string, Omit<PartitionEnd, 'topicId' | 'index'>>>
  /** For this broker's logs, the end of the records because of which earlier ones may have been removed. */
  readonly rewrittenTo: Readonly<Record<string, number>>
}

export function replicaKey(topicId: string, partition: number): string {
  return `${topicId} ${partition}`
}

export function writeManifest(disk: Disk, root: string, manifest: BackupManifest): Promise<void> {
  const bytes = sealFile(MAGIC, VERSION, Buffer.from(JSON.stringify(manifest)))
  return replaceFile(disk, `${root}/${MANIFEST_FILE}`, bytes)
}

/** Returns undefined if there is none. Throws if it is damaged, or of a newer version. */
export async function readManifest(disk: Disk, root: string): Promise<BackupManifest | undefined> {
  const path = `${root}/${MANIFEST_FILE}`
  const bytes = await readIfExists(disk, path)
  return bytes && JSON.parse(openSealedFile(MAGIC, VERSION, bytes, path).body.toString())
}
