/**
 * Applies batches to the tree, one after another, in the order of the log. Readers see only complete batches.
 *
 * A batch is applied synchronously if possible. It pauses in three cases: a page has to be loaded, the pool
 * has too many dirty pages, or the batch has kept the event loop busy for too long.
 *
 * Invariants:
 * - While a batch is paused, snapshots can be read. Reads of the current tree wait until the batch is
 *   complete.
 * - After a failure, no further batch is applied, and readers never see a partly applied batch.
 */
import { type Clock, nextTurn } from '../../base/clock.ts'
import { FifoQueue } from '../../base/fifo-queue.ts'
import { EngineFailedError } from '../engine.ts'
import { type PageFrame, PageMiss, type PageRef } from './page-pool.ts'
import type { Btree } from './tree.ts'
import type { TreeWriter } from './tree-writer.ts'

/**
 * Maximum number of operations to apply in one turn of the event loop. Applying this number of operations
 * takes a few milliseconds.
 */
const STEPS_PER_TURN = 1_024
/**
 * Maximum number of pages that a paused batch keeps pinned, so that they stay in memory. If the batch has
 * pinned more pages, it unpins all of them.
 */
const PINNED_MAX = 32

/**
 * A change of the tree that has its own entry in the log. It is either a batch, or a step of an erasure.
 */
export interface TreeChange {
  readonly sequence: number
  /**
   * Applies the change, and returns true when it is complete. Returns false if `mayContinue` returns false
   * before that. Throws a `PageMiss` if a page is not in memory. In these two cases, the caller must call
   * `apply` again, which continues where the last call stopped. `steps` says how many operations
   * the next piece of work is worth.
   */
  apply(tree: Btree, mayContinue: (steps?: number) => boolean): boolean
  /** Returns up to `max` pages that are not in memory and will be needed soon. */
  pagesToPrefetch(tree: Btree, max: number): readonly PageRef[]
}

/** The state of the tree at one moment, which scans and snapshots read. */
export class TreeView {
  root: number
  /** Sequence number of the first batch that this view does not contain. */
  sequence: number
  /**
   * False if the view was opened while a batch was only partly applied, and this batch is still not complete.
   * The view gets its root when the batch is complete. Until then, reads of the view wait.
   */
  isReady: boolean
  /** Number of scans and snapshots that use this view. */
  users = 1

  constructor(root: number, sequence: number, isReady: boolean) {
    this.root = root
    this.sequence = sequence
    this.isReady = isReady
  }
}

interface Waiting {
  change: TreeChange
  resolve: () => void
  reject: (error: Error) => void
}

/**
 * The queue of changes that wait to be applied to the tree. It also runs reads, some of which wait for a page
 * or for the end of a batch.
 */
export class ApplyQueue {
  readonly #tree: Btree
  readonly #writer: TreeWriter
  readonly #clock: Clock
  readonly #views = new Views()
  readonly #waiting = new FifoQueue<Waiting>()
  readonly #mayContinue = (steps = 1) => {
    this.#steps += steps
    return this.#steps <= STEPS_PER_TURN && !this.#isPoolFull
  }
  #isDraining = false
  /** Number of operations applied in this turn of the event loop. */
  #steps = 0
  #isMidBatch = false
  #whenBatchEnds: (() => void)[] = []
  #nextSequence: number
  #failure: EngineFailedError | undefined
  /** Called each time the queue becomes empty. */
  onIdle: () => void = () => {}
  onViewClosed: () => void = () => {}

  constructor(tree: Btree, writer: TreeWriter, clock: Clock, nextSequence: number) {
    this.#tree = tree
    this.#writer = writer
    this.#clock = clock
    this.#nextSequence = nextSequence
  }

  /** Sequence number of the next batch to apply. The tree contains all earlier batches. */
  get nextSequence(): number {
    return this.#nextSequence
  }

  /** True while a batch is only partly applied. */
  get isMidBatch(): boolean {
    return this.#isMidBatch
  }

  get failure(): EngineFailedError | undefined {
    return this.#failure
  }

  /**
   * Stops the queue permanently, and rejects the reads that wait for the end of a batch. Returns the error
   * that the caller should throw.
   */
  fail(error: Error): EngineFailedError {
    this.#failure ??= error instanceof EngineFailedError ? error : new EngineFailedError(error)
    for (const wake of this.#whenBatchEnds.splice(0)) wake()
    return this.#failure
  }

  /** Applies a change after all earlier changes. Resolves when readers can see the change. */
  apply(change: TreeChange): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiting.push({ change, resolve, reject })
      if (!this.#isDraining) void this.#drain()
    })
  }

  /**
   * Calls `work` and returns its result. `work` reads `view`, or the current tree if `view` is undefined. If
   * `work` needs a page that is not in memory, this method loads the page and calls `work` again. Together
   * with each missing page, it also loads the pages that `pagesToPrefetch` returns.
   */
  read<T>(
    work: () => T,
    view?: TreeView,
    pagesToPrefetch: () => readonly PageRef[] = () => [],
  ): T | Promise<T> {
    if (!this.#isReadable(view)) return this.#readWithLoading(work, view, pagesToPrefetch, undefined)
    try {
      this.#tree.pool.beginStep()
      return work()
    } catch (miss) {
      if (!(miss instanceof PageMiss)) throw miss
      return this.#readWithLoading(work, view, pagesToPrefetch, miss)
    }
  }

  /**
   * Opens a view of the current tree. If a batch is only partly applied, reads of the view wait until this
   * batch is complete, and the view contains the whole batch.
   */
  openView(): TreeView {
    return this.#views.open(this.#tree.root, this.#nextSequence, !this.#isMidBatch)
  }

  releaseView(view: TreeView): void {
    if (!this.#views.release(view)) return
    this.reclaim()
    this.onViewClosed()
  }

  /** Returns true if an open view lacks a batch before `sequence`. */
  hasViewBefore(sequence: number): boolean {
    return this.#views.oldestSequence < sequence
  }

  /** Resolves when no batch is partly applied. Rejects if the queue has failed. */
  async batchEnd(): Promise<void> {
    while (this.#isMidBatch && !this.#failure) {
      await new Promise<void>(resolve => this.#whenBatchEnds.push(resolve))
    }
    if (this.#failure) throw this.#failure
  }

  /**
   * Frees pages that neither a view nor the last checkpoint needs. One call frees only a limited number of
   * pages. Returns true if it has reached this limit, because there might be more pages to free.
   */
  reclaim(): boolean {
    return this.#tree.freelist.reclaim(Math.min(this.#views.oldestSequence, this.#writer.durableSequence))
  }

  nextTurn(): Promise<void> {
    return nextTurn(this.#clock)
  }

  async #drain(): Promise<void> {
    this.#isDraining = true
    for (let next = this.#waiting.shift(); next; next = this.#waiting.shift()) {
      try {
        if (this.#failure) throw this.#failure
        const paused = this.#applyUntilPause(next.change)
        if (paused) await paused
        this.reclaim()
        next.resolve()
      } catch (error) {
        next.reject(this.fail(error as Error))
      }
    }
    this.#isDraining = false
    this.onIdle()
  }

  /** Applies a change synchronously if possible. Returns a promise only if the change has to pause. */
  #applyUntilPause(change: TreeChange): void | Promise<void> {
    const tree = this.#tree
    tree.lsn = change.sequence
    tree.sharedBefore = Math.max(this.#views.newestSequence, this.#writer.checkpointSequence)
    try {
      if (!change.apply(tree, this.#mayContinue)) return this.#applyRest(change, undefined)
    } catch (miss) {
      if (!(miss instanceof PageMiss)) throw miss
      return this.#applyRest(change, miss)
    }
    this.#nextSequence = change.sequence + 1
  }

  async #applyRest(change: TreeChange, firstMiss: PageMiss | undefined): Promise<void> {
    const { pool } = this.#tree
    const pinned: PageFrame[] = []
    this.#isMidBatch = true
    let miss = firstMiss
    try {
      for (let isDone = false; !isDone;) {
        if (miss)
          await pool.load([{ ...miss }, ...change.pagesToPrefetch(this.#tree, pool.prefetchMax)], pinned)
        else await this.#pause()
        miss = undefined
        try {
          isDone = change.apply(this.#tree, this.#mayContinue)
        } catch (error) {
          if (!(error instanceof PageMiss)) throw error
          miss = error
        }
        if (pinned.length > PINNED_MAX) pool.unpin(pinned)
      }
      this.#nextSequence = change.sequence + 1
      this.#isMidBatch = false
      this.#views.makeReady(this.#tree.root, this.#nextSequence)
    } finally {
      pool.unpin(pinned)
      for (const wake of this.#whenBatchEnds.splice(0)) wake()
    }
  }

  /**
   * True if dirty pages have to be written before the batch can continue. If the disk is full, this is always
   * false, and the pool grows beyond its maximum size.
   */
  get #isPoolFull(): boolean {
    const { pool } = this.#tree
    return pool.dirtyBytes > pool.bytesMax && !this.#writer.isDiskFull
  }

  #isReadable(view: TreeView | undefined): boolean {
    return view ? view.isReady : !this.#isMidBatch
  }

  async #pause(): Promise<void> {
    if (this.#isPoolFull) await this.#writer.writeBack(this.#tree.pool.bytesMax >> 1)
    else await this.nextTurn()
    this.#steps = 0
  }

  async #readWithLoading<T>(
    work: () => T,
    view: TreeView | undefined,
    pagesToPrefetch: () => readonly PageRef[],
    firstMiss: PageMiss | undefined,
  ): Promise<T> {
    const { pool } = this.#tree
    const pinned: PageFrame[] = []
    let miss = firstMiss
    try {
      for (;;) {
        if (miss) await pool.load([{ ...miss }, ...pagesToPrefetch()], pinned)
        // `batchEnd` rejects after a failure, so that a partly applied batch is never read.
        while (!this.#isReadable(view)) await this.batchEnd()
        try {
          pool.beginStep()
          return work()
        } catch (error) {
          if (!(error instanceof PageMiss)) throw error
          miss = error
        }
      }
    } finally {
      pool.unpin(pinned)
    }
  }
}

/** The open views, from the oldest to the newest. */
class Views {
  #open: TreeView[] = []

  /**
   * Returns the newest open view if the tree has not changed since that view was opened. Otherwise opens a
   * new view.
   */
  open(root: number, sequence: number, isReady: boolean): TreeView {
    const last = this.#open.at(-1)
    if (isReady && last?.isReady && last.sequence === sequence && last.root === root) {
      last.users++
      return last
    }
    const view = new TreeView(root, sequence, isReady)
    this.#open.push(view)
    return view
  }

  /** Removes one user from a view. Returns true if this was the last user, so that the view is now closed. */
  release(view: TreeView): boolean {
    if (--view.users > 0) return false
    this.#open.splice(this.#open.indexOf(view), 1)
    return true
  }

  /**
   * Marks the views that were opened during a batch as ready. From now on, they show the tree after that
   * batch.
   */
  makeReady(root: number, sequence: number): void {
    for (let at = this.#open.length - 1; at >= 0 && !this.#open[at]!.isReady; at--) {
      const view = this.#open[at]!
      view.root = root
      view.sequence = sequence
      view.isReady = true
    }
  }

  /**
   * Sequence number of the first batch that the oldest view does not contain; infinity if no view is ready.
   */
  get oldestSequence(): number {
    return this.#open[0]?.isReady ? this.#open[0].sequence : Number.POSITIVE_INFINITY
  }

  /**
   * Sequence number of the first batch that the newest ready view does not contain; 0 if no view is ready.
   */
  get newestSequence(): number {
    const newest = this.#open.findLast(view => view.isReady)
    return newest?.sequence ?? 0
  }
}
