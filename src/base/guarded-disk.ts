/**
 * A disk that refuses all changes as soon as its user has lost the right to make them. Reading, syncing and
 * closing still work. A task that already runs in another thread is not stopped.
 */
import type { DirectoryLock, Disk, DiskSpace, DiskTask, File, LockOptions, OpenOptions } from './disk.ts'

/** Throws if nothing may be changed. */
type Guard = () => void

export class GuardedDisk implements Disk {
  readonly #disk: Disk
  readonly #guard: Guard
  readonly offload?: NonNullable<Disk['offload']>

  constructor(disk: Disk, guard: Guard) {
    this.#disk = disk
    this.#guard = guard
    if (!disk.offload) return
    this.offload = async <Input, Output>(
      task: DiskTask<Input, Output>,
      input: Input,
      signal: AbortSignal,
    ) => {
      guard()
      return disk.offload!(task, input, signal)
    }
  }

  get isSyncing(): boolean {
    return this.#disk.isSyncing
  }

  absolute(path: string): string {
    return this.#disk.absolute(path)
  }

  async open(path: string, options: OpenOptions): Promise<File> {
    if (options.mode === 'read') return this.#disk.open(path, options)
    this.#guard()
    return guarded(await this.#disk.open(path, options), this.#guard)
  }

  async rename(from: string, to: string): Promise<void> {
    this.#guard()
    await this.#disk.rename(from, to)
  }

  async remove(path: string): Promise<void> {
    this.#guard()
    await this.#disk.remove(path)
  }

  async removeDirectory(path: string): Promise<void> {
    this.#guard()
    await this.#disk.removeDirectory(path)
  }

  list(path: string): Promise<string[]> {
    return this.#disk.list(path)
  }

  async makeDirectory(path: string): Promise<void> {
    this.#guard()
    await this.#disk.makeDirectory(path)
  }

  exists(path: string): Promise<boolean> {
    return this.#disk.exists(path)
  }

  birthOf(path: string): Promise<string | undefined> {
    return this.#disk.birthOf(path)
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

function guarded(file: File, guard: Guard): File {
  return {
    path: file.path,
    read: (position, into) => file.read(position, into),
    readNow: (position, into) => file.readNow(position, into),
    preload: (position, bytes) => file.preload(position, bytes),
    async write(position, parts) {
      guard()
      await file.write(position, parts)
    },
    writeNow(position, bytes) {
      guard()
      file.writeNow(position, bytes)
    },
    sync: () => file.sync(),
    async truncate(size) {
      guard()
      await file.truncate(size)
    },
    size: () => file.size(),
    close: () => file.close(),
  }
}
