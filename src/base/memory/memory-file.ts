/** Implements an open file of a `MemoryDisk`. After a simulated crash, every call rejects. */
import type { File, FileOpenOptions } from '../disk.ts'
import { type DiskFaultRule, type DiskOperationKind, systemError } from './disk-faults.ts'
import type { FileNode, FolderNode } from './memory-node.ts'

/** The functions of a `MemoryDisk` that its open files use. */
export interface FileHost {
  /**
   * Waits until the operation may take effect. Returns the fault that a test has injected for the operation,
   * if there is one. Rejects if the disk has crashed.
   */
  enter(kind: DiskOperationKind | undefined, path: string): Promise<DiskFaultRule | undefined>
  /**
   * Returns the fault that a test has injected for the operation, if there is one. Unlike `enter`, does not
   * wait. Throws if the disk has crashed.
   */
  enterNow(kind: DiskOperationKind, path: string): DiskFaultRule | undefined
  nextSequence(): number
  /** Returns the number of free bytes on the disk. */
  room(): number
  /** Adds `change` to the number of syncs in progress. */
  syncing(change: 1 | -1): void
  readonly openFiles: Set<File>
  readonly fileSyncKeepsName: boolean
}

export class MemoryFile implements File {
  readonly path: string
  readonly #host: FileHost
  readonly #node: FileNode
  readonly #folder: FolderNode
  readonly #options: FileOpenOptions
  #closed = false
  #syncFailure: Error | undefined

  constructor(host: FileHost, path: string, node: FileNode, folder: FolderNode, options: FileOpenOptions) {
    this.#host = host
    this.path = path
    this.#node = node
    this.#folder = folder
    this.#options = options
    host.openFiles.add(this)
  }

  async read(position: number, into: Uint8Array): Promise<number> {
    this.#requireOpen('read')
    return this.#take(position, into, await this.#host.enter('read', this.path))
  }

  /** Fails with EAGAIN if a test has injected a delay, because a synchronous read cannot wait. */
  readNow(position: number, into: Uint8Array): number {
    this.#requireOpen('read')
    const fault = this.#host.enterNow('read', this.path)
    if (fault?.wait) throw systemError('EAGAIN', 'read', this.path)
    return this.#take(position, into, fault)
  }

  async preload(position: number, bytes: number): Promise<number> {
    this.#requireOpen('read')
    const fault = await this.#host.enter('read', this.path)
    if (fault?.code) throw systemError(fault.code, 'read', this.path)
    return Math.max(0, Math.min(bytes, this.#node.visible.size - position))
  }

  async write(position: number, parts: readonly Uint8Array[]): Promise<void> {
    this.#requireWritable('write')
    if (this.#options.dsync && this.#syncFailure) throw this.#syncFailure
    const fault = await this.#host.enter('write', this.path)
    const sequences: number[] = []
    try {
      for (const part of parts) {
        sequences.push(this.#put(position, part, fault))
        position += part.length
      }
    } catch (error) {
      if (this.#options.dsync) this.#latch(error as Error)
      throw error
    }
    if (!this.#options.dsync) return
    await this.#host.enter(undefined, this.path)
    for (const sequence of sequences) this.#node.commitWrite(sequence)
  }

  writeNow(position: number, bytes: Uint8Array): void {
    this.#requireWritable('write')
    if (this.#options.dsync)
      throw new Error(`${this.path} is open with dsync: writeNow would block on the disk`)
    this.#put(position, bytes, this.#host.enterNow('write', this.path))
  }

  async sync(): Promise<void> {
    this.#requireOpen('fdatasync')
    if (this.#syncFailure) throw this.#syncFailure
    this.#host.syncing(1)
    try {
      await this.#commit()
    } finally {
      this.#host.syncing(-1)
    }
  }

  async #commit(): Promise<void> {
    const fault = await this.#host.enter('sync', this.path)
    const covered = this.#host.nextSequence()
    if (fault?.code) {
      this.#latch(systemError(fault.code, 'fdatasync', this.path))
      throw this.#syncFailure
    }
    await this.#host.enter(undefined, this.path)
    if (this.#syncFailure) throw this.#syncFailure
    this.#node.commit(covered)
    if (this.#host.fileSyncKeepsName) this.#folder.commitNode(this.#node)
  }

  async truncate(size: number): Promise<void> {
    this.#requireWritable('ftruncate')
    const fault = await this.#host.enter('truncate', this.path)
    if (fault?.code) throw systemError(fault.code, 'ftruncate', this.path)
    this.#node.truncate(size, this.#host.nextSequence())
  }

  async size(): Promise<number> {
    this.#requireOpen('fstat')
    await this.#host.enter(undefined, this.path)
    return this.#node.visible.size
  }

  async close(): Promise<void> {
    if (this.#closed) return
    this.#closed = true
    this.#host.openFiles.delete(this)
    await this.#host.enter(undefined, this.path)
  }

  #take(position: number, into: Uint8Array, fault: DiskFaultRule | undefined): number {
    if (fault?.code) throw systemError(fault.code, 'read', this.path)
    return this.#node.visible.read(position, into.subarray(0, fault?.bytes))
  }

  /**
   * Writes bytes to the file. If the disk is full or a test has injected an error, writes only the first
   * bytes and then throws the error.
   */
  #put(position: number, bytes: Uint8Array, fault: DiskFaultRule | undefined): number {
    const growth = position + bytes.length - this.#node.visible.size
    const room = this.#host.room()
    const fitting = growth > room ? Math.max(0, bytes.length - (growth - room)) : bytes.length
    const written = fault?.code ? Math.min(fault.bytes ?? 0, fitting) : fitting
    const sequence = this.#host.nextSequence()
    if (written > 0) this.#node.write(position, bytes.subarray(0, written), sequence)
    if (fault?.code) throw systemError(fault.code, 'write', this.path)
    if (fitting < bytes.length) throw systemError('ENOSPC', 'write', this.path)
    return sequence
  }

  #latch(error: Error): void {
    this.#syncFailure = error
    this.#node.forgetPending()
  }

  #requireOpen(operation: string): void {
    if (this.#closed) throw systemError('EBADF', operation, this.path)
  }

  #requireWritable(operation: string): void {
    this.#requireOpen(operation)
    if (this.#options.mode === 'read') throw systemError('EBADF', operation, this.path)
  }
}
