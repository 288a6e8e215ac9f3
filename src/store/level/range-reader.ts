/**
 * Reads a range for an iterator of `abstract-level`. Unlike `Results`, it returns single items, and can move
 * to another key of the range.
 */
import { bytes } from '../encodings.ts'
import { encodedRangeOf, type ReadOptions, type Results } from '../store-view.ts'

/** The range of an iterator. If `gte` or `lte` is there, `gt` or `lt` has no effect. */
export interface IteratorRange {
  gte?: Buffer
  gt?: Buffer
  lte?: Buffer
  lt?: Buffer
  reverse?: boolean
  /** The largest number of items; −1 for all. */
  limit?: number
}

type Open<Item> = (options: ReadOptions<Buffer>) => Results<Item>

/** The largest number of items to read in advance for a loop that asks for one at a time. */
const READ_AHEAD_MAX = 128

export class RangeReader<Item> {
  readonly #open: Open<Item>
  readonly #lower: Pick<IteratorRange, 'gte' | 'gt'>
  readonly #upper: Pick<IteratorRange, 'lte' | 'lt'>
  readonly #isReverse: boolean
  /** The range of the next read. Undefined if it has begun, or if there is nothing to read. */
  #range: ReadOptions<Buffer> | undefined
  #results: Results<Item> | undefined
  #ahead: Item[] = []
  #next = 0
  #size = 1

  constructor({ gte, gt, lte, lt, reverse = false, limit = -1 }: IteratorRange, open: Open<Item>) {
    this.#open = open
    this.#lower = gte !== undefined ? { gte } : gt !== undefined ? { gt } : {}
    this.#upper = lte !== undefined ? { lte } : lt !== undefined ? { lt } : {}
    this.#isReverse = reverse
    this.#range = { ...this.#lower, ...this.#upper, reverse, ...(limit >= 0 && { limit }) }
  }

  async next(): Promise<Item | undefined> {
    if (this.#next === this.#ahead.length) {
      this.#next = 0
      this.#ahead = await this.#take(this.#size)
      this.#size = Math.min(this.#size * 2, READ_AHEAD_MAX)
    }
    return this.#ahead[this.#next++]
  }

  /** Returns the next items: at most `size`, and none at the end. */
  async nextMany(size: number): Promise<Item[]> {
    if (this.#next >= this.#ahead.length) return this.#take(size)
    const items = this.#ahead.slice(this.#next, this.#next + size)
    this.#next += items.length
    return items
  }

  /** Moves to a key, or to the next one in the direction of the iterator. Outside the range is its end. */
  seek(target: Buffer): void {
    this.close()
    this.#ahead = []
    this.#next = 0
    const { from, to } = encodedRangeOf({ ...this.#lower, ...this.#upper }, bytes)
    if ((from && target.compare(from) < 0) || (to && target.compare(to) >= 0)) return
    const range = this.#isReverse ? { ...this.#lower, lte: target } : { gte: target, ...this.#upper }
    this.#range = { ...range, reverse: this.#isReverse }
  }

  close(): void {
    this.#results?.close()
    this.#results = undefined
    this.#range = undefined
  }

  async #take(size: number): Promise<Item[]> {
    if (this.#range) this.#results = this.#open(this.#range)
    this.#range = undefined
    return (await this.#results?.take(size)) ?? []
  }
}
