/**
 * Implements `Disk` in memory, and can simulate power cuts, torn writes, a full disk and errors. Tests and
 * simulations use this disk. A broker without a data folder uses it too.
 *
 * - `crash()` simulates a power cut, and `kill()` simulates kill -9. Both return a new disk with the
 *   surviving data. Afterwards, every call on the old disk and on its open files rejects with
 *   `DeadDiskError`. A test can call `crash` several times, to get several possible results of the same power
 *   cut.
 * - A new file name is durable only after `syncDirectory` has resolved for its folder, as in POSIX. The same
 *   rule applies to the name of a new folder. ext4 guarantees more: see `fileSyncKeepsName`.
 * - Asynchronous operations take effect one after another. Each of them waits for the next microtask, or
 *   until `schedule` allows it. So the same calls with the same random seed always have the same result.
 */
import {
  type DirectoryLock,
  type Disk,
  type DiskSpace,
  type File,
  type FileOpenOptions,
  LockedError,
  type LockOptions,
} from '../disk.ts'
import { type DiskFaultRule, DiskFaults, type DiskOperationKind, systemError } from './disk-faults.ts'
import { type FileHost, MemoryFile } from './memory-file.ts'
import { FileNode, FolderNode, type MemoryNode } from './memory-node.ts'
import { afterPowerCut, type PowerCut } from './power-cut.ts'

export type { DiskFaultRule, DiskOperationKind } from './disk-faults.ts'
export type { PowerCut } from './power-cut.ts'

export interface MemoryDiskOptions {
  /** Folders that the disk contains from the start. Their names are already synced. */
  folders?: readonly string[]
  /** Size of the disk in bytes. If the disk is full, writes reject with ENOSPC. */
  quotaBytes?: number
  /** Whether syncing a file also makes the name of the file durable, as on ext4. */
  fileSyncKeepsName?: boolean
  /**
   * Whether two names that differ only in upper and lower case mean the same file, as on most Macs and on
   * Windows. `list` returns the name with the upper and lower case that it had when the file was created.
   */
  ignoresCase?: boolean
  /** Whether the disk can simulate a power cut. The default is true. False saves memory. */
  crashable?: boolean
  /** Decides when an operation takes effect, by calling `run`. The default is the next microtask. */
  schedule?: (run: () => void) => void
  /**
   * Returns the creation time of a new file, as a text of 16 digits. It must differ from that of every other
   * file. The default depends on how many files all disks of the process have had.
   */
  birth?: () => string
}

/** An operation that will change the disk. */
export interface DiskChange {
  kind: DiskOperationKind
  path: string
  /** Number of the change. The first change of a disk has the number 1. */
  number: number
}

/** Thrown by every call after the disk has lost power, or after the process that uses the disk was killed. */
export class DeadDiskError extends Error {
  override name = 'DeadDiskError'
  readonly code = 'EDEAD'
}

interface Place {
  folder: FolderNode
  name: string
  node: MemoryNode | undefined
}

const UNCHANGING: ReadonlySet<DiskOperationKind> = new Set(['open', 'read', 'list'])
const UNLIMITED_BYTES = 2 ** 50

export class MemoryDisk implements Disk {
  quotaBytes: number
  /** Called before each change of the disk. If this function cuts the power, the change does not happen. */
  beforeChange: ((change: DiskChange) => void) | undefined
  /** Number of changes on this disk so far, including failed ones. */
  changes = 0
  /** The files that are open on this disk. */
  readonly openFiles = new Set<File>()

  readonly durability: Disk['durability']
  readonly #options: MemoryDiskOptions
  readonly #root: FolderNode
  readonly #faults = new DiskFaults()
  /** The locks of folders. Several readers can share one. */
  readonly #locks = new Map<string, { holder: string; readers: number }>()
  readonly #host: FileHost
  #sequence = 0
  #dead = false
  #syncsUnderWay = 0

  constructor(options: MemoryDiskOptions = {}, root?: FolderNode) {
    this.#options = options
    this.durability = options.crashable === false ? 'none' : undefined
    this.quotaBytes = options.quotaBytes ?? Number.POSITIVE_INFINITY
    this.#root = root ?? new FolderNode(options.crashable ?? true)
    this.#host = {
      openFiles: this.openFiles,
      enter: (kind, path) => this.#enter(kind, path),
      enterNow: (kind, path) => this.#begin(kind, path),
      nextSequence: () => ++this.#sequence,
      room: () => this.#room(),
      syncing: change => {
        this.#syncsUnderWay += change
      },
      fileSyncKeepsName: options.fileSyncKeepsName ?? false,
    }
    for (const path of options.folders ?? []) this.#makeFolders(path, true)
  }

  /**
   * Simulates a power cut, and returns a disk with the data that survives. `cut` determines which unsynced
   * operations survive. By default, all unsynced operations are lost.
   */
  crash(cut: PowerCut = {}): MemoryDisk {
    const survivor = this.afterCrash(cut)
    this.powerOff()
    return survivor
  }

  /**
   * Returns the disk that `crash` would return now, but leaves this disk usable. So a test can run once, and
   * check the result of a crash at many moments of the run.
   */
  afterCrash(cut: PowerCut = {}): MemoryDisk {
    if (this.#options.crashable === false) throw new Error('this disk keeps no history for a crash')
    return this.#successor(afterPowerCut(this.#root, cut))
  }

  /**
   * Simulates kill -9 for the process that uses the disk. Returns a disk with all written data, including
   * unsynced data, but without the open files and locks of the process.
   */
  kill(): MemoryDisk {
    if (this.#dead) throw new DeadDiskError('the disk is already dead')
    this.powerOff()
    const next = this.#successor(this.#root)
    next.#sequence = this.#sequence
    return next
  }

  /**
   * Cuts the power: from now on, every operation on this disk rejects. Call `crash` afterwards to get the
   * data that survived. To cut the power just before a certain change, a test can call this method in
   * `beforeChange`.
   */
  powerOff(): void {
    this.#dead = true
  }

  /** Adds a rule that makes operations fail or wait. Returns a function that removes the rule. */
  fail(rule: DiskFaultRule): () => void {
    return this.#faults.add(rule)
  }

  /**
   * Corrupts one byte of a file by flipping the bits that are set in `mask`. Changes the byte in the page
   * cache and on the medium, so it is also corrupted after a crash.
   */
  flip(path: string, position: number, mask = 1): void {
    this.#requireFile(path, 'flip').flip(position, mask)
  }

  /** Removes a folder at once, as if the disk with it was lost. No power cut brings it back. */
  lose(path: string): void {
    const place = this.#find(path)
    if (!place?.node) return
    const sequence = ++this.#sequence
    place.folder.change({ type: 'unlink', sequence, name: place.name })
    place.folder.commit(sequence)
  }

  get isSyncing(): boolean {
    return this.#syncsUnderWay > 0
  }

  absolute(path: string): string {
    return path
  }

  async open(path: string, options: FileOpenOptions): Promise<File> {
    const isMade = options.mode !== 'read' && options.mode !== 'write'
    await this.#enterOrFail(isMade && !this.#find(path)?.node ? 'create' : 'open', path)
    const place = this.#find(path)
    if (!place) throw systemError('ENOENT', 'open', path)
    let { node } = place
    if (node?.kind === 'folder') throw systemError('EISDIR', 'open', path)
    if (!node) {
      if (!isMade) throw systemError('ENOENT', 'open', path)
      node = new FileNode(this.#isTracked, undefined, this.#options.birth?.())
      place.folder.change({ type: 'link', sequence: ++this.#sequence, name: place.name, node })
    } else if (options.mode === 'exclusive') throw systemError('EEXIST', 'open', path)
    else if (options.mode === 'replace' && node.visible.size > 0) {
      node.truncate(0, ++this.#sequence)
    }
    return new MemoryFile(this.#host, path, node, place.folder, options)
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#enterOrFail('rename', from)
    const source = this.#find(from)
    const target = this.#find(to)
    if (!source?.node || !target) throw systemError('ENOENT', 'rename', from)
    if (target.node === source.node) return
    requireReplaceable(source.node, target.node, to)
    const node = source.node
    const sequence = ++this.#sequence
    if (source.folder === target.folder) {
      source.folder.change({ type: 'rename', sequence, from: source.name, to: target.name, node })
    } else {
      target.folder.change({ type: 'link', sequence, name: target.name, node })
      const after = { folder: target.folder, sequence }
      source.folder.change({ type: 'unlink', sequence: ++this.#sequence, name: source.name, after })
    }
  }

  async remove(path: string): Promise<void> {
    await this.#enterOrFail('remove', path)
    const place = this.#find(path)
    if (!place?.node) throw systemError('ENOENT', 'unlink', path)
    if (place.node.kind === 'folder') throw systemError('EISDIR', 'unlink', path)
    place.folder.change({ type: 'unlink', sequence: ++this.#sequence, name: place.name })
  }

  async removeDirectory(path: string): Promise<void> {
    await this.#enterOrFail('removeDirectory', path)
    const place = this.#find(path)
    if (place?.node) this.#removeTree(place.folder, place.name, place.node)
  }

  async removeEmptyDirectory(path: string): Promise<void> {
    await this.#enterOrFail('removeDirectory', path)
    if (this.#requireFolder(path, 'rmdir').visible.size > 0) throw systemError('ENOTEMPTY', 'rmdir', path)
    const { folder, name } = this.#find(path)!
    folder.change({ type: 'unlink', sequence: ++this.#sequence, name })
  }

  async list(path: string): Promise<string[]> {
    await this.#enterOrFail('list', path)
    return [...this.#requireFolder(path, 'scandir').visible.keys()].sort()
  }

  async makeDirectory(path: string): Promise<void> {
    await this.#enterOrFail('makeDirectory', path)
    this.#makeFolders(path, false)
  }

  async exists(path: string): Promise<boolean> {
    await this.#enter(undefined, path)
    return this.#find(path)?.node !== undefined
  }

  async birthTimeOf(path: string): Promise<string | undefined> {
    await this.#enter(undefined, path)
    return this.#requireFile(path, 'stat').birth
  }

  async syncDirectory(path: string): Promise<void> {
    await this.#enterOrFail('syncDirectory', path)
    const folder = this.#requireFolder(path, 'fsync')
    const covered = ++this.#sequence
    await this.#enter(undefined, path)
    folder.commit(covered)
  }

  async space(path: string): Promise<DiskSpace> {
    await this.#enter(undefined, path)
    const totalBytes = Math.min(this.quotaBytes, UNLIMITED_BYTES)
    return { availableBytes: Math.max(0, totalBytes - usedBytes(this.#root)), totalBytes }
  }

  async lock(path: string, holder: string, { isShared = false }: LockOptions = {}): Promise<DirectoryLock> {
    await this.#enter(undefined, path)
    this.#requireFolder(path, 'open')
    const key = segmentsOf(path).join('/')
    const current = this.#locks.get(key)
    if (current && !(isShared && current.readers > 0)) throw new LockedError(path, current.holder)
    const taken = current ?? { holder, readers: 0 }
    if (isShared) taken.readers++
    this.#locks.set(key, taken)
    let held = true
    return {
      renew: async () => {}, // nothing to do: no other process can access this disk
      release: async () => {
        await this.#enter(undefined, path)
        if (held && --taken.readers <= 0) this.#locks.delete(key)
        held = false
      },
    }
  }

  get #isTracked(): boolean {
    return this.#options.crashable ?? true
  }

  #successor(root: FolderNode): MemoryDisk {
    return new MemoryDisk({ ...this.#options, folders: [], quotaBytes: this.quotaBytes }, root)
  }

  async #enter(kind: DiskOperationKind | undefined, path: string): Promise<DiskFaultRule | undefined> {
    const { schedule } = this.#options
    if (schedule) await new Promise<void>(resolve => schedule(resolve))
    else await undefined
    this.#requireAlive()
    if (!kind) return undefined
    const fault = this.#begin(kind, path)
    if (fault?.wait) {
      await fault.wait()
      this.#requireAlive()
    }
    return fault
  }

  async #enterOrFail(kind: DiskOperationKind, path: string): Promise<void> {
    const fault = await this.#enter(kind, path)
    if (fault?.code) throw systemError(fault.code, kind, path)
  }

  #begin(kind: DiskOperationKind, path: string): DiskFaultRule | undefined {
    this.#requireAlive()
    if (!UNCHANGING.has(kind)) {
      this.changes++
      this.beforeChange?.({ kind, path, number: this.changes })
      this.#requireAlive()
    }
    return this.#faults.match(kind, path)
  }

  #requireAlive(): void {
    if (this.#dead) throw new DeadDiskError('the disk has lost its power or its process')
  }

  #room(): number {
    return this.quotaBytes === Number.POSITIVE_INFINITY
      ? UNLIMITED_BYTES
      : this.quotaBytes - usedBytes(this.#root)
  }

  #find(path: string): Place | undefined {
    const segments = segmentsOf(path)
    const name = segments.pop()
    if (name === undefined) return { folder: this.#root, name: '', node: this.#root }
    let folder = this.#root
    for (const segment of segments) {
      const next = folder.visible.get(this.#spelled(folder, segment))
      if (next?.kind === 'file') throw systemError('ENOTDIR', 'open', path)
      if (!next) return undefined
      folder = next
    }
    const spelled = this.#spelled(folder, name)
    return { folder, name: spelled, node: folder.visible.get(spelled) }
  }

  /**
   * Returns a name with the upper and lower case that it has in the folder. Returns the name unchanged if the
   * folder does not contain it.
   */
  #spelled(folder: FolderNode, name: string): string {
    if (!this.#options.ignoresCase || folder.visible.has(name)) return name
    const folded = name.toLowerCase()
    return [...folder.visible.keys()].find(one => one.toLowerCase() === folded) ?? name
  }

  #requireFile(path: string, operation: string): FileNode {
    const node = this.#find(path)?.node
    if (!node) throw systemError('ENOENT', operation, path)
    if (node.kind === 'folder') throw systemError('EISDIR', operation, path)
    return node
  }

  #requireFolder(path: string, operation: string): FolderNode {
    const node = this.#find(path)?.node
    if (!node) throw systemError('ENOENT', operation, path)
    if (node.kind === 'file') throw systemError('ENOTDIR', operation, path)
    return node
  }

  #makeFolders(path: string, safely: boolean): void {
    let folder = this.#root
    for (const name of segmentsOf(path)) {
      let next = folder.visible.get(this.#spelled(folder, name))
      if (next?.kind === 'file') throw systemError('EEXIST', 'mkdir', path)
      if (!next) {
        next = new FolderNode(this.#isTracked)
        const sequence = ++this.#sequence
        folder.change({ type: 'link', sequence, name, node: next })
        if (safely) folder.commit(sequence)
      }
      folder = next
    }
  }

  /**
   * Removes the contents of a folder one by one, and then the folder itself. So a simulated power cut can
   * interrupt the removal at any point, as on a real disk.
   */
  #removeTree(folder: FolderNode, name: string, node: MemoryNode): void {
    if (node.kind === 'folder') {
      for (const [childName, child] of [...node.visible]) this.#removeTree(node, childName, child)
    }
    folder.change({ type: 'unlink', sequence: ++this.#sequence, name })
  }
}

function requireReplaceable(source: MemoryNode, target: MemoryNode | undefined, path: string): void {
  if (!target) return
  if (target.kind === 'folder' && source.kind === 'file') throw systemError('EISDIR', 'rename', path)
  if (target.kind === 'file' && source.kind === 'folder') throw systemError('ENOTDIR', 'rename', path)
  if (target.kind === 'folder' && target.visible.size > 0) throw systemError('ENOTEMPTY', 'rename', path)
}

function segmentsOf(path: string): string[] {
  return path.split('/').filter(segment => segment !== '' && segment !== '.')
}

function usedBytes(node: MemoryNode): number {
  if (node.kind === 'file') return node.visible.size
  let sum = 0
  for (const child of node.visible.values()) sum += usedBytes(child)
  return sum
}
