/**
 * Locks a data folder with an exclusive SQLite transaction on the empty file `.lock`. SQLite is part of Node.
 *
 * SQLite uses a file lock of the kernel. The kernel releases the lock when the process ends, so no lock
 * remains after a crash. The lock keeps out other processes, other brokers and threads of the same process,
 * and containers that share the folder. The file `.lock-holder` contains the name of the broker that holds
 * the lock. docs/decisions/durability.md compares the alternatives.
 *
 * - No other code in this process may open and close `.lock`. When a process closes any descriptor of a file,
 *   POSIX releases all locks of the process on that file. A program that embeds us does so when it copies the
 *   folder. So the named holder also counts for as long as it has the file open.
 * - A read-only file cannot be locked exclusively. SQLite does not report this as an error, but takes only a
 *   shared lock. So the transaction also changes a page, which fails if the file is read-only. The change is
 *   never committed, so the file stays empty.
 * - Callers that only read can share a lock. It is the lock of a read transaction.
 * - The lock belongs to the file, not to its name. If somebody removes `.lock`, a second broker could create
 *   a new `.lock` and lock it. So the holder regularly checks whether the file has changed, and if so, locks
 *   the new file itself (`renew`). If a broker finds a name in `.lock-holder` but no `.lock`, it first waits
 *   long enough for the holder to do this.
 */
import {
  chmodSync,
  closeSync,
  constants,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { stat } from 'node:fs/promises'
import { hostname } from 'node:os'
import { join } from 'node:path'
import type { DatabaseSync } from 'node:sqlite'
import { pause } from '../clock.ts'
import { type DirectoryLock, hasCode, LockedError, type LockOptions, UnlockableError } from '../disk.ts'
import { OWNER_ONLY } from './file-calls.ts'
import { NodeClock, nodeClock } from './node-clock.ts'

/** SQLite's fixed texts for two of its errors. Deno does not report their numbers. */
const SQLITE_BUSY = 'database is locked'
const SQLITE_READONLY = 'readonly database'
/**
 * Time in milliseconds for which a broker waits before it locks a folder whose file `.lock` was removed. If
 * another broker still holds the lock, it notices the removal within this time, and locks a new file.
 */
const HANDOVER_MS = 2_000
/**
 * Time in milliseconds after which a refused writer tries once more. Commands such as `loggerhead status`
 * share the lock for a moment to see whether it is free, and that must not make a start fail.
 */
const PROBE_MS = 20
/**
 * Largest number of times that `renew` locks a new file. Some file systems change the inode numbers of files
 * by themselves. On such a file system, `renew` would otherwise add a lock at each call.
 */
const RENEWALS_MAX = 8
const LSOF_MS_MAX = 5_000

/**
 * Locks that this process holds. This set keeps a reference to each lock. Otherwise the garbage collector
 * could delete a lock that is still needed.
 */
const held = new Set<FolderLock>()

export async function lockFolder(path: string, holder: string, options: LockOptions): Promise<DirectoryLock> {
  statSync(path)
  const isOrphaned = !existsSync(join(path, '.lock')) && readHolder(path) !== ''
  const clock = new NodeClock({ keepsAlive: true })
  if (isOrphaned) await pause(clock, HANDOVER_MS)
  const take = () => {
    const lock = new FolderLock(path, holder, options)
    held.add(lock)
    return lock
  }
  try {
    return take()
  } catch (error) {
    if (!(error instanceof LockedError) || options.isShared) throw error
    await pause(clock, PROBE_MS)
    return take()
  }
}

/** The process that holds a lock. */
export interface LockHolder {
  readonly name: string
  readonly pid: number
  readonly host: string
  /** Whether `host` is the name of this machine. A container has a name of its own. */
  readonly isLocal: boolean
  /** The time at which it took the lock, in the format of ISO 8601. */
  readonly since: string
}

/** Parses the `holder` of a `LockedError`. Returns undefined if the holder has left no name. */
export function parseHolder(text: string): LockHolder | undefined {
  const [, name, pid, host = '', since = ''] = /^(.*), process (\d+) on (.*), since (\S+)$/.exec(text) ?? []
  return name === undefined
    ? undefined
    : { name, pid: Number(pid), host, isLocal: host === hostname(), since }
}

class FolderLock implements DirectoryLock {
  readonly #path: string
  readonly #file: string
  readonly #holder: string
  /**
   * One open SQLite database for each `.lock` file that was locked. The last one is for the current file. The
   * others stay open, because closing one of them might release the lock of another.
   */
  readonly #databases: DatabaseSync[]
  readonly #options: LockOptions
  readonly #folderId: string
  #fileId: string
  #isLost = false
  /** Whether `.lock-holder` has the name of this holder. */
  #isNoted = false

  constructor(path: string, holder: string, options: LockOptions) {
    this.#path = path
    this.#file = join(path, '.lock')
    this.#holder = `${holder}, process ${process.pid} on ${hostname()}, since ${new Date(nodeClock.wall()).toISOString()}\n`
    this.#options = options
    this.#folderId = fileIdOf(statSync(path, { bigint: true }))
    this.#databases = [takeLock(path, this.#file, options)]
    this.#fileId = fileIdOf(statSync(this.#file, { bigint: true }))
    this.#writeHolder(this.#holder)
  }

  async renew(): Promise<void> {
    const found = await stat(this.#file, { bigint: true }).catch(error => {
      if (hasCode(error, 'ENOENT')) return undefined
      throw error
    })
    if (!held.has(this) || (found && fileIdOf(found) === this.#fileId)) return
    if (this.#databases.length > RENEWALS_MAX) return
    this.#requireSameFolder()
    try {
      const { isShared = false } = this.#options
      this.#databases.push(takeLock(this.#path, this.#file, { isShared }))
      this.#requireOwn()
      this.#fileId = fileIdOf(statSync(this.#file, { bigint: true }))
    } catch (error) {
      this.#isLost = error instanceof LockedError
      throw error
    }
    this.#writeHolder(this.#holder)
  }

  /**
   * Throws if another folder has taken the place of the locked one, in which the holder's open files are.
   * A new inode number alone does not show this, because some file systems change them by themselves.
   */
  #requireSameFolder(): void {
    if (fileIdOf(statSync(this.#path, { bigint: true })) === this.#folderId) return
    if (!this.#isNoted || readHolder(this.#path) === this.#holder.trim()) return
    this.#isLost = true
    throw Object.assign(new Error(`${this.#path} was replaced by another directory`), { code: 'ENOENT' })
  }

  /**
   * Throws if another process has held the lock since. That is possible if this process was paused: the other
   * one has locked the new file, written to the folder, and ended.
   */
  #requireOwn(): void {
    if (!this.#isNoted || !existsSync(join(this.#path, '.lock-holder'))) return
    const holder = readHolder(this.#path)
    if (holder === this.#holder.trim()) return
    throw new LockedError(this.#path, `${holder || 'another process'}, or was in the meantime`)
  }

  async release(): Promise<void> {
    if (!held.delete(this)) return
    if (!this.#isLost) this.#writeHolder('')
    for (const database of this.#databases) database.close()
  }

  /**
   * Writes the name of the holder to `.lock-holder`. Errors are ignored, because a full or damaged disk must
   * not prevent locking or unlocking.
   */
  #writeHolder(text: string): void {
    if (this.#options.isShared) return
    this.#isNoted = false
    try {
      // Root must not follow a link that the owner of the folder has put there.
      const { O_CREAT, O_NOFOLLOW = 0, O_TRUNC, O_WRONLY } = constants
      const flags = O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW
      const descriptor = openSync(join(this.#path, '.lock-holder'), flags, OWNER_ONLY.file)
      try {
        writeFileSync(descriptor, text)
      } finally {
        closeSync(descriptor)
      }
      this.#isNoted = true
    } catch {
      // If `.lock-holder` contains no name, other brokers report "another process" as the holder of the lock.
    }
  }
}

function fileIdOf({ dev, ino }: { dev: bigint; ino: bigint }): string {
  return `${dev}:${ino}`
}

function takeLock(
  path: string,
  file: string,
  { isReader = false, isShared = false }: LockOptions,
): DatabaseSync {
  const { DatabaseSync } = process.getBuiltinModule('node:sqlite')
  let database: DatabaseSync | undefined
  try {
    const isNew = !existsSync(file)
    database = new DatabaseSync(file)
    if (isNew) closeToOthers(file)
    if (isShared) database.exec('BEGIN; SELECT name FROM sqlite_schema')
    else database.exec('PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE')
    if (!isReader && !isShared) database.exec('PRAGMA user_version = 1')
  } catch (error) {
    database?.close()
    const { message } = error as Error
    const isReadOnly = message.includes(SQLITE_READONLY)
    if (message.includes(SQLITE_BUSY)) throw new LockedError(path, readHolder(path) || 'another process')
    if (!isReadOnly) requireWritable(file)
    throw new UnlockableError(path, file, isReadOnly ? 'it is not writable' : message)
  }
  const holder = readHolder(path)
  if (!isOpenIn(parseHolder(holder), file)) return database
  database.close()
  throw new LockedError(path, holder)
}

/** Returns whether a holder is another process that still has a lock file open. */
function isOpenIn(holder: LockHolder | undefined, file: string): boolean {
  if (!holder?.isLocal || holder.pid === process.pid) return false
  if (process.platform === 'darwin') return isListedByLsof(holder.pid, file)
  const descriptors = `/proc/${holder.pid}/fd`
  const idOf = (path: string) => fileIdOf(statSync(path, { bigint: true }))
  const isLock = (name: string) => {
    const link = join(descriptors, name)
    try {
      return readlinkSync(link).endsWith('/.lock') && idOf(link) === idOf(file)
    } catch {
      return false // it was closed meanwhile
    }
  }
  try {
    return readdirSync(descriptors).some(isLock)
  } catch {
    return false // the process has ended, or its id now belongs to another user
  }
}

/** macOS has no `/proc`, but always has `lsof`. If that fails, the kernel's lock decides alone. */
function isListedByLsof(pid: number, file: string): boolean {
  const { spawnSync } = process.getBuiltinModule('node:child_process')
  const options = { encoding: 'utf8', timeout: LSOF_MS_MAX, env: { PATH: '/usr/sbin:/usr/bin' } } as const
  return (
    spawnSync('lsof', ['-t', '-a', '-p', String(pid), '--', file], options).stdout?.trim() === String(pid)
  )
}

/** Keeps other users from holding a shared lock, which would stop the next start. SQLite takes no mode. */
function closeToOthers(file: string): void {
  try {
    chmodSync(file, OWNER_ONLY.file)
  } catch {
    // Some file systems have no modes.
  }
}

/**
 * Opens the lock file after SQLite could not open it. SQLite does not report the reason, but this call throws
 * the error of the operating system. If the file can be opened, it is never closed, because closing it would
 * release the locks that other brokers in this process have on the file.
 */
function requireWritable(file: string): void {
  openSync(file, 'a', OWNER_ONLY.file)
}

/** Returns the name of the holder. The name is empty if the last holder has released the lock. */
function readHolder(path: string): string {
  try {
    return readFileSync(join(path, '.lock-holder'), 'utf8').trim()
  } catch {
    return ''
  }
}
