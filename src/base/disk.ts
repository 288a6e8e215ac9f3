/**
 * The interface to files. `NodeDisk` uses the files of the operating system. `MemoryDisk` keeps files in
 * memory, and can simulate power cuts, torn writes and errors.
 *
 * Rules for durability, which every caller follows:
 * - Written bytes are durable only after `sync` has resolved. If the file was opened with `dsync`, they are
 *   durable after `write` has resolved.
 * - A new, renamed or removed file name is durable only after `syncDirectory` has resolved for its folder.
 * - After a failed `sync`, every later `sync` of the same open file rejects as well. Linux marks the
 *   unwritten pages as clean after a failed fsync, so a second fsync would succeed although the bytes are
 *   lost.
 */
import type { Clock } from './clock.ts'

export interface File {
  readonly path: string
  /**
   * Reads bytes into `into`, beginning at `position` in the file. Returns the number of bytes read. This
   * number is smaller than the length of `into` only at the end of the file.
   */
  read(position: number, into: Uint8Array): Promise<number>
  /**
   * Reads like `read`, but synchronously. This blocks the event loop if the operating system does not have
   * the bytes in its page cache. So use this method only shortly after `preload`.
   */
  readNow(position: number, into: Uint8Array): number
  /**
   * Brings a part of the file into the page cache of the operating system. Returns the number of bytes that
   * the file has there, which is smaller than `bytes` only at the end of the file.
   */
  preload(position: number, bytes: number): Promise<number>
  /**
   * Writes all parts one after another, beginning at `position`. Rejects if not all bytes could be written.
   */
  write(position: number, parts: readonly Uint8Array[]): Promise<void>
  /**
   * Writes synchronously, which blocks the event loop. Use this method only for small writes. Do not use it
   * while `isSyncing` is true, because the write might then have to wait for the sync. Never use it while
   * `isHeld` is true.
   */
  writeNow(position: number, bytes: Uint8Array): void
  /** Makes all bytes that were written to this file so far durable (fdatasync). */
  sync(): Promise<void>
  truncate(size: number): Promise<void>
  size(): Promise<number>
  close(): Promise<void>
}

export interface FileOpenOptions {
  /**
   * The modes `read` and `write` require that the file exists. The modes `create` and `replace` create the
   * file if it does not exist. If it exists, `replace` empties it, and `create` keeps its contents. The mode
   * `exclusive` creates the file, and rejects with code EEXIST if it exists. `replace` rejects with code
   * ELOOP if the file is a symbolic link.
   */
  mode: 'read' | 'write' | 'create' | 'replace' | 'exclusive'
  /**
   * Whether `write` resolves only after the written bytes are durable (O_DSYNC). This does not make the bytes
   * of other writes durable.
   */
  dsync?: boolean
  /**
   * Whether writes bypass the page cache (O_DIRECT). They must consist of whole pages from `allocatePages`,
   * and must not run at the same time as other writes to the file. If the system does not support this,
   * `open` or `write` rejects with code EINVAL.
   */
  direct?: boolean
  /** Whether other users may read a new file, as far as its folder and the umask let them. Default: no. */
  isPublic?: boolean
}

export interface DiskSpace {
  /** Number of free bytes that a process without special privileges can use. */
  availableBytes: number
  totalBytes: number
}

export interface Disk {
  /** Set if a sync does not make data durable: the disk is only memory, or it skips its syncs. */
  readonly durability?: 'none' | 'unsynced' | undefined
  /**
   * Whether a sync is in progress. During a sync, the file system may block all writes, including writes to
   * other files.
   */
  readonly isSyncing: boolean
  /**
   * Whether changes must wait for a `WriteGuard`. `writeNow` cannot wait, so callers use `write` meanwhile.
   */
  readonly isHeld?: boolean
  /** Converts a path relative to the current working directory to an absolute path. */
  absolute(path: string): string
  open(path: string, options: FileOpenOptions): Promise<File>
  /** Renames a file or folder. If a file with the new name exists, it is replaced atomically. */
  rename(from: string, to: string): Promise<void>
  /** Removes a file. Rejects with code ENOENT if it does not exist. */
  remove(path: string): Promise<void>
  /** Removes a folder with its contents, if it exists. */
  removeDirectory(path: string): Promise<void>
  /** Removes a folder if it is empty, in one atomic step. Rejects with code ENOTEMPTY or ENOENT otherwise. */
  removeEmptyDirectory(path: string): Promise<void>
  /**
   * Returns the sorted names of all files and folders in a folder. Rejects with code ENOENT if the folder
   * does not exist.
   */
  list(path: string): Promise<string[]>
  /** Creates a folder and its parents, if they do not exist. */
  makeDirectory(path: string): Promise<void>
  exists(path: string): Promise<boolean>
  /**
   * Returns the creation time of a file, or undefined if the file system does not record it. The creation
   * time stays the same when the file is written or renamed. A copy of the file has a different creation
   * time.
   */
  birthTimeOf(path: string): Promise<string | undefined>
  syncDirectory(path: string): Promise<void>
  space(path: string): Promise<DiskSpace>
  /**
   * Locks a folder by means of the file `.lock` in it. The operating system releases the lock when the
   * process ends, even after kill -9. Rejects with `LockedError` if another broker holds the lock, and with
   * `UnlockableError` if the folder cannot be locked at all.
   */
  lock(path: string, holder: string, options?: LockOptions): Promise<DirectoryLock>
  /**
   * Runs a task in a worker thread. This method is undefined if the files are in memory, where other threads
   * cannot access them. In that case, the caller runs the task on the event loop. The task asks `guard`
   * before it creates, renames or removes a file.
   */
  offload?<Input, Output>(
    task: DiskTask<Input, Output>,
    input: Input,
    signal: AbortSignal,
    guard?: WriteGuard,
  ): Promise<Output>
}

/** The bytes of a file from `start` up to `end`. */
export interface FileExtent {
  readonly path: string
  readonly start: number
  readonly end: number
}

/** Says whether files may still be changed. */
export interface WriteGuard {
  /** Returns a promise if the answer of `require` may be out of date. It resolves when it is up to date. */
  settle(): Promise<void> | undefined
  /** Throws if nothing may be changed. */
  require(): void
}

/**
 * A long task that works on files. Input and output consist of plain data and buffers, because they are sent
 * from one thread to another.
 */
export interface DiskTask<Input, Output> {
  /** Name by which the worker thread finds the task. `src/worker.ts` lists all tasks. */
  readonly name: string
  /**
   * Runs the task. If the signal is aborted, the task ends early and rejects, because the caller no longer
   * needs the result.
   */
  run(world: { disk: Disk; clock: Clock }, input: Input, signal: AbortSignal): Promise<Output>
}

export interface LockOptions {
  /**
   * Whether the caller only reads the folder. If so, the file `.lock` may be read-only. The lock still keeps
   * other brokers from writing to the folder.
   */
  isReader?: boolean
  /**
   * Whether several callers may hold the lock at the same time. They only read the folder. The lock still
   * keeps others from writing to it.
   */
  isShared?: boolean
}

export interface DirectoryLock {
  /**
   * Checks that `.lock` is still the file that was locked. If `.lock` was removed or replaced, locks the new
   * file. Call this method at least once per second.
   *
   * Rejects with `LockedError` if another process has locked the folder in the meantime. The caller must then
   * stop writing to the folder. After any other error, the next call tries again.
   */
  renew(): Promise<void>
  release(): Promise<void>
}

/** Thrown if a folder is in use by another broker. */
export class LockedError extends Error {
  override name = 'LockedError'
  readonly path: string
  readonly holder: string
  constructor(path: string, holder: string) {
    super(`${path} is in use by ${holder}`)
    this.path = path
    this.holder = holder
  }
}

/**
 * Thrown if a folder cannot be locked at all, for example because it is not writable. Without a lock, a
 * second broker could write to the folder at the same time.
 */
export class UnlockableError extends Error {
  override name = 'UnlockableError'
  constructor(path: string, file: string, reason: string) {
    super(
      `cannot lock ${file} (${reason}), and without the lock two processes could write to ${path}: ` +
        'make the directory and this file writable for the user running this process, and use a file ' +
        'system that supports locks',
    )
  }
}

/**
 * Thrown if the bytes on disk differ from the bytes that were written. The error contains the file and the
 * position, so that the damage can be reported and repaired.
 */
export class CorruptionError extends Error {
  override name = 'CorruptionError'
  readonly file: string
  readonly position: number
  readonly reason: string
  constructor(file: string, position: number, reason: string) {
    super(`${file} is corrupt at position ${position}: ${reason}`)
    this.file = file
    this.position = position
    this.reason = reason
  }
}

/** For `catch`: ignores a `CorruptionError`, and throws any other error again. */
export function ignoreDamage(error: unknown): undefined {
  if (!(error instanceof CorruptionError)) throw error
}

/**
 * Returns whether a value is an operating system error with this code, such as ENOENT, ENOSPC or EIO. Errors
 * that `MemoryDisk` simulates count as well.
 */
export function hasCode(error: unknown, code: string): boolean {
  return Error.isError(error) && (error as NodeJS.ErrnoException).code === code
}

/**
 * Returns whether a value is an error of the operating system. Other errors have a `code` too, such as Node's
 * ERR_OUT_OF_RANGE, but say nothing about the disk.
 */
export function isSystemError(error: unknown): error is NodeJS.ErrnoException & { code: string } {
  if (!Error.isError(error)) return false
  const { code, syscall } = error as NodeJS.ErrnoException
  return typeof code === 'string' && (syscall !== undefined || /^E[A-Z]+$/.test(code))
}

/** Opens a file for `use`, and closes it afterwards, even if `use` rejects. */
export async function withFile<T>(
  disk: Disk,
  path: string,
  mode: FileOpenOptions['mode'],
  use: (file: File) => Promise<T>,
): Promise<T> {
  const file = await disk.open(path, { mode })
  return use(file).finally(() => file.close())
}

export function fileSizeOf(disk: Disk, path: string): Promise<number> {
  return withFile(disk, path, 'read', file => file.size())
}

/** Returns the contents of a file. For a pipe, it rejects with ESPIPE. */
export async function readWhole(disk: Disk, path: string, bytesMax = Infinity): Promise<Buffer> {
  const file = await disk.open(path, { mode: 'read' })
  try {
    const size = await file.size()
    if (size > bytesMax) throw new RangeError(`the file is larger than ${bytesMax} bytes`)
    // A pipe has the size 0 too. Only a read tells it from an empty file.
    const bytes = Buffer.allocUnsafeSlow(size || 1)
    const length = await file.read(0, bytes)
    return bytes.subarray(0, Math.min(length, size))
  } finally {
    await file.close()
  }
}

/** Returns the contents of a file, or undefined if the file does not exist. */
export async function readIfExists(disk: Disk, path: string): Promise<Buffer | undefined> {
  try {
    return await readWhole(disk, path)
  } catch (error) {
    if (hasCode(error, 'ENOENT')) return undefined
    throw error
  }
}

/** Removes a file. Does nothing if the file does not exist. */
export async function removeIfExists(disk: Disk, path: string): Promise<void> {
  try {
    await disk.remove(path)
  } catch (error) {
    if (!hasCode(error, 'ENOENT')) throw error
  }
}

/**
 * Replaces a file atomically: after a crash, the file has either the old or the new contents. Writes a
 * temporary file, syncs it, renames it to `path`, and syncs the folder. All code that replaces files
 * atomically uses this function.
 */
export async function replaceFile(
  disk: Disk,
  path: string,
  /**
   * The new contents, or a function that returns them. The function receives the path of the temporary file,
   * which is still empty.
   */
  content: Uint8Array | ((aside: string) => Promise<Uint8Array>),
  options?: Pick<FileOpenOptions, 'isPublic'>,
): Promise<void> {
  const aside = `${path}.tmp`
  const file = await disk.open(aside, { ...options, mode: 'replace' })
  try {
    await file.write(0, [typeof content === 'function' ? await content(aside) : content])
    await file.sync()
  } finally {
    await file.close()
  }
  await disk.rename(aside, path)
  await disk.syncDirectory(parentOf(path))
}

/**
 * Creates a folder and its missing parents, and syncs their names to disk. An empty folder counts as new,
 * because the process that created it may have been killed before the syncs.
 */
export async function makeDurableDirectory(disk: Disk, folder: string): Promise<void> {
  await disk.makeDirectory(folder)
  if ((await disk.list(folder)).every(isIgnoredFile)) await syncParents(disk, folder)
}

/**
 * Syncs the names that lead to a path. On Windows, this function syncs nothing, because folders need no sync
 * there. The loop only visits paths that contain a slash, and paths on Windows contain backslashes instead.
 */
export async function syncParents(disk: Disk, path: string): Promise<void> {
  for (let inner = path; /\/./.test(inner); inner = parentOf(inner))
    await disk.syncDirectory(parentOf(inner)).catch(ignoreForeign)
}

/** An entry with one of these errors has gone meanwhile, or is none that a broker could write. */
const FOREIGN_CODES = ['ENOENT', 'EACCES', 'EPERM', 'EROFS', 'ENXIO', 'EINVAL', 'ENOTSUP', 'ELOOP']

/** Throws the error of a sync again, unless the entry is none of this program's concern. */
export function ignoreForeign(error: unknown): void {
  if (!FOREIGN_CODES.some(code => hasCode(error, code))) throw error
}

/** Files that operating systems and tools put into any folder. A folder with only these counts as empty. */
const CLUTTER = new Set([
  ...['.gitkeep', '.keep', '.gitignore', '.gitattributes', '.directory', '.stfolder', '@eaDir'],
  ...['.DS_Store', '.localized', '.Spotlight-V100', '.fseventsd', '.Trashes', '.TemporaryItems'],
  ...['Thumbs.db', 'desktop.ini', 'System Volume Information', '$RECYCLE.BIN'],
  ...['lost+found', '.snapshot', '.zfs'],
])

export function isIgnoredFile(name: string): boolean {
  return CLUTTER.has(name) || /^(\._|\.nfs[0-9a-f]+$|\.Trash-)/.test(name)
}

/** Returns the path's parent folder. */
export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/')) || '/'
}
