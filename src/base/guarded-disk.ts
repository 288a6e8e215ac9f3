/**
 * A disk that refuses all changes as soon as its user has lost the right to make them. Reading, syncing and
 * closing still work.
 *
 * A process that was paused may have lost its lock without knowing it. So each change first waits until the
 * guard is up to date. `writeNow` cannot wait, so meanwhile `isHeld` tells callers to use `write`.
 */
import type {
  DirectoryLock,
  Disk,
  DiskSpace,
  DiskTask,
  File,
  Guard,
  LockOptions,
  OpenOptions,
} from './disk.ts'

export class GuardedDisk implements Disk {
  readonly #disk: Disk
  readonly #guard: Guard
  readonly #areWritesGuarded: boolean
  readonly offload?: NonNullable<Disk['offload']>

  /**
   * Without `areWritesGuarded`, files that are open can still be written. That is safe only for a user that
   * creates its files exclusively.
   */
  constructor(disk: Disk, guard: Guard, { areWritesGuarded = true } = {}) {
    this.#disk = disk
    this.#guard = guard
    this.#areWritesGuarded = areWritesGuarded
    if (!disk.offload) return
    this.offload = <Input, Output>(task: DiskTask<Input, Output>, input: Input, signal: AbortSignal) =>
      change(guard, () => disk.offload!(task, input, signal, guard))
  }

  get isSyncing(): boolean {
    return this.#disk.isSyncing
  }

  get isHeld(): boolean {
    return this.#areWritesGuarded && this.#guard.settle() !== undefined
  }

  absolute(path: string): string {
    return this.#disk.absolute(path)
  }

  async open(path: string, options: OpenOptions): Promise<File> {
    if (options.mode === 'read') return this.#disk.open(path, options)
    const file = await change(this.#guard, () => this.#disk.open(path, options))
    return this.#areWritesGuarded ? guarded(file, this.#guard) : file
  }

  rename(from: string, to: string): Promise<void> {
    return change(this.#guard, () => this.#disk.rename(from, to))
  }

  remove(path: string): Promise<void> {
    return change(this.#guard, () => this.#disk.remove(path))
  }

  removeDirectory(path: string): Promise<void> {
    return change(this.#guard, () => this.#disk.removeDirectory(path))
  }

  list(path: string): Promise<string[]> {
    return this.#disk.list(path)
  }

  makeDirectory(path: string): Promise<void> {
    return change(this.#guard, () => this.#disk.makeDirectory(path))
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

async function change<T>(guard: Guard, run: () => Promise<T>): Promise<T> {
  const pending = guard.settle()
  if (pending) await pending
  guard.require()
  return run()
}

function guarded(file: File, guard: Guard): File {
  return {
    path: file.path,
    read: (position, into) => file.read(position, into),
    readNow: (position, into) => file.readNow(position, into),
    preload: (position, bytes) => file.preload(position, bytes),
    write: (position, parts) => change(guard, () => file.write(position, parts)),
    writeNow(position, bytes) {
      guard.require()
      file.writeNow(position, bytes)
    },
    sync: () => file.sync(),
    truncate: size => change(guard, () => file.truncate(size)),
    size: () => file.size(),
    close: () => file.close(),
  }
}
