/**
 * Makes all changes to the page file while the engine is open: writes dirty pages and checkpoints, zeros
 * unused bytes, and shortens the file.
 *
 * Invariants:
 * - Tasks run one after another.
 * - A full disk does not make the engine fail. Pages that could not be written stay in memory, and are
 *   written later.
 * - Any other failed write, and every failed sync, makes the engine fail.
 */
import { hasCode } from '../../base/disk.ts'
import type { BatchLog } from '../wal/batch-log.ts'
import { BtreeCheckpoint } from './checkpoint.ts'
import type { MetaPage } from './meta-page.ts'
import { overflowPageCount } from './overflow-pages.ts'
import type { PageFile } from './page-file.ts'
import { BTREE_HEADER_BYTES } from './page-layout.ts'
import type { PageRef } from './page-pool.ts'
import type { Btree } from './tree.ts'
import { WriteBack } from './write-back.ts'

/** Writes dirty pages and checkpoints, one task after another. */
export class TreeWriter {
  readonly #tree: Btree
  readonly #file: PageFile
  readonly #wal: BatchLog
  readonly #writeBack: WriteBack
  /** Marks the engine as failed, and returns the error that the caller should throw. */
  readonly #fail: (error: Error) => Error
  /** Meta page of the last complete checkpoint. */
  #meta: MetaPage
  /** The checkpoint that is being written, or that a full disk has interrupted. */
  #checkpoint: BtreeCheckpoint | undefined
  #lastTask: Promise<void> = Promise.resolve()
  /** True if the last write was refused because the disk was full. */
  isDiskFull = false

  constructor(tree: Btree, file: PageFile, wal: BatchLog, meta: MetaPage, fail: (error: Error) => Error) {
    this.#tree = tree
    this.#file = file
    this.#wal = wal
    this.#writeBack = new WriteBack(tree.pool, file)
    this.#meta = meta
    this.#fail = fail
  }

  /** Sequence number of the first batch that the last complete checkpoint does not contain. */
  get durableSequence(): number {
    return this.#meta.sequence
  }

  /**
   * Sequence number of the first batch that the newest checkpoint does not contain, even if this checkpoint
   * is still being written. The pages of this checkpoint must not be changed.
   */
  get checkpointSequence(): number {
    return this.#checkpoint?.meta.sequence ?? this.#meta.sequence
  }

  get isCheckpointInProgress(): boolean {
    return this.#checkpoint !== undefined
  }

  /** True if dirty pages have to be written before the next batch is accepted. */
  get hasTooManyDirtyPages(): boolean {
    const { pool } = this.#tree
    return pool.dirtyBytes > (pool.bytesMax >> 2) * 3
  }

  /**
   * Writes dirty pages, so that there is room in memory for the next batch. Rejects with ENOSPC if the disk
   * is full and too many pages are still dirty. The batch is then refused before it is written to the log.
   */
  async makeRoom(): Promise<void> {
    await this.writeBack(this.#tree.pool.bytesMax >> 1)
    if (this.isDiskFull && this.hasTooManyDirtyPages) throw diskFullError(this.#file.path)
  }

  /** Number of pages written. */
  get writeBacks(): number {
    return this.#writeBack.counters.pages
  }

  get counters() {
    return this.#file.counters
  }

  /**
   * Writes dirty pages until at most `dirtyBytesMax` bytes are dirty. If the disk is full, stops early
   * without rejecting.
   */
  writeBack(dirtyBytesMax: number): Promise<void> {
    return this.#runTask(async () => {
      try {
        await this.#writeBack.writeDownTo(dirtyBytesMax)
        this.isDiskFull = false
      } catch (error) {
        if (!hasCode(error, 'ENOSPC')) throw this.#fail(error as Error)
        this.isDiskFull = true
      }
    })
  }

  /**
   * Takes a checkpoint of the current tree. If another checkpoint is already in progress, completes that one
   * instead, although it might lack the latest batches. Must be called between two batches.
   *
   * Resolves with true if this call has completed the checkpoint, and with false if another call has
   * completed it in the meantime.
   */
  async takeCheckpoint(sequence: number): Promise<boolean> {
    this.#checkpoint ??= new BtreeCheckpoint(this.#tree, this.#file, this.#meta, sequence)
    const checkpoint = this.#checkpoint
    let isCompletedHere = false
    await this.#runTask(async () => {
      if (this.#checkpoint !== checkpoint) return
      await this.#write(checkpoint)
      isCompletedHere = true
      await this.#wal.release(checkpoint.meta.sequence)
    })
    return isCompletedHere
  }

  /** Zeros the bytes after the content of overflow pages. The caller must keep these from being reused. */
  zeroEndOf({ page, overflowBytes }: PageRef): Promise<void> {
    const { pageBytes } = this.#file
    const end = (page + overflowPageCount(overflowBytes, pageBytes)) * pageBytes
    return this.#change(() => this.#file.zero(page * pageBytes + BTREE_HEADER_BYTES + overflowBytes, end))
  }

  /**
   * Zeros those of the pages `start` to `end` − 1 whose bytes in the file nobody needs. These include dirty
   * pages, which may become free without ever being written.
   */
  zeroUnused(start: number, end: number): Promise<void> {
    const { freelist, pool, limits } = this.#tree
    const isUnused = (page: number) => page < end && (freelist.freePages.has(page) || pool.dirty.has(page))
    return this.#change(async () => {
      for (let page = start; page < end; page++) {
        const first = page
        while (isUnused(page)) page++
        if (page > first) await this.#file.zero(first * limits.pageBytes, page * limits.pageBytes)
      }
    })
  }

  /** Cuts off the free pages at the end, and whatever a crash has left after the last page. */
  trim(): Promise<void> {
    return this.#change(() => {
      this.#tree.freelist.trim()
      return this.#file.truncate(this.#tree.freelist.pageCount)
    })
  }

  /** Waits for the last task, and then closes the file. */
  async close(): Promise<void> {
    await this.#lastTask
    await this.#file.close()
  }

  async #write(checkpoint: BtreeCheckpoint): Promise<void> {
    try {
      await checkpoint.write(this.#writeBack, this.#wal, sync => this.#runSync(sync))
    } catch (error) {
      if (!hasCode(error, 'ENOSPC')) throw this.#fail(error as Error)
      this.isDiskFull = true
      if (!checkpoint.isMetaStarted) {
        checkpoint.abandon()
        this.#checkpoint = undefined
      }
      throw error
    }
    const { freelistPage, freelistBytes, pageBytes } = this.#meta
    this.#meta = checkpoint.meta
    this.#checkpoint = undefined
    this.isDiskFull = false
    if (freelistPage > 0) this.#tree.freelist.free(freelistPage, overflowPageCount(freelistBytes, pageBytes))
  }

  /**
   * Runs a sync. If it fails, the engine fails, even if the error is ENOSPC, because it is then unknown which
   * of the earlier writes are on disk.
   */
  async #runSync(sync: () => Promise<unknown>): Promise<void> {
    try {
      await sync()
    } catch (error) {
      throw this.#fail(error as Error)
    }
  }

  #change(task: () => Promise<void>): Promise<void> {
    return this.#runTask(task).catch(error => {
      throw hasCode(error, 'ENOSPC') ? error : this.#fail(error as Error)
    })
  }

  #runTask(task: () => Promise<void>): Promise<void> {
    const done = this.#lastTask.then(task)
    this.#lastTask = done.catch(() => {})
    return done
  }
}

function diskFullError(path: string): Error {
  const error = new Error(
    `the disk is full: cannot write the dirty pages of ${path}, so further writes are rejected`,
  ) as NodeJS.ErrnoException
  error.code = 'ENOSPC'
  return error
}
