/**
 * A disk that leaves syncing to the operating system, for a cluster in development mode.
 *
 * Raft is only safe if a replica remembers every record and vote that it has confirmed. Its callers still
 * wait for each write, in the same order as always, and the operating system keeps these writes when a
 * process is killed. So after `kill -9`, the files are what they would be with syncs. After a power failure,
 * any of them may be incomplete. That is acceptable only if all replicas share one machine anyway.
 */
import type { Disk, File, FileOpenOptions } from '../disk.ts'
import { ForwardingDisk, forwardingFile } from './forwarding-disk.ts'

export class UnsyncedDisk extends ForwardingDisk {
  override get durability(): Disk['durability'] {
    return super.durability ?? 'unsynced'
  }

  override async open(path: string, { mode }: FileOpenOptions): Promise<File> {
    return forwardingFile(await super.open(path, { mode }), { sync: async () => {} })
  }

  override async syncDirectory(): Promise<void> {}
}
