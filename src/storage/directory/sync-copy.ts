/**
 * Makes a folder durable that another program has written. `cp`, `rsync` and `tar` sync nothing, and a record
 * that is appended to such a folder is only as safe as the files and names that lead to it.
 */
import { type Disk, hasCode, ignoreForeign, isIgnoredFile, syncParents, withFile } from '../../base/disk.ts'

/** Takes one sync for each file and folder. */
export async function syncCopy(disk: Disk, root: string): Promise<void> {
  await syncEntry(disk, root)
  await syncParents(disk, root)
}

async function syncEntry(disk: Disk, path: string): Promise<void> {
  const names = await disk
    .list(path)
    .catch(error => (hasCode(error, 'ENOTDIR') ? undefined : Promise.reject(error)))
  if (!names) return withFile(disk, path, 'write', file => file.sync())
  // Closing the lock file could release the lock.
  for (const name of names.filter(one => one !== '.lock' && !isIgnoredFile(one)))
    await syncEntry(disk, `${path}/${name}`).catch(ignoreForeign)
  await disk.syncDirectory(path)
}
