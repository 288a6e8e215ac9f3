/**
 * The engine that `openBtree` returns. It writes each batch to the log, and then passes the batch to the
 * queue that applies it to the tree. From time to time it takes a checkpoint.
 */
import { invariant } from '../../base/assert.ts'
import type { Clock } from '../../base/clock.ts'
import { hasCode } from '../../base/disk.ts'
import { encodeBatch } from '../engine/batch-codec.ts'
import { operationBytes, requireSizes } from '../engine/operation-sizes.ts'
import type {
  EngineFailedError,
  EngineOperation,
  EngineRange,
  EngineScan,
  EngineSnapshot,
  EngineStats,
  KeyValueEngine,
  ScanOptions,
} from '../engine.ts'
import type { BtreeShape } from '../engine-shape.ts'
import type { BatchLog } from '../wal/batch-log.ts'
import { ApplyQueue, type TreeChange, type TreeView } from './apply-queue.ts'
import { BatchApplier } from './batch-applier.ts'
import type { MetaPage } from './meta-page.ts'
import type { PageFile } from './page-file.ts'
import { PageMiss, type PageRef } from './page-pool.ts'
import { PageScrubber, SCRUBBED_LEAVES } from './page-scrubber.ts'
import { btreeShapeOf } from './shape.ts'
import type { Btree } from './tree.ts'
import { TreeScan } from './tree-scan.ts'
import { TreeWriter } from './tree-writer.ts'

/** Number of pages that an erasure examines at once, while other pages wait to be written. */
const ZEROED_PAGES = 256

interface Parts {
  tree: Btree
  file: PageFile
  wal: BatchLog
  meta: MetaPage
  clock: Clock
  checkpointBytes: number
}

/**
 * A function that creates the change for a log entry, after the log has assigned a sequence number to the
 * entry.
 */
type CreateChange = (sequence: number) => TreeChange

/** A `KeyValueEngine` on a B+tree. */
export class BtreeEngine implements KeyValueEngine {
  readonly #tree: Btree
  readonly #wal: BatchLog
  readonly #writer: TreeWriter
  readonly #queue: ApplyQueue
  readonly #checkpointBytes: number
  /** Number of batches that are not acknowledged yet, and of running erasures. */
  #pending = 0
  #whenIdle: (() => void)[] = []
  #whenViewCloses: (() => void)[] = []
  /** Number of bytes appended to the log since the last checkpoint. */
  #bytesSinceCheckpoint = 0
  /** Value that the log's byte counter had at the last checkpoint. */
  #walBytesAtCheckpoint = 0
  /** Resolves when no write waits for room any more. Undefined if none waits. */
  #room: Promise<void> | undefined
  #hasBackgroundWork = false
  #isClosed = false
  #openSnapshots = 0
  #writtenBytes = 0
  #reads = 0

  constructor({ tree, file, wal, meta, clock, checkpointBytes }: Parts) {
    this.#tree = tree
    this.#wal = wal
    this.#writer = new TreeWriter(tree, file, wal, meta, error => this.#queue.fail(error))
    this.#queue = new ApplyQueue(tree, this.#writer, clock, meta.sequence)
    this.#queue.onViewClosed = () => this.#wakeErasures()
    this.#checkpointBytes = checkpointBytes
  }

  /** Applies the batches that were appended to the log after the last checkpoint. */
  async replay(batches: readonly BatchApplier[]): Promise<void> {
    for (const batch of batches) {
      this.#bytesSinceCheckpoint += batch.byteLength
      // An `EngineFailedError` would be misleading before the engine is open. So the caller gets the cause of
      // this error, such as a `CorruptionError`.
      await this.#queue.apply(batch).catch((error: EngineFailedError) => Promise.reject(error.cause))
    }
    this.#queue.onIdle = () => this.#startBackgroundWork()
  }

  get(key: Buffer): Buffer | undefined | Promise<Buffer | undefined> {
    this.#requireOpen()
    this.#reads++
    const tree = this.#tree
    // Hot path: if all pages are in memory, the key is not copied and no closure is created.
    if (!this.#queue.isMidBatch) {
      try {
        tree.pool.beginStep()
        return tree.find(tree.root, key)
      } catch (miss) {
        if (!(miss instanceof PageMiss)) throw miss
      }
    }
    const copy = Buffer.from(key)
    return this.#queue.read(() => tree.find(tree.root, copy))
  }

  write(batch: readonly EngineOperation[], { durable = false }: { durable?: boolean } = {}): Promise<void> {
    this.#requireOpen()
    invariant(
      this.#wal.isKept || !durable,
      'an engine without a log has no durable batches; call sync() instead',
    )
    if (this.#queue.failure) return Promise.reject(this.#queue.failure)
    let size = 0
    try {
      requireSizes(batch)
      for (const operation of batch) size += operationBytes(operation)
    } catch (error) {
      return Promise.reject(error)
    }
    const bytes = encodeBatch(batch)
    const createChange = (sequence: number) => new BatchApplier(sequence, bytes)
    const append = () => this.#append([bytes], durable, size, createChange)
    return this.#room || this.#writer.hasTooManyDirtyPages ? this.#whenThereIsRoom(append) : append()
  }

  /** Calls `append` when there is room for its pages, and after all earlier writes that wait for room. */
  #whenThereIsRoom(append: () => Promise<void>): Promise<void> {
    const room = (this.#room ?? Promise.resolve()).then(() => {
      if (this.#writer.hasTooManyDirtyPages) return this.#writer.makeRoom()
    })
    const written = room.then(append)
    const settled: Promise<void> = room
      .catch(() => {})
      .then(() => {
        if (this.#room === settled) this.#room = undefined
      })
    this.#room = settled
    return written
  }

  async sync(): Promise<void> {
    this.#requireOpen()
    if (this.#queue.failure) throw this.#queue.failure
    const sequence = this.#queue.nextSequence
    if (this.#wal.isKept) await this.#wal.sync().catch(error => Promise.reject(this.#queue.fail(error)))
    // The first checkpoint might be one that was already in progress and lacks the latest batches. So the
    // loop continues until a checkpoint contains them.
    else while (this.#writer.durableSequence < sequence) await this.#takeCheckpoint()
  }

  scan(range: EngineRange, options?: ScanOptions): EngineScan {
    this.#requireOpen()
    return this.#scanView(this.#queue.openView(), range, options)
  }

  snapshot(): EngineSnapshot {
    this.#requireOpen()
    const view = this.#queue.openView()
    let released = false
    this.#openSnapshots++
    return {
      get: key => {
        this.#reads++
        const copy = Buffer.from(key)
        return this.#queue.read(() => this.#tree.find(view.root, copy), view)
      },
      scan: (range, options) => {
        view.users++
        return this.#scanView(view, range, options)
      },
      release: () => {
        invariant(!released, 'a snapshot is released once')
        released = true
        this.#openSnapshots--
        this.#queue.releaseView(view)
      },
    }
  }

  stats(): EngineStats {
    const { pool, freelist, limits } = this.#tree
    const walBytes = this.#wal.counters.bytes
    return {
      openSnapshots: this.#openSnapshots,
      writtenBytes: this.#writtenBytes,
      diskWrittenBytes: walBytes + this.#writer.counters.writtenBytes,
      reads: this.#reads,
      diskReads: this.#writer.counters.reads,
      diskBytes: freelist.pageCount * limits.pageBytes + walBytes - this.#walBytesAtCheckpoint,
      memoryBytes: pool.memoryBytes,
      cacheHits: pool.counters.hits,
      cacheMisses: pool.counters.misses,
      cacheEvictions: pool.counters.evictions,
      writeBacks: this.#writer.writeBacks,
    }
  }

  shape(): BtreeShape {
    return btreeShapeOf(this.#tree)
  }

  async close(): Promise<void> {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#wakeErasures()
    if (this.#pending > 0) await new Promise<void>(resolve => this.#whenIdle.push(resolve))
    // Two checkpoints may be necessary. The first one might already have been in progress, and lack the
    // latest batches.
    for (let tries = 0; tries < 2 && this.#needsCheckpoint; tries++)
      await this.#takeCheckpoint().catch(() => {})
    await this.#wal.close()
    await this.#writer.close()
  }

  get #needsCheckpoint(): boolean {
    return !this.#queue.failure && this.#queue.nextSequence > this.#writer.durableSequence
  }

  /**
   * Scrubs the pages of the tree, and takes a checkpoint. All other pages then become free, and are zeroed.
   * No step overwrites a byte that a checkpoint or a reader needs, so a crash only interrupts the erasure.
   */
  async erase(): Promise<void> {
    this.#requireErasable()
    this.#pending++
    try {
      await this.#wal.endSegment().catch(error => this.#failUnlessFull(error))
      let from: Buffer | undefined = Buffer.alloc(0)
      while (from) from = await this.#scrub(from)
      const sequence = this.#queue.nextSequence
      await this.#checkpointAll()
      while (this.#queue.hasViewBefore(sequence)) {
        this.#requireErasable()
        await new Promise<void>(resolve => this.#whenViewCloses.push(resolve))
      }
      while (this.#queue.reclaim()) await this.#queue.nextTurn()
      await this.#writer.trim()
      for (let page = 0, end = this.#tree.freelist.pageCount; page < end; page += ZEROED_PAGES) {
        this.#requireErasable()
        await this.#writer.zeroUnused(page, page + ZEROED_PAGES)
      }
      // This writes the overflow pages that have taken free ones meanwhile, and syncs the zeros.
      await this.#checkpointAll()
    } finally {
      this.#endPending()
    }
  }

  /** Scrubs a few leaves, and returns the key at which the next ones begin. */
  async #scrub(from: Buffer): Promise<Buffer | undefined> {
    await this.#queue.nextTurn()
    this.#requireErasable()
    const view = this.#queue.openView() // keeps the overflow pages from being reused
    try {
      // Reading comes first, because a change that meets a damaged page makes the whole tree unreadable.
      let scrubber = new PageScrubber(from)
      await this.#queue.read(() => scrubber.inspect(this.#tree))
      if (scrubber.hasFoundTraces) {
        scrubber = new PageScrubber(from)
        if (this.#writer.hasTooManyDirtyPages) await this.#writer.makeRoom()
        // The copied pages need room in the file until a checkpoint frees their originals.
        this.#bytesSinceCheckpoint += SCRUBBED_LEAVES * this.#tree.limits.pageBytes
        await this.#append([], false, 0, sequence => scrubber.asChange(sequence))
      }
      for (const overflow of scrubber.overflows) await this.#writer.zeroEndOf(overflow)
      return scrubber.next
    } finally {
      this.#queue.releaseView(view)
    }
  }

  /** Takes a checkpoint that begins after this call, and releases all earlier entries of the log. */
  async #checkpointAll(): Promise<void> {
    this.#requireErasable()
    await this.#append([], false, 0, sequence => new BatchApplier(sequence, Buffer.alloc(0)))
    const sequence = this.#queue.nextSequence
    while (this.#writer.durableSequence < sequence) await this.#takeCheckpoint()
  }

  #wakeErasures(): void {
    for (const wake of this.#whenViewCloses.splice(0)) wake()
  }

  #requireErasable(): void {
    if (this.#isClosed) throw new Error('the storage engine was closed before the erasure was complete')
    if (this.#queue.failure) throw this.#queue.failure
  }

  /** Appends an entry to the log, and then applies its change to the tree. */
  async #append(
    parts: readonly Buffer[],
    durable: boolean,
    size: number,
    createChange: CreateChange,
  ): Promise<void> {
    if (this.#queue.failure) throw this.#queue.failure
    this.#pending++
    try {
      await this.#appendAndApply(parts, durable, size, createChange)
    } finally {
      this.#endPending()
    }
  }

  #endPending(): void {
    if (--this.#pending === 0) for (const wake of this.#whenIdle.splice(0)) wake()
  }

  #appendAndApply(
    parts: readonly Buffer[],
    durable: boolean,
    size: number,
    createChange: CreateChange,
  ): Promise<void> {
    return this.#wal.append(parts, { durable }).then(
      sequence => {
        this.#writtenBytes += size
        for (const part of parts) this.#bytesSinceCheckpoint += part.length
        return this.#queue.apply(createChange(sequence))
      },
      error => this.#failUnlessFull(error),
    )
  }

  #failUnlessFull(error: unknown): never {
    throw hasCode(error, 'ENOSPC') ? error : this.#queue.fail(error as Error)
  }

  #scanView(view: TreeView, range: EngineRange, options?: ScanOptions): EngineScan {
    const host = {
      tree: this.#tree,
      read: <T>(work: () => T, pagesToPrefetch: () => readonly PageRef[]) =>
        this.#queue.read(work, view, pagesToPrefetch),
      root: () => view.root,
      countReads: (entries: number) => {
        this.#reads += entries
      },
      release: () => this.#queue.releaseView(view),
    }
    return new TreeScan(host, range, options)
  }

  /**
   * Takes a checkpoint if the log has grown enough since the last one. Otherwise, writes dirty pages if there
   * are too many of them. Writes no more pages than necessary, because a page that stays in memory for longer
   * collects more changes before it is written.
   */
  #startBackgroundWork(): void {
    if (this.#hasBackgroundWork || this.#queue.failure || this.#isClosed) return
    const { pool } = this.#tree
    const isCheckpointDue =
      this.#bytesSinceCheckpoint >= this.#checkpointBytes || this.#writer.isCheckpointInProgress
    if (!isCheckpointDue && pool.dirtyBytes <= (pool.bytesMax >> 3) * 5) return
    this.#hasBackgroundWork = true
    const work = isCheckpointDue ? this.#takeCheckpoint() : this.#writer.writeBack(pool.bytesMax >> 1)
    // Errors are ignored here: either the disk is full, or the error has already made the engine fail. If the
    // disk is full, this work starts again after one of the next batches.
    void work
      .catch(() => {})
      .then(() => {
        this.#hasBackgroundWork = false
      })
  }

  async #takeCheckpoint(): Promise<void> {
    // The next batch may begin before this code continues. So the loop waits until no batch is partly
    // applied.
    do await this.#queue.batchEnd()
    while (this.#queue.isMidBatch)
    const bytes = this.#bytesSinceCheckpoint
    if (!(await this.#writer.takeCheckpoint(this.#queue.nextSequence))) return
    this.#bytesSinceCheckpoint -= bytes
    this.#walBytesAtCheckpoint = this.#wal.counters.bytes - this.#bytesSinceCheckpoint
    this.#queue.reclaim()
  }

  #requireOpen(): void {
    invariant(!this.#isClosed, 'a closed engine is not used')
  }
}
