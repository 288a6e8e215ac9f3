/**
 * The file in which `loggerhead backup` tells a broker of its backups, for the metrics. It is in the first
 * log directory, so it survives a restart, and it is not a part of any backup.
 */
import { type Disk, readWhole, replaceFile } from '../base/disk.ts'
import { openSealedFile, sealFile } from '../storage/sealed-file.ts'

const STATUS_FILE = 'backup-status'
const MAGIC = 'LHBS'
const VERSION = 1

/** Times are in milliseconds since 1970. */
export interface BackupStatus {
  /** Time at which the newest good backup began. */
  readonly succeededAtMs?: number
  /** Time of the first attempt of a schedule. */
  readonly scheduledAtMs?: number
}

/** A file that is missing or cannot be read says nothing, so the backups then seem older than they are. */
export async function readBackupStatus(disk: Disk, root: string): Promise<BackupStatus> {
  const path = `${root}/${STATUS_FILE}`
  return readWhole(disk, path)
    .then(bytes => JSON.parse(openSealedFile(MAGIC, VERSION, bytes, path).body.toString()))
    .catch(() => ({}))
}

export async function updateBackupStatus(
  disk: Disk,
  root: string,
  change: (status: BackupStatus) => BackupStatus,
): Promise<void> {
  const body = Buffer.from(JSON.stringify(change(await readBackupStatus(disk, root))))
  await replaceFile(disk, `${root}/${STATUS_FILE}`, sealFile(MAGIC, VERSION, body))
}
