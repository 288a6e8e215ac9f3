/**
 * The file in which a complete backup describes itself. It has what only the command could know, such as
 * whether all logs end at one moment. Backups of early versions have no manifest.
 */
import { type Disk, readIfExists, replaceFile } from '../base/disk.ts'
import { openSealedFile, sealFile } from '../storage/sealed-file.ts'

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
