/** Implements `Disk` with the files of the operating system, through `node:fs`. */

import * as fs from 'node:fs'
import { dirname, resolve } from 'node:path'
import { CAN_ALIGN_BUFFERS } from '../aligned-buffer.ts'
import type {
  DirectoryLock,
  Disk,
  DiskSpace,
  DiskTask,
  File,
  FileOpenOptions,
  LockOptions,
  WriteGuard,
} from '../disk.ts'
import { hasCode } from '../disk.ts'
import { GuardedDisk } from '../disks/guarded-disk.ts'
import { requireLocalPath } from '../local-path.ts'
import { BlockingFile } from './blocking-file.ts'
import { OWNER_ONLY, retryingOn } from './file-calls.ts'
import { lockFolder } from './folder-lock.ts'
import { NodeClock } from './node-clock.ts'
import { NodeFile } from './node-file.ts'
import { TaskThread, ThreadLostError } from './task-thread.ts'
import { type WindowsAccess, windowsAccess } from './windows-access.ts'

const {
  O_CREAT,
  O_DIRECT,
  O_DSYNC,
  O_EXCL,
  O_NOFOLLOW = 0,
  O_NONBLOCK = 0,
  O_RDONLY,
  O_RDWR,
  O_TRUNC,
} = fs.constants

const FLAGS: Record<FileOpenOptions['mode'], number> = {
  // Otherwise a named pipe would hold a thread of the pool until somebody writes to it.
  read: O_RDONLY | O_NONBLOCK,
  write: O_RDWR,
  create: O_RDWR | O_CREAT,
  // Root runs commands in folders of the broker's user, who could otherwise make it empty any file.
  replace: O_RDWR | O_CREAT | O_TRUNC | O_NOFOLLOW,
  exclusive: O_RDWR | O_CREAT | O_EXCL,
}

/** ext4 and XFS, as `statfs` names them. They keep the page cache coherent with direct writes. */
const DIRECT_FILE_SYSTEMS = [0xef53, 0x58465342]

export class NodeDisk implements Disk {
  readonly #syncs: { underWay: number }
  readonly #isBlocking: boolean
  readonly #thread: TaskThread
  readonly #platform: NodeJS.Platform
  readonly #retrying: ReturnType<typeof retryingOn>
  readonly #access: WindowsAccess | undefined

  /**
   * Creates a disk. `syncs` counts the syncs in progress, and several threads can share this counter. If
   * `isBlocking` is true, calls on open files block the thread. Only tests pass `platform` or `access`.
   */
  constructor({
    syncs = { underWay: 0 },
    isBlocking = false,
    thread = new TaskThread(),
    platform = process.platform,
    access = windowsAccess,
  } = {}) {
    this.#access = access
    this.#platform = platform
    this.#retrying = retryingOn(platform)
    this.#syncs = syncs
    this.#isBlocking = isBlocking
    this.#thread = thread
  }

  get isSyncing(): boolean {
    return this.#syncs.underWay > 0 || this.#thread.isSyncing
  }

  absolute(path: string): string {
    requireLocalPath(path)
    return resolve(path)
  }

  async open(path: string, options: FileOpenOptions): Promise<File> {
    if (options.direct) await this.#requireDirectWrites(path)
    // On other systems, O_DSYNC does not exist or writes only to the drive's cache. A sync follows each
    // write.
    const hasDsync = this.#platform === 'linux'
    const flags =
      FLAGS[options.mode] | (options.dsync && hasDsync ? O_DSYNC : 0) | (options.direct ? O_DIRECT : 0)
    const permissions = options.isPublic ? 0o644 : OWNER_ONLY.file
    const descriptor = await this.#retrying(
      () =>
        new Promise<number>((resolve, reject) => {
          fs.open(path, flags, permissions, (error, opened) => (error ? reject(error) : resolve(opened)))
        }),
    )
    if (this.#isBlocking && !options.dsync) return new BlockingFile(path, descriptor, this.#syncs)
    return new NodeFile(path, descriptor, {
      ...options,
      syncAfterWrite: options.dsync === true && !hasDsync,
      syncs: this.#syncs,
    })
  }

  async #requireDirectWrites(path: string): Promise<void> {
    const isPossible = this.#platform === 'linux' && CAN_ALIGN_BUFFERS
    if (isPossible && DIRECT_FILE_SYSTEMS.includes((await fs.promises.statfs(dirname(path))).type)) return
    throw Object.assign(new Error(`EINVAL: direct writes are not supported, open '${path}'`), {
      code: 'EINVAL',
    })
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#retrying(() => fs.promises.rename(from, to))
  }

  async remove(path: string): Promise<void> {
    await this.#retrying(() => fs.promises.unlink(path))
  }

  async removeDirectory(path: string): Promise<void> {
    await removeFilesIn(path).catch(() => {}) // `rm` tries again, and reports the error
    await this.#retrying(() => fs.promises.rm(path, { recursive: true, force: true }))
  }

  async removeEmptyDirectory(path: string): Promise<void> {
    await fs.promises.rmdir(path)
  }

  async list(path: string): Promise<string[]> {
    return (await fs.promises.readdir(path)).sort()
  }

  async makeDirectory(path: string): Promise<void> {
    requireLocalPath(path)
    await makeFolders(path, this.#access)
  }

  async exists(path: string): Promise<boolean> {
    try {
      // An idle broker polls for missing files, and an error is expensive. Other runtimes may throw anyway.
      return (await fs.promises.stat(path, { throwIfNoEntry: false })) !== undefined
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      if (code === 'ENOENT' || code === 'ENOTDIR') return false
      throw error
    }
  }

  /**
   * Returns the creation time of a file. Returns undefined on Windows, because a new file on Windows can have
   * the creation time of a deleted file with the same name.
   */
  async birthTimeOf(path: string): Promise<string | undefined> {
    if (this.#platform === 'win32') return undefined
    const [file, folder] = await Promise.all(
      [path, dirname(path)].map(one => fs.promises.stat(one, { bigint: true })),
    )
    // If the file system does not record creation times, Node returns 0 or the time of the last change
    // instead. The parent folder shows whether this is the case. The folder has changed since its creation,
    // because the file was added to it. So if its creation time is equal to the time of its last change, the
    // file system does not record creation times.
    const isNoted = folder!.birthtimeNs !== 0n && folder!.birthtimeNs !== folder!.ctimeNs
    return isNoted && file!.birthtimeNs !== 0n ? String(file!.birthtimeNs) : undefined
  }

  async syncDirectory(path: string): Promise<void> {
    // Windows cannot sync a folder. Its file systems protect file names with a journal instead.
    if (this.#platform === 'win32') return
    const folder = await fs.promises.open(path, O_RDONLY | fs.constants.O_DIRECTORY)
    this.#syncs.underWay++
    try {
      await folder.sync()
    } finally {
      this.#syncs.underWay--
      await folder.close()
    }
  }

  async space(path: string): Promise<DiskSpace> {
    const { bavail, blocks, bsize } = await fs.promises.statfs(path)
    return { availableBytes: bavail * bsize, totalBytes: blocks * bsize }
  }

  lock(path: string, holder: string, options: LockOptions = {}): Promise<DirectoryLock> {
    this.#access?.keep(path)
    return lockFolder(path, holder, options)
  }

  async offload<Input, Output>(
    task: DiskTask<Input, Output>,
    input: Input,
    signal: AbortSignal,
    guard?: WriteGuard,
  ): Promise<Output> {
    try {
      return await this.#thread.run(task, input, signal, guard)
    } catch (error) {
      if (!(error instanceof ThreadLostError)) throw error
      return task.run(
        { disk: guard ? new GuardedDisk(this, guard) : this, clock: new NodeClock() },
        input,
        signal,
      )
    }
  }
}

/**
 * Removes the files below a folder, one at a time. Node's `rm` queues all of them in the thread pool at once,
 * where every write of the broker would wait behind them.
 */
async function removeFilesIn(folder: string): Promise<void> {
  if (!(await fs.promises.lstat(folder)).isDirectory()) return
  for (const entry of await fs.promises.readdir(folder, { withFileTypes: true })) {
    const path = `${folder}/${entry.name}`
    await (entry.isFile() ? fs.promises.unlink(path) : removeFilesIn(path))
  }
}

/**
 * Creates a folder and its missing parents. Node's own `recursive` never returns if a parent exists and still
 * answers ENOENT, as `/proc` and a deleted working directory do.
 */
async function makeFolders(
  path: string,
  access?: WindowsAccess,
  hasParent = dirname(path) === path,
): Promise<void> {
  try {
    await fs.promises.mkdir(path, OWNER_ONLY.folder)
    await access?.closeToOthers(path, 'folder')
  } catch (error) {
    if (hasCode(error, 'ENOENT') && !hasParent) {
      await makeFolders(dirname(path), access)
      return makeFolders(path, access, true)
    }
    const found = await fs.promises.stat(path).catch(() => undefined)
    if (!found?.isDirectory()) throw error
    // An operator's empty folder is about to get data, whose files would be closed on other systems.
    if (access && (await fs.promises.readdir(path)).length === 0) await access.closeToOthers(path, 'folder')
  }
}
