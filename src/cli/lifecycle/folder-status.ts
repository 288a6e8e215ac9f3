/**
 * Finds out which process uses a data folder. The answer comes from the kernel's lock, so it is also right
 * after `kill -9`, after a restart of the machine, and for a copy of the folder.
 */
import { type Disk, LockedError } from '../../base/disk.ts'
import { type LockHolder, parseHolder } from '../../base/node/folder-lock.ts'
import { findProcessRecord, type ProcessRecord } from './process-files.ts'

/** The process that has locked a folder. */
export interface FolderHolder {
  /** The text that names the process in messages. It differs for every start. */
  readonly description: string
  /** Undefined if the process could not write its name, because the disk was full. */
  readonly holder: LockHolder | undefined
  /** Undefined for programs that do not answer `loggerhead stop`, such as one with an embedded broker. */
  readonly record: ProcessRecord | undefined
}

/** Returns undefined if no process uses the folder, or if there is no such folder. Changes no file. */
export async function findFolderHolder(disk: Disk, folder: string): Promise<FolderHolder | undefined> {
  if (!(await disk.exists(`${folder}/.lock`))) return undefined
  try {
    await (await disk.lock(folder, 'loggerhead status', { isReader: true, isShared: true })).release()
    return undefined
  } catch (error) {
    if (!(error instanceof LockedError)) throw error
    const holder = parseHolder(error.holder)
    return {
      description: error.holder,
      holder,
      record: holder && (await findProcessRecord(disk, folder, holder.pid)),
    }
  }
}

/**
 * Returns the folders and the processes of the nodes in the folder of a cluster. They may outlive a killed
 * `start --nodes`, and an embedded cluster locks only these folders. A broker that was started on its own in
 * such a subfolder is no node.
 */
export async function findNodes(
  disk: Disk,
  folder: string,
): Promise<{ folder: string; user: FolderHolder }[]> {
  const names = (await disk.exists(folder)) ? await disk.list(folder) : []
  const nodes = []
  for (const name of names.filter(name => /^\d+$/.test(name)).sort()) {
    const user = await findFolderHolder(disk, `${folder}/${name}`)
    if (user && (!user.record || user.record.isSupervised)) nodes.push({ folder: `${folder}/${name}`, user })
  }
  return nodes
}

/** Throws `LockedError` if a process uses the folder. */
export async function requireUnused(disk: Disk, folder: string): Promise<void> {
  const user = await findFolderHolder(disk, folder)
  if (user) throw new LockedError(folder, user.description)
}
