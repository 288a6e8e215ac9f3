/**
 * Writes dirty pages and overflow pages to the file. The caller must wait for one call to end before it makes
 * the next one.
 *
 * Before pages are written, they are copied, and the copies get their checksums. So the tree can change the
 * pages during the write. A page that is changed during the write becomes dirty again, and will be written
 * again.
 */
import { forEachConcurrently } from '../../base/semaphore.ts'
import type { PageSet } from './freelist.ts'
import { type PageFile, sealPage } from './page-file.ts'
import type { PageFrame, PagePool } from './page-pool.ts'

/**
 * Maximum number of pages that are copied in one turn of the event loop. Copying this number of pages takes a
 * few hundred microseconds.
 */
const ROUND_PAGES = 128
/**
 * Maximum number of concurrent writes. Concurrent writes are faster than single ones, because waking up a
 * thread takes longer than writing a page, and a thread that is awake can write several pages.
 */
const CONCURRENT_WRITES = 16

/** Writes copies of the dirty pages to the file. */
export class WriteBack {
  readonly #pool: PagePool
  readonly #file: PageFile
  #staging: Buffer | undefined
  /** Page number at which the search for the next dirty pages begins. */
  #next = 0
  readonly counters = { pages: 0 }

  constructor(pool: PagePool, file: PageFile) {
    this.#pool = pool
    this.#file = file
  }

  /** Writes pages until at most `dirtyBytesMax` bytes are dirty. */
  async writeDownTo(dirtyBytesMax: number): Promise<void> {
    const pool = this.#pool
    while (pool.dirtyBytes > dirtyBytesMax) {
      if (pool.overflow.oldestDirty) await this.#writeOverflow()
      else await this.#writeRound(this.#nextDirty())
    }
  }

  /**
   * Writes the dirty overflow pages, and those pages in `pages` that are still dirty. Skips pages that the
   * batch with the number `sequence` or a later batch has changed.
   */
  async writeAll(pages: PageSet, sequence: number): Promise<void> {
    const { overflow } = this.#pool
    while ((overflow.oldestDirty?.lsn ?? sequence) < sequence) await this.#writeOverflow()
    let round: PageFrame[] = []
    for (let page = pages.next(0); page !== undefined; page = pages.next(page + 1)) {
      const frame = this.#pool.find(page)
      // Since this call began, the page may have been freed, and reused by a later batch.
      if (!frame?.isDirty || frame.lsn >= sequence) continue
      if (round.push(frame) < ROUND_PAGES) continue
      await this.#writeRound(round)
      round = []
    }
    await this.#writeRound(round)
  }

  /**
   * Returns the next dirty pages in the order of the file, so that adjacent pages can be written together.
   */
  #nextDirty(): PageFrame[] {
    const { dirty } = this.#pool
    const count = Math.min(ROUND_PAGES, dirty.count)
    const frames: PageFrame[] = []
    while (frames.length < count) {
      const page = dirty.next(this.#next)
      if (page !== undefined) frames.push(this.#pool.find(page)!)
      this.#next = page === undefined ? 0 : page + 1
    }
    return frames
  }

  async #writeOverflow(): Promise<void> {
    const oldest = this.#pool.overflow.oldestDirty!
    await this.#file.write(oldest.page, oldest.bytes)
    this.#pool.overflow.markClean(oldest)
  }

  async #writeRound(frames: readonly PageFrame[]): Promise<void> {
    const size = this.#file.pageBytes
    this.#staging ??= Buffer.allocUnsafeSlow(ROUND_PAGES * size)
    const staging = this.#staging
    const numbers = frames.map(frame => frame.number)
    for (const [i, frame] of frames.entries()) {
      frame.memory.copy(staging, i * size, frame.base, frame.base + size)
      sealPage(staging, i * size, (i + 1) * size)
      frame.isBeingWritten = true
      this.#pool.markClean(frame)
    }
    try {
      await forEachConcurrently(CONCURRENT_WRITES, adjacent(numbers), ({ start, end }) =>
        this.#file.write(numbers[start]!, staging.subarray(start * size, end * size)),
      )
      this.counters.pages += frames.length
    } catch (error) {
      for (const [i, frame] of frames.entries())
        if (this.#pool.find(numbers[i]!) === frame) this.#pool.markDirty(frame)
      throw error
    } finally {
      for (const frame of frames) frame.isBeingWritten = false
    }
  }
}

/** Divides `numbers` into runs of consecutive numbers. Returns the range of indexes of each run. */
function adjacent(numbers: readonly number[]): { start: number; end: number }[] {
  const ranges: { start: number; end: number }[] = []
  for (let start = 0; start < numbers.length;) {
    let end = start + 1
    while (end < numbers.length && numbers[end] === numbers[end - 1]! + 1) end++
    ranges.push({ start, end })
    start = end
  }
  return ranges
}
