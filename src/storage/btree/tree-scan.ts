/**
 * A scan over the leaves of the tree. It returns the entries that the tree had when the scan was opened, even
 * if later batches change the tree.
 *
 * Between two fetches, a scan keeps no page in memory, so it never prevents the eviction of a page. It
 * remembers only the last key, and the next fetch searches for this key again.
 */
import { isPromise } from '../../base/built-ins.ts'
import { ChunkedScan, FETCH_BYTES } from '../engine/chunked-scan.ts'
import { type EngineEntry, type EngineRange, NO_VALUE, type ScanOptions } from '../engine.ts'
import type { PageFrame, PageRef } from './page-pool.ts'
import type { Btree } from './tree.ts'
import { TreePath } from './tree-path.ts'

/** Maximum number of leaves that a scan loads at the same time. */
const PREFETCHED_LEAVES = 16

/** The parts of an engine that a scan uses. */
export interface ScanHost {
  tree: Btree
  /**
   * Calls `work` and returns its result. If `work` needs a page that is not in memory, loads the page and
   * calls `work` again. Together with each missing page, also loads the pages that `pagesToPrefetch` returns.
   */
  read<T>(work: () => T, pagesToPrefetch: () => readonly PageRef[]): T | Promise<T>
  root(): number
  countReads(entries: number): void
  release(): void
}

/** Reads the entries of a range, leaf by leaf. */
export class TreeScan extends ChunkedScan {
  readonly #host: ScanHost
  readonly #from: Buffer | undefined
  readonly #to: Buffer | undefined
  readonly #isReverse: boolean
  readonly #keysOnly: boolean
  readonly #path: TreePath
  #lastKey: Buffer | undefined
  /** False if a `PageMiss` has interrupted the search, so that the path does not reach a leaf. */
  #isPathComplete = false

  constructor(
    host: ScanHost,
    { from, to }: EngineRange,
    { reverse = false, limit, keysOnly = false }: ScanOptions = {},
  ) {
    super(limit)
    this.#host = host
    this.#from = from && Buffer.from(from)
    this.#to = to && Buffer.from(to)
    this.#isReverse = reverse
    this.#keysOnly = keysOnly
    this.#path = new TreePath(host.tree.pool, host.tree.readOverflow)
  }

  protected fetch(max: number): readonly EngineEntry[] | Promise<readonly EngineEntry[]> {
    const entries = this.#host.read(
      () => this.#collect(max),
      () => this.#pagesToPrefetch(),
    )
    if (!isPromise(entries)) return this.#finishFetch(entries)
    return entries.then(collected => this.#finishFetch(collected))
  }

  protected release(): void {
    this.#host.release()
  }

  #finishFetch(entries: readonly EngineEntry[]): readonly EngineEntry[] {
    this.#host.countReads(entries.length)
    const last = entries.at(-1)
    // The key is copied, because the caller may change the returned entry.
    if (last) this.#lastKey = Buffer.from(last.key)
    return entries
  }

  /**
   * Collects up to `max` entries. If a page is missing, returns the entries that were collected before it.
   * Throws the `PageMiss` only if there are no such entries.
   */
  #collect(max: number): EngineEntry[] {
    const entries: EngineEntry[] = []
    try {
      if (this.#isReverse) this.#collectDescending(max, entries)
      else this.#collectAscending(max, entries)
    } catch (miss) {
      if (entries.length === 0) throw miss
    }
    return entries
  }

  #collectAscending(max: number, entries: EngineEntry[]): void {
    const { tree } = this.#host
    const start = this.#lastKey ?? this.#from
    let bytes = 0
    let leaf: PageFrame | undefined = this.#descend(start)
    let index = start ? leaf.find(start, 0, start.length, tree.readOverflow) : 0
    if (index < 0) index = ~index
    else if (this.#lastKey) index++
    for (; leaf; leaf = this.#path.step(1), index = 0) {
      const { count } = leaf
      for (; index < count; index++) {
        if (entries.length === max || bytes >= FETCH_BYTES) return
        const key = leaf.key(index, tree.readOverflow)
        if (this.#to && Buffer.compare(key, this.#to) >= 0) return
        const value = this.#keysOnly ? NO_VALUE : tree.valueAt(leaf, index)
        entries.push({ key, value })
        bytes += value.length
      }
    }
  }

  #collectDescending(max: number, entries: EngineEntry[]): void {
    const { tree } = this.#host
    const start = this.#lastKey ?? this.#to
    let bytes = 0
    let leaf: PageFrame | undefined = this.#descend(start)
    let index = start ? leaf.find(start, 0, start.length, tree.readOverflow) : ~leaf.count
    if (index < 0) index = ~index
    for (index--; leaf; leaf = this.#path.step(-1), index = (leaf?.count ?? 0) - 1) {
      for (; index >= 0; index--) {
        if (entries.length === max || bytes >= FETCH_BYTES) return
        const key = leaf.key(index, tree.readOverflow)
        if (this.#from && Buffer.compare(key, this.#from) < 0) return
        const value = this.#keysOnly ? NO_VALUE : tree.valueAt(leaf, index)
        entries.push({ key, value })
        bytes += value.length
      }
    }
  }

  #descend(start: Buffer | undefined): PageFrame {
    const root = this.#host.root()
    this.#isPathComplete = false
    const leaf = start
      ? this.#path.descend(root, start, 0, start.length)
      : this.#path.descendToEnd(root, this.#isReverse)
    this.#isPathComplete = true
    return leaf
  }

  /**
   * Returns the next leaves that are not in memory. During the first fetch, returns none, because many scans
   * need only one leaf.
   */
  #pagesToPrefetch(): readonly PageRef[] {
    if (!this.#isPathComplete || !this.#lastKey) return []
    return this.#path.missingSiblings(this.#isReverse ? -1 : 1, PREFETCHED_LEAVES)
  }
}
