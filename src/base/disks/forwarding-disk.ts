/** A disk and a file that pass every call on to another one. Subclasses change single calls. */
import type { DirectoryLock, Disk, DiskSpace, File, FileOpenOptions, LockOptions } from '../disk.ts'

export class ForwardingDisk implements Disk {
  readonly #disk: Disk
  /** Tasks in the worker thread use the disk of that thread, so subclasses do not see their calls. */
  readonly offload?: NonNullable<Disk['offload']>

  constructor(disk: Disk) {
    this.#disk = disk
    if (disk.offload) this.offload = disk.offload.bind(disk)
  }

  get isSyncing(): boolean {
    return this.#disk.isSyncing
  }

  get durability(): Disk['durability'] {
    return this.#disk.durability
  }

  get isHeld(): boolean {
    return this.#disk.isHeld ?? false
  }

  absolute(path: string): string {
    return this.#disk.absolute(path)
  }

  open(path: string, options: FileOpenOptions): Promise<File> {
    return this.#disk.open(path, options)
  }

  rename(from: string, to: string): Promise<void> {
    return this.#disk.rename(from, to)
  }

  remove(path: string): Promise<void> {
    return this.#disk.remove(path)
  }

  removeDirectory(path: string): Promise<void> {
    return this.#disk.removeDirectory(path)
  }

  removeEmptyDirectory(path: string): Promise<void> {
    return this.#disk.removeEmptyDirectory(path)
  }

  list(path: string): Promise<string[]> {
    return this.#disk.list(path)
  }

  makeDirectory(path: string): Promise<void> {
    return this.#disk.makeDirectory(path)
  }

  exists(path: string): Promise<boolean> {
    return this.#disk.exists(path)
  }

  birthTimeOf(path: string): Promise<string | undefined> {
    return this.#disk.birthTimeOf(path)
  }

  syncDirectory(path: string): Promise<void> {
    return this.#disk.syncDirectory(path)
  }

  space(path: string): Promise<DiskSpace> {
    return this.#disk.space(path)
  }

  lock(path: string, holder: string, options?: LockOptions): Promise<DirectoryLock> {
    return this.#disk.lock(path, holder, options)
  }
}

/** Returns a file that passes every call on to `file`, except those in `changes`. */
export function forwardingFile(file: File, changes: Partial<File>): File {
  return {
    path: file.path,
    read: (position, into) => file.read(position, into),
    readNow: (position, into) => file.readNow(position, into),
    preload: (position, bytes) => file.preload(position, bytes),
    write: (position, parts) => file.write(position, parts),
    writeNow: (position, bytes) => file.writeNow(position, bytes),
    sync: () => file.sync(),
    truncate: size => file.truncate(size),
    size: () => file.size(),
    close: () => file.close(),
    ...changes,
  }
}
