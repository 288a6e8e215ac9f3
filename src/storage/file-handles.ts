/**
 * Keeps files open, so that they do not have to be opened for each access. If too many are open, the least
 * recently used file is closed. So a broker with thousands of segments needs only a limited number of file
 * descriptors.
 *
 * Invariants:
 * - A file is never closed while it is in use.
 * - The maximum is exceeded only if all open files are in use. The next call of `use` then closes files that
 *   are no longer in use.
 */
import type { Disk, File, FileOpenOptions } from '../base/disk.ts'
import { Semaphore } from '../base/semaphore.ts'

const OPEN_FILES_MAX = 1_000
/**
 * Number of bytes that `read` reads at the same time. The disk and the thread pool serve calls in order, so
 * the journal's write waits for the reads under way (docs/decisions/durability.md).
 */
const READING_BYTES_MAX = 1 << 20
/** A smaller read counts with this size, so that reads take at most four threads. */
const READ_BYTES_MIN = READING_BYTES_MAX / 4
const WRITERS_MIN = 4
/** Together with the reads, these leave the journal one of the eight threads that the command sets up. */
const BACKGROUND_WRITERS_MAX = 3

interface Handle {
  path: string
  file: Promise<File>
  /** The open file; undefined until `file` has resolved. */
  opened: File | undefined
  users: number
  closeWhenIdle: boolean
}

/** The open files of a log directory. */
export class FileHandles {
  readonly #disk: Disk
  readonly max: number
  /**
   * Bounds the descriptors that writers use at once, as one request can append to thousands of logs. A task
   * makes a folder, or writes or syncs a segment, and never waits for another task.
   */
  readonly writers: Semaphore
  /** Bounds the threads that the writes and syncs of services take. It is acquired before `writers`. */
  readonly backgroundWriters = new Semaphore(BACKGROUND_WRITERS_MAX)
  readonly #handles = new Map<string, Handle>()
  /** The files that are being replaced, with promises for the end of that. They never reject. */
  readonly #replacing = new Map<string, Promise<unknown>>()
  readonly #reads = new Semaphore(READING_BYTES_MAX)
  /** Number of files closed to make room for others. */
  timesFull = 0

  constructor(disk: Disk, max = OPEN_FILES_MAX) {
    this.#disk = disk
    this.max = max
    this.writers = new Semaphore(Math.max(WRITERS_MIN, Math.floor(max / 4)))
  }

  get open(): number {
    return this.#handles.size
  }

  /**
   * Calls `run` with a file, and returns the result of `run`. Opens the file first if it is not open yet. The
   * mode `create` also creates the file if it is missing.
   */
  async use<T>(path: string, mode: FileOpenOptions['mode'], run: (file: File) => Promise<T>): Promise<T> {
    const handle = this.#acquire(path, mode)
    try {
      return await run(await handle.file)
    } finally {
      if (--handle.users === 0 && handle.closeWhenIdle) await closeQuietly(handle)
    }
  }

  /**
   * Reads from a file when it is this call's turn. Returns the number of bytes, as `File.read` does.
   *
   * Hot path: does without `use` and `Semaphore.run`, for the reason given in `log-reader.ts`.
   */
  async read(path: string, position: number, into: Uint8Array): Promise<number> {
    const permits = Math.max(into.length, READ_BYTES_MIN)
    const handle = this.#acquire(path, 'read')
    await this.#reads.acquire(permits)
    try {
      return await (handle.opened ?? (await handle.file)).read(position, into)
    } finally {
      this.#reads.release(permits)
      if (--handle.users === 0 && handle.closeWhenIdle) await closeQuietly(handle)
    }
  }

  /**
   * Returns a file if it is already open, and undefined otherwise. The caller must not use the file after the
   * next `await`, because the file may be closed by then.
   */
  findOpen(path: string): File | undefined {
    return this.#handles.get(path)?.opened
  }

  /**
   * Closes a file, so that it can be renamed or deleted. Does not wait for calls of `use` that are in
   * progress. They continue with the old handle, which is closed after the last of them.
   */
  async close(path: string): Promise<void> {
    const handle = this.#handles.get(path)
    if (!handle) return
    this.#handles.delete(path)
    handle.closeWhenIdle = true
    if (handle.users === 0) await closeQuietly(handle)
  }

  /**
   * Renames another file to `path`. Windows refuses this while `path` is open. So the file is closed first,
   * and new calls of `use` wait until they can open the new one.
   */
  async replace(path: string, by: string): Promise<void> {
    const replaced = this.close(path).then(() => this.#disk.rename(by, path))
    this.#replacing.set(
      path,
      replaced.catch(() => {}),
    )
    await replaced.finally(() => this.#replacing.delete(path))
  }

  /** Closes the files whose paths begin with `prefix`. */
  async closeAll(prefix = ''): Promise<void> {
    const paths = [...this.#handles.keys()].filter(path => path.startsWith(prefix))
    await Promise.all(paths.map(path => this.close(path)))
  }

  #acquire(path: string, mode: FileOpenOptions['mode']): Handle {
    let handle = this.#handles.get(path)
    if (handle) {
      this.#handles.delete(path) // inserted again below, as the most recently used handle
    } else {
      // The file is opened for writing even if the caller only reads, so that readers and writers share one
      // handle. The mode `write` does not create a missing file.
      const open = () => this.#disk.open(path, { mode: mode === 'read' ? 'write' : mode })
      const file = this.#replacing.get(path)?.then(open) ?? open()
      handle = { path, file, opened: undefined, users: 0, closeWhenIdle: false }
      const created = handle
      file.then(
        opened => {
          created.opened = opened
        },
        () => {
          if (this.#handles.get(path) === created) this.#handles.delete(path)
        },
      )
    }
    this.#handles.set(path, handle)
    handle.users++
    if (this.#handles.size > this.max) this.#closeOldest()
    return handle
  }

  #closeOldest(): void {
    for (const handle of this.#handles.values()) {
      if (this.#handles.size <= this.max) return
      if (handle.users > 0) continue
      this.timesFull++
      void this.close(handle.path)
    }
  }
}

async function closeQuietly(handle: Handle): Promise<void> {
  try {
    await (await handle.file).close()
  } catch {
    // If the file could not be opened, every caller of `use` has already received that error. If it cannot be
    // closed, its device is gone, and there is nothing left to do.
  }
}
