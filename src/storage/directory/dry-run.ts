/**
 * Finds out whether some work would refuse a data folder, before that work changes the folder.
 *
 * Many reasons for a refusal show only after recovery, and recovery writes. So the work runs first on an
 * overlay, which keeps all changes in memory.
 */
import { type Disk, isSystemError } from '../../base/disk.ts'
import { withOverlay } from '../../base/overlay-disk.ts'

/**
 * Runs `work` without changing any file, and rejects if it does. Errors of the operating system are left to
 * the real run, because an overlay cannot rename folders, and keeps more files open.
 */
export async function dryRunOnOverlay(disk: Disk, work: (overlay: Disk) => Promise<unknown>): Promise<void> {
  await withOverlay(disk, work).catch(error => {
    if (!isSystemError(error)) throw error
  })
}
