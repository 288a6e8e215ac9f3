/**
 * The buffer pool, which keeps pages in memory, up to a fixed number of bytes. The least recently used pages
 * are evicted first.
 *
 * Searches and changes of the tree are synchronous, so they cannot wait for the disk. If a step of such work
 * needs a page that is not in memory, the pool throws a `PageMiss`. The caller loads the page, pins it, and
 * starts the step again. That is why a step must find all its pages before it changes any of them.
 *
 * Invariants:
 * - A frame, which is the place of a page in memory, is evicted only if it is clean, not being written, not
 *   pinned, and not used by the current step.
 * - If a page is freed while it is being loaded, the loaded bytes are discarded, because the page may already
 *   have new content.
 */
import { forEachConcurrently } from '../../base/semaphore.ts'
import { type Freelist, PageSet } from './freelist.ts'
import { OverflowPages, overflowPageCount } from './overflow-pages.ts'
import { BtreePage } from './page.ts'
import type { PageFile } from './page-file.ts'

const POOL_PAGES_MIN = 64
const FRAMES_MIN = 1_024
/**
 * Minimum and maximum number of pages in a slab. A slab is a piece of memory for many pages, which is
 * allocated as a whole. Within these limits, a new slab is as large as the existing pool, so that the pool
 * doubles.
 */
const SLAB_PAGES_MIN = 256
const SLAB_PAGES_MAX = 8_192
/**
 * Maximum number of frames that are examined to find one that can be evicted. If there is none among them,
 * the pool grows until dirty pages have been written.
 */
const EVICTION_TRIES = 32
const PREFETCH_MAX = 256
/**
 * Maximum number of concurrent reads. Concurrent reads are faster than single ones, because waking up a
 * thread takes longer than reading a page, and a thread that is awake can read several pages.
 */
const CONCURRENT_READS = 16

/** A reference to a page of the tree, or to overflow pages. */
export interface PageRef {
  page: number
  /** Length of the content of overflow pages; 0 for a page of the tree. */
  overflowBytes: number
}

/**
 * Thrown if a page is not in memory. The pool always throws the same object. So a caller that does not use
 * the object immediately must copy it.
 */
export class PageMiss implements PageRef {
  page = 0
  overflowBytes = 0
}

/** A place in memory for one page. */
export class PageFrame extends BtreePage {
  /**
   * Number of the last step (a piece of synchronous work) that used this page. The number is a field of the
   * frame, so that each lookup can update it quickly.
   */
  lastUsed = 0
  /** The value of `lastUsed` when the frame was last moved to the front of the list. */
  lastUsedAtFront = 0
  /** True if the page differs from the one on disk. */
  isDirty = false
  isBeingWritten = false
  /**
   * Number of paused operations that will need this page when they continue. Until then, the page stays in
   * memory.
   */
  pins = 0
  newer: PageFrame | undefined
  older: PageFrame | undefined
}

/** Pages in memory, by page number. */
export class PagePool {
  readonly #file: PageFile
  readonly #freelist: Freelist
  readonly #pageBytes: number
  readonly #framesMax: number
  /** Frames by page number. The array grows by doubling, because an array with large gaps is slow. */
  #frames: (PageFrame | undefined)[] = new Array(FRAMES_MIN).fill(undefined)
  readonly #list = new FrameList()
  /**
   * Frames without a page. They are reused, because long-lived objects are expensive for the garbage
   * collector.
   */
  readonly #unused: PageFrame[] = []
  readonly #loads = new Map<number, Promise<void>>()
  readonly #miss = new PageMiss()
  #frameCount = 0
  #step = 0
  readonly dirty = new PageSet()
  readonly overflow: OverflowPages
  readonly counters = { hits: 0, misses: 0, evictions: 0 }

  constructor(file: PageFile, freelist: Freelist, poolBytes: number) {
    this.#file = file
    this.#freelist = freelist
    this.#pageBytes = file.pageBytes
    this.#framesMax = Math.max(POOL_PAGES_MIN, Math.floor(poolBytes / file.pageBytes))
    this.overflow = new OverflowPages(poolBytes / 4)
    freelist.onFree = (page, count) => this.#removeFreed(page, count)
  }

  get memoryBytes(): number {
    return (this.#frameCount + this.#unused.length) * this.#pageBytes + this.overflow.bytes
  }

  get dirtyBytes(): number {
    return this.dirty.count * this.#pageBytes + this.overflow.dirtyBytes
  }

  get bytesMax(): number {
    return this.#framesMax * this.#pageBytes
  }

  /** Maximum number of pages to load in advance, together with a page that is needed immediately. */
  get prefetchMax(): number {
    return Math.min(PREFETCH_MAX, this.#framesMax >> 3)
  }

  /**
   * Begins a step of synchronous work. The pages that this step uses stay in memory until the next step
   * begins.
   */
  beginStep(): void {
    this.#step++
  }

  /** Returns a page. Throws a `PageMiss` if the page is not in memory. */
  page(number: number): PageFrame {
    const frame = this.#frames[number] ?? this.#loadNow(number)
    frame.lastUsed = this.#step
    this.counters.hits++
    return frame
  }

  /** Returns a page, or undefined if the page is not in memory. Does not count as a use of the page. */
  find(number: number): PageFrame | undefined {
    return this.#frames[number]
  }

  /**
   * Returns the content of overflow pages. Throws a `PageMiss` if the content is not in memory. The caller
   * must not change the returned buffer.
   */
  readOverflow(page: number, bytes: number): Buffer {
    const content = this.overflow.find(page)
    if (content === undefined) throw this.#missing(page, bytes)
    this.counters.hits++
    return content
  }

  /** Reads a page synchronously. Throws a `PageMiss` if the disk may have to be read. */
  #loadNow(page: number): PageFrame {
    if (this.#loads.has(page)) throw this.#missing(page, 0)
    const frame = this.#unusedFrame()
    if (!this.#file.readPageNow(page, frame.bytes)) {
      this.#unused.push(frame)
      throw this.#missing(page, 0)
    }
    this.counters.misses++
    this.#add(page, frame)
    return frame
  }

  #missing(page: number, overflowBytes: number): PageMiss {
    this.#miss.page = page
    this.#miss.overflowBytes = overflowBytes
    this.counters.misses++
    return this.#miss
  }

  /** Loads pages and pins them. Adds their frames to `pinned`, which the caller later passes to `unpin`. */
  load(refs: readonly PageRef[], pinned: PageFrame[]): Promise<void> {
    return forEachConcurrently(
      Math.min(refs.length, CONCURRENT_READS),
      refs,
      async ({ page, overflowBytes }) => {
        if (!this.#frames[page]) await (this.#loads.get(page) ?? this.#startLoad(page, overflowBytes))
        const frame = this.#frames[page]
        if (!frame) return
        frame.pins++
        pinned.push(frame)
      },
    )
  }

  unpin(pinned: PageFrame[]): void {
    for (const frame of pinned.splice(0)) frame.pins--
  }

  #startLoad(page: number, overflowBytes: number): Promise<void> {
    const reading = overflowBytes > 0 ? this.#loadOverflow(page, overflowBytes) : this.#loadPage(page)
    const load: Promise<void> = reading.then(
      finish => {
        // If the page was freed while it was being loaded, this load is no longer in `#loads`, and its result
        // is discarded.
        const isCurrent = this.#loads.get(page) === load
        if (isCurrent) this.#loads.delete(page)
        finish(isCurrent)
      },
      error => {
        if (this.#loads.get(page) !== load) return
        this.#loads.delete(page)
        throw error
      },
    )
    this.#loads.set(page, load)
    return load
  }

  async #loadOverflow(page: number, bytes: number): Promise<(isCurrent: boolean) => void> {
    const content = await this.#file.readOverflow(page, bytes)
    return isCurrent => void (isCurrent && this.overflow.addClean(page, content))
  }

  async #loadPage(page: number): Promise<(isCurrent: boolean) => void> {
    const frame = this.#unusedFrame()
    try {
      await this.#file.readPage(page, frame.bytes)
    } catch (error) {
      this.#unused.push(frame)
      throw error
    }
    return isCurrent => void (isCurrent ? this.#add(page, frame) : this.#unused.push(frame))
  }

  /**
   * Allocates a page. Its frame may still have the content of another page, which the caller must replace.
   */
  allocate(lsn: number): PageFrame {
    const number = this.#freelist.allocate()
    const frame = this.#unusedFrame()
    this.#add(number, frame)
    frame.number = number
    frame.lsn = lsn
    this.markDirty(frame)
    return frame
  }

  /** Allocates overflow pages for the content, and returns the number of the first one. */
  allocateOverflow(lsn: number, parts: readonly Uint8Array[]): number {
    let length = 0
    for (const part of parts) length += part.length
    const page = this.#freelist.allocateContiguous(overflowPageCount(length, this.#pageBytes))
    this.overflow.create(page, lsn, parts)
    return page
  }

  markDirty(frame: PageFrame): void {
    if (frame.isDirty) return
    frame.isDirty = true
    this.dirty.add(frame.number)
  }

  markClean(frame: PageFrame): void {
    if (!frame.isDirty) return
    frame.isDirty = false
    this.dirty.delete(frame.number)
  }

  #removeFreed(page: number, count: number): void {
    for (let each = page; each < page + count; each++) {
      this.#loads.delete(each)
      const frame = this.#frames[each]
      if (frame) this.#remove(frame)
    }
    this.overflow.remove(page)
  }

  #remove(frame: PageFrame): void {
    this.markClean(frame)
    this.#list.remove(frame)
    this.#frames[frame.number] = undefined
    this.#frameCount--
    // A pinned frame is not reused, because the operation that pinned it may still read it.
    if (frame.pins === 0) this.#unused.push(frame)
  }

  #add(number: number, frame: PageFrame): void {
    if (this.#frameCount >= this.#framesMax) this.#evict()
    frame.lastUsed = this.#step
    if (number >= this.#frames.length) this.#growTo(number)
    this.#frames[number] = frame
    this.#frameCount++
    this.#list.add(frame)
  }

  #growTo(number: number): void {
    const more = Math.max(number + 1 - this.#frames.length, this.#frames.length)
    this.#frames = this.#frames.concat(new Array(more).fill(undefined))
  }

  /**
   * Evicts the least recently used page. When a page is used, only its `lastUsed` is updated, which is cheap,
   * and the list keeps its order. So the order is corrected here. If the oldest frame has been used since it
   * was last moved to the front, it is moved there again, and the next frame is examined.
   */
  #evict(): void {
    let left = EVICTION_TRIES
    while (left-- > 0 && this.#frameCount >= this.#framesMax) {
      const frame = this.#list.oldest!
      const isEvictable =
        !frame.isDirty && !frame.isBeingWritten && frame.pins === 0 && frame.lastUsed !== this.#step
      if (!isEvictable || frame.lastUsed > frame.lastUsedAtFront) {
        this.#list.moveToFront(frame)
        continue
      }
      this.#remove(frame)
      this.counters.evictions++
    }
  }

  #unusedFrame(): PageFrame {
    if (this.#unused.length === 0) {
      const room = Math.max(this.#framesMax - this.#frameCount, POOL_PAGES_MIN)
      const pages = Math.min(Math.max(this.#frameCount, SLAB_PAGES_MIN), SLAB_PAGES_MAX, room)
      const slab = Buffer.allocUnsafeSlow(pages * this.#pageBytes)
      const view = new DataView(slab.buffer)
      for (let at = 0; at < slab.length; at += this.#pageBytes)
        this.#unused.push(new PageFrame(slab, view, at, this.#pageBytes))
    }
    return this.#unused.pop()!
  }
}

/** A linked list of frames, from the newest to the oldest. */
class FrameList {
  newest: PageFrame | undefined
  oldest: PageFrame | undefined

  add(frame: PageFrame): void {
    frame.older = this.newest
    frame.newer = undefined
    if (this.newest) this.newest.newer = frame
    else this.oldest = frame
    this.newest = frame
    frame.lastUsedAtFront = frame.lastUsed
  }

  remove(frame: PageFrame): void {
    if (frame.newer) frame.newer.older = frame.older
    else this.newest = frame.older
    if (frame.older) frame.older.newer = frame.newer
    else this.oldest = frame.newer
    frame.newer = undefined
    frame.older = undefined
  }

  moveToFront(frame: PageFrame): void {
    this.remove(frame)
    this.add(frame)
  }
}
