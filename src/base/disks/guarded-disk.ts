/**
 * A disk that refuses all changes as soon as its user has lost the right to make them. Reading, syncing and
 * closing still work.
 *
 * A process that was paused may have lost its lock without knowing it. So each change first waits until the
 * guard is up to date. `writeNow` cannot wait, so meanwhile `isHeld` tells callers to use `write`.
 */
import type { Disk, DiskTask, File, FileOpenOptions, WriteGuard } from '../disk.ts'
import { ForwardingDisk, forwardingFile } from './forwarding-disk.ts'

export class GuardedDisk extends ForwardingDisk {
  readonly #guard: WriteGuard
  readonly #areWritesGuarded: boolean
  declare readonly offload?: NonNullable<Disk['offload']>

  /**
   * Without `areWritesGuarded`, files that are open can still be written. That is safe only for a user that
   * creates its files exclusively.
   */
  constructor(disk: Disk, guard: WriteGuard, { areWritesGuarded = true } = {}) {
    super(disk)
    this.#guard = guard
    this.#areWritesGuarded = areWritesGuarded
    if (!disk.offload) return
    this.offload = <Input, Output>(task: DiskTask<Input, Output>, input: Input, signal: AbortSignal) =>
      change(guard, () => disk.offload!(task, input, signal, guard))
  }

  override get isHeld(): boolean {
    return this.#areWritesGuarded && this.#guard.settle() !== undefined
  }

  override async open(path: string, options: FileOpenOptions): Promise<File> {
    if (options.mode === 'read') return super.open(path, options)
    const file = await change(this.#guard, () => super.open(path, options))
    return this.#areWritesGuarded ? guarded(file, this.#guard) : file
  }

  override rename(from: string, to: string): Promise<void> {
    return change(this.#guard, () => super.rename(from, to))
  }

  override remove(path: string): Promise<void> {
    return change(this.#guard, () => super.remove(path))
  }

  override removeDirectory(path: string): Promise<void> {
    return change(this.#guard, () => super.removeDirectory(path))
  }

  override removeEmptyDirectory(path: string): Promise<void> {
    return change(this.#guard, () => super.removeEmptyDirectory(path))
  }

  override makeDirectory(path: string): Promise<void> {
    return change(this.#guard, () => super.makeDirectory(path))
  }
}

async function change<T>(guard: WriteGuard, run: () => Promise<T>): Promise<T> {
  const pending = guard.settle()
  if (pending) await pending
  guard.require()
  return run()
}

function guarded(file: File, guard: WriteGuard): File {
  return forwardingFile(file, {
    write: (position, parts) => change(guard, () => file.write(position, parts)),
    writeNow(position, bytes) {
      guard.require()
      file.writeNow(position, bytes)
    },
    truncate: size => change(guard, () => file.truncate(size)),
  })
}
