/**
 * Keeps track of the free pages in the file, and of the pages that will become free later.
 *
 * A page that has been removed from the tree may still be needed by a snapshot or by the last checkpoint,
 * with which the engine starts after a crash. Such a page is pending. It becomes free when neither a snapshot
 * nor the last checkpoint needs it.
 *
 * Invariants:
 * - Each page is either in use, pending or free.
 * - The free page with the lowest number is used first, so that the end of the file becomes free and can be
 *   cut off.
 *
 * A checkpoint stores the free pages as a bitmap, which `PageSet` encodes. The page pool uses another
 * `PageSet` for its dirty pages.
 */
import { invariant } from '../../base/assert.ts'

/**
 * Maximum number of pages that one call of `reclaim` frees. After a checkpoint, tens of thousands of pages
 * may become free. Freeing all of them in one call would block the event loop for too long.
 */
const RECLAIMED_AT_ONCE = 2_048

/** Allocates pages of the file, and frees them when no snapshot or checkpoint needs them any more. */
export class Freelist {
  readonly freePages: PageSet
  /** Number of all pages in the file, including the free ones. */
  pageCount: number
  /** Called when `count` adjacent pages become free. `page` is the number of the first one. */
  onFree: (page: number, count: number) => void = () => {}
  readonly #pending = new PendingPages()

  constructor(pageCount: number, freePages: PageSet) {
    this.pageCount = pageCount
    this.freePages = freePages
  }

  allocate(): number {
    return this.freePages.take() ?? this.pageCount++
  }

  /** Allocates `count` adjacent pages, and returns the number of the first one. */
  allocateContiguous(count: number): number {
    const found = count === 1 ? this.freePages.take() : this.freePages.takeContiguous(count)
    if (found !== undefined) return found
    const start = this.pageCount
    this.pageCount += count
    return start
  }

  /** Frees pages immediately. The caller guarantees that no snapshot or checkpoint needs them. */
  free(page: number, count = 1): void {
    this.onFree(page, count)
    this.freePages.add(page, count)
  }

  /**
   * Marks pages as pending, because the batch with this sequence number has removed them from the tree. They
   * become free when every open snapshot and the last checkpoint contain this batch.
   */
  freeLater(sequence: number, page: number, count = 1): void {
    for (let each = page; each < page + count; each++) this.#pending.add(each, sequence)
  }

  /**
   * Frees the pending pages that batches before `sequence` have removed from the tree. The caller guarantees
   * that every open snapshot and the last checkpoint contain these batches. One call frees only a limited
   * number of pages. Returns true if it has reached this limit, because there might be more pages to free.
   */
  reclaim(sequence: number): boolean {
    for (let left = RECLAIMED_AT_ONCE; left > 0; left--) {
      const page = this.#pending.takeBefore(sequence)
      if (page === undefined) return false
      this.free(page)
    }
    return true
  }

  /**
   * Returns the pages that the current tree does not use, which are the free and the pending ones. If the
   * engine later starts with this tree, it may overwrite all of them.
   */
  unusedPages(): PageSet {
    const unused = this.freePages.copy()
    for (const page of this.#pending) unused.add(page)
    return unused
  }

  /** Subtracts the free pages at the end of the file from `pageCount`. Returns true if there were any. */
  trim(): boolean {
    const before = this.pageCount
    while (this.freePages.has(this.pageCount - 1)) this.freePages.delete(--this.pageCount)
    return this.pageCount < before
  }
}

/** A set of page numbers, with one bit for each page. */
export class PageSet {
  #words = new Uint32Array(64)
  /** Index of a word in `#words`. All words before it are zero. */
  #firstWord = 0
  #count = 0

  static decode(bytes: Uint8Array): PageSet {
    const set = new PageSet()
    for (const [at, byte] of bytes.entries()) {
      if (byte === 0) continue
      for (let bit = 0; bit < 8; bit++) if (byte & (1 << bit)) set.add(at * 8 + bit)
    }
    return set
  }

  get count(): number {
    return this.#count
  }

  has(page: number): boolean {
    return ((this.#words[page >>> 5] ?? 0) & (1 << (page & 31))) !== 0
  }

  add(page: number, count = 1): void {
    for (let each = page; each < page + count; each++) {
      invariant(!this.has(each), 'a page is added to a set only once')
      const word = each >>> 5
      if (word >= this.#words.length) this.#grow(word)
      this.#words[word]! |= 1 << (each & 31)
      if (word < this.#firstWord) this.#firstWord = word
    }
    this.#count += count
  }

  delete(page: number, count = 1): void {
    for (let each = page; each < page + count; each++) {
      invariant(this.has(each), 'a page that is deleted from a set was in it')
      this.#words[each >>> 5]! &= ~(1 << (each & 31))
    }
    this.#count -= count
  }

  /** Removes the lowest page number from the set, and returns it. Returns undefined if the set is empty. */
  take(): number | undefined {
    if (this.#count === 0) return undefined
    while (this.#words[this.#firstWord] === 0) this.#firstWord++
    const word = this.#words[this.#firstWord]!
    const page = this.#firstWord * 32 + 31 - Math.clz32(word & -word)
    this.delete(page)
    return page
  }

  /**
   * Removes `count` adjacent pages with the lowest possible numbers from the set, and returns the number of
   * the first one. Returns undefined if the set does not contain `count` adjacent pages.
   */
  takeContiguous(count: number): number | undefined {
    if (this.#count < count) return undefined
    let length = 0
    for (let word = this.#firstWord; word < this.#words.length; word++) {
      const bits = this.#words[word]!
      if (bits === 0) {
        length = 0
        continue
      }
      for (let bit = 0; bit < 32; bit++) {
        length = bits & (1 << bit) ? length + 1 : 0
        if (length < count) continue
        const start = word * 32 + bit + 1 - count
        this.delete(start, count)
        return start
      }
    }
    return undefined
  }

  /**
   * Returns the lowest page number in the set that is not less than `page`, or undefined if there is none.
   */
  next(page: number): number | undefined {
    const words = this.#words
    let word = page >>> 5
    let bits = word < words.length ? words[word]! & (-1 << (page & 31)) : 0
    while (bits === 0) {
      if (++word >= words.length) return undefined
      bits = words[word]!
    }
    return word * 32 + 31 - Math.clz32(bits & -bits)
  }

  copy(): PageSet {
    const copy = new PageSet()
    copy.#words = this.#words.slice()
    copy.#count = this.#count
    return copy
  }

  /**
   * Encodes the set as a bitmap for the pages 0 to `pages` − 1. Page 0 is the lowest bit of the first byte.
   */
  encode(pages: number): Buffer {
    const bytes = Buffer.alloc(Math.ceil(pages / 8))
    for (let at = 0; at < bytes.length; at++) {
      bytes[at] = ((this.#words[at >>> 2] ?? 0) >>> ((at & 3) * 8)) & 0xff
    }
    return bytes
  }

  #grow(word: number): void {
    const words = new Uint32Array(Math.max(word + 1, this.#words.length * 2))
    words.set(this.#words)
    this.#words = words
  }
}

const CHUNK_PAGES = 1_024

interface Chunk {
  pages: Uint32Array
  /** For each page in `pages`, the sequence number of the batch that removed it from the tree. */
  sequences: Float64Array
}

/**
 * A queue of pending pages, in the order of the batches that removed them from the tree. A large tree can
 * have half a million pending pages between two checkpoints. So the queue consists of chunks, which are typed
 * arrays of a fixed size. This needs no object for each page, and no copying when the queue grows.
 */
export class PendingPages {
  readonly #chunks: Chunk[] = []
  /** Index in the first chunk at which the queue begins. */
  #start = 0
  /** Index in the last chunk at which the next page will be added. */
  #end = CHUNK_PAGES

  add(page: number, sequence: number): void {
    if (this.#end === CHUNK_PAGES) {
      this.#chunks.push({ pages: new Uint32Array(CHUNK_PAGES), sequences: new Float64Array(CHUNK_PAGES) })
      this.#end = 0
    }
    const { pages, sequences } = this.#chunks.at(-1)!
    pages[this.#end] = page
    sequences[this.#end++] = sequence
  }

  /**
   * Returns the first page of the queue if a batch before `sequence` has removed this page from the tree. In
   * that case, also takes the page out of the queue. Otherwise returns undefined.
   */
  takeBefore(sequence: number): number | undefined {
    const first = this.#chunks[0]
    if (!first || (this.#chunks.length === 1 && this.#start === this.#end)) return undefined
    if (first.sequences[this.#start]! >= sequence) return undefined
    const page = first.pages[this.#start++]
    if (this.#start === CHUNK_PAGES) {
      this.#chunks.shift()
      this.#start = 0
    }
    return page
  }

  *[Symbol.iterator](): Iterator<number> {
    for (const [i, { pages }] of this.#chunks.entries()) {
      const start = i === 0 ? this.#start : 0
      const end = i === this.#chunks.length - 1 ? this.#end : CHUNK_PAGES
      for (let at = start; at < end; at++) yield pages[at]!
    }
  }
}
