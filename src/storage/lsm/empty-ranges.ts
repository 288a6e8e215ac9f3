/**
 * Remembers ranges in which a scan has passed many entries and found no key, so that later scans can seek
 * over them. Deleted entries stay in the tree until a compaction drops them. Without this cache, a queue that
 * deletes its first key and then looks for the next one would pass all its deleted keys each time.
 *
 * Invariants:
 * - The ranges are sorted, and neither overlap nor touch.
 * - A range has had no key at any moment from its sequence number `since` up to now. A put into a range
 *   therefore cuts its key out.
 * - This is only a cache in memory. Any range may be forgotten.
 */
import { compareKeys, compareRanges, successorOf } from '../engine/key-order.ts'
import { copyOfRange } from './table/cursor.ts'
import type { KeySpan } from './table/range-tombstones.ts'

/** Each put searches the ranges, so their number is limited. */
const RANGES_MAX = 256

interface EmptyRange extends KeySpan {
  since: number
  /** Value of `#uses` when the range was last used. */
  usedAt: number
}

export class EmptyRanges {
  #ranges: EmptyRange[] = []
  #uses = 0
  #usesAtSweep = 0

  get isEmpty(): boolean {
    return this.#ranges.length === 0
  }

  /** Returns a range around a key that is empty for a reader with this sequence number, if one is known. */
  around(key: Buffer, sequence: number): KeySpan | undefined {
    const range = this.#ranges[this.#indexOf(key, 0, key.length)]
    if (!range || range.since > sequence) return undefined
    range.usedAt = ++this.#uses
    return range
  }

  /**
   * Adds a range that was empty at the sequence number `since`. `hasPut` says whether a key was put into a
   * span after that; it is asked only about the parts that are new here. Returns false if so, and then adds
   * nothing.
   */
  add({ from, to }: KeySpan, since: number, hasPut: (span: KeySpan) => boolean): boolean {
    const ranges = this.#ranges
    let first = this.#firstEndingAfter(from, 0, from.length)
    if (ranges[first - 1]?.to.equals(from)) first--
    const joined = { from, to, since, usedAt: ++this.#uses }
    let unknownFrom = from
    let end = first
    for (; end < ranges.length && compareKeys(ranges[end]!.from, to) <= 0; end++) {
      const known = ranges[end]!
      if (compareKeys(known.from, unknownFrom) <= 0) joined.from = known.from
      else if (hasPut({ from: unknownFrom, to: known.from })) return false
      joined.since = Math.max(joined.since, known.since)
      unknownFrom = known.to
    }
    if (compareKeys(unknownFrom, to) >= 0) joined.to = unknownFrom
    else if (hasPut({ from: unknownFrom, to })) return false
    ranges.splice(first, end - first, joined)
    if (ranges.length > RANGES_MAX) {
      const oldest = ranges.reduce((a, b) => (b.usedAt < a.usedAt ? b : a))
      ranges.splice(ranges.indexOf(oldest), 1)
    }
    return true
  }

  /** Must be called for each put, with its key `bytes[start, end)`. */
  onPut(bytes: Buffer, start: number, end: number): void {
    const index = this.#indexOf(bytes, start, end)
    if (index < 0) return
    const ranges = this.#ranges
    const range = ranges[index]!
    const key = copyOfRange(bytes, start, end)
    const parts = [
      { ...range, to: key },
      { ...range, from: successorOf(key) },
    ].filter(({ from, to }) => compareKeys(from, to) < 0)
    ranges.splice(index, 1, ...(ranges.length < RANGES_MAX ? parts : parts.slice(-1)))
  }

  /** Forgets the ranges that no scan has used since the last call, so that they no longer slow down puts. */
  sweep(): void {
    this.#ranges = this.#ranges.filter(({ usedAt }) => usedAt > this.#usesAtSweep)
    this.#usesAtSweep = this.#uses
  }

  /** Returns the index of the range that contains a key, or −1 if there is none. */
  #indexOf(bytes: Buffer, start: number, end: number): number {
    const index = this.#firstEndingAfter(bytes, start, end)
    const from = this.#ranges[index]?.from
    return from && compareRanges(from, 0, from.length, bytes, start, end) <= 0 ? index : -1
  }

  #firstEndingAfter(bytes: Buffer, start: number, end: number): number {
    let low = 0
    let high = this.#ranges.length
    while (low < high) {
      const middle = (low + high) >> 1
      const { to } = this.#ranges[middle]!
      if (compareRanges(to, 0, to.length, bytes, start, end) > 0) high = middle
      else low = middle + 1
    }
    return low
  }
}
