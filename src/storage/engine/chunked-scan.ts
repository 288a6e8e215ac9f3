/**
 * The part of a scan that is the same for all engines. It ends the scan at its limit, supports `for await`
 * loops, and does not release the scan's resources during a fetch.
 *
 * Invariants:
 * - `release` is called exactly once, when the scan has ended or is closed.
 * - If a scan is closed during a fetch, `release` is called after the fetch, because the fetch still needs
 *   the scan's resources.
 */
import { isPromise } from '../../base/built-ins.ts'
import {
  type BorrowedEntry,
  type EngineEntry,
  type EngineScan,
  type EntryVisitor,
  NO_VALUE,
} from '../engine.ts'

/**
 * Number of entries that a `for await` loop fetches at a time. With a larger number, each entry takes less
 * time. But if the caller leaves the loop early, more entries have been fetched unnecessarily.
 */
const CHUNK_ENTRIES = 128

/**
 * Number of bytes after which a fetch ends, although the caller wants more entries. Without this limit, a few
 * hundred large values would fill the memory, and nobody else would be served while they are copied.
 */
export const FETCH_BYTES = 1 << 20

/** In the result of a fetch, stands for an entry that the visitor has seen already. */
export const VISITED_ENTRY: EngineEntry = { key: NO_VALUE, value: NO_VALUE }

export function borrowedEntryOf(key: Buffer, value: Buffer): BorrowedEntry {
  return { key, keyStart: 0, keyEnd: key.length, value, valueStart: 0, valueEnd: value.length }
}

/** Shows the result of `take` to a visitor, and returns its length. */
export function visitTaken(
  taken: ReturnType<EngineScan['take']>,
  visitor: EntryVisitor,
): number | Promise<number> {
  if (isPromise(taken)) return taken.then(entries => visitTaken(entries, visitor))
  for (const entry of taken) if (entry !== VISITED_ENTRY) visitor(borrowedEntryOf(entry.key, entry.value))
  return taken.length
}

/**
 * The base class of the scans of all engines. A subclass fetches the entries, and releases the resources that
 * it has used for them.
 */
export abstract class ChunkedScan implements EngineScan {
  /** Number of entries that the scan may still return before it reaches its limit. */
  #left: number
  #isClosed = false
  #pendingFetches = 0

  constructor(limit = Number.POSITIVE_INFINITY) {
    this.#left = limit
  }

  /**
   * Returns the next entries, at most `max`, and no more after `FETCH_BYTES`. Returns an empty array only at
   * the end of the range. It may show the first ones to `visitor` instead of copying them.
   */
  protected abstract fetch(
    max: number,
    visitor?: EntryVisitor,
  ): readonly EngineEntry[] | Promise<readonly EngineEntry[]>

  /** Releases the resources of the scan, such as its snapshot. */
  protected abstract release(): void

  take(max: number): readonly EngineEntry[] | Promise<readonly EngineEntry[]> {
    return this.#take(max)
  }

  visit(max: number, visitor: EntryVisitor): number | Promise<number> {
    return visitTaken(this.#take(max, visitor), visitor)
  }

  #take(max: number, visitor?: EntryVisitor): ReturnType<EngineScan['take']> {
    const count = Math.min(max, this.#left)
    if (this.#isClosed) return []
    if (count <= 0) {
      if (this.#left <= 0) this.close()
      return []
    }
    const entries = this.fetch(count, visitor)
    return isPromise(entries) ? this.#waitFor(entries) : this.#count(entries)
  }

  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    if (this.#pendingFetches === 0) this.release()
  }

  async *[Symbol.asyncIterator](): AsyncIterator<EngineEntry> {
    try {
      for (;;) {
        const taken = this.take(CHUNK_ENTRIES)
        const entries = isPromise(taken) ? await taken : taken
        if (entries.length === 0) return
        yield* entries
      }
    } finally {
      this.close()
    }
  }

  async #waitFor(fetching: Promise<readonly EngineEntry[]>): Promise<readonly EngineEntry[]> {
    this.#pendingFetches++
    try {
      return this.#count(await fetching)
    } finally {
      this.#pendingFetches--
      if (this.#isClosed && this.#pendingFetches === 0) this.release()
    }
  }

  #count(entries: readonly EngineEntry[]): readonly EngineEntry[] {
    this.#left -= entries.length
    if (entries.length === 0 || this.#left <= 0) this.close()
    return entries
  }
}
