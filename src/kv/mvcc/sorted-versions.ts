/**
 * Yields the versions of a span in another order than that of their keys, in limited memory.
 *
 * A pass scans the span, and keeps the keys of the first versions in a heap. If not all wanted ones fit, the
 * next pass selects those that follow. Versions of the same rank come in the ascending order of their keys.
 *
 * A few sorts at a time get much memory. The others make more passes. They do not wait, because a sort keeps
 * its memory for as long as its client reads.
 */
import { Heap } from '../../base/heap.ts'
import type { Semaphore } from '../../base/semaphore.ts'
import { SortOrder, SortTarget } from '../messages.ts'
import { type KvSpan, keyNameOf } from './keys.ts'
import { type KeyVersion, lookupCostOf, type MvccView } from './view.ts'

export interface SortSource {
  readonly view: MvccView
  /** Called after some work. Returns a promise if others must be served first. */
  pause(entries: number): Promise<void> | undefined
  /** Limits the number of sorts with much memory. Without it, no sort gets that. */
  readonly sorting?: Semaphore | undefined
}

export interface Sorting {
  readonly sortTarget: number
  readonly sortOrder: number
  /** Largest number of versions. */
  readonly limit: number
  readonly isWanted: (version: KeyVersion) => boolean
}

/** Memory for one pass. That is enough for about 4,000 usual keys, */
const SMALL_BYTES = 512 << 10
/** or for more than 100,000. */
const LARGE_BYTES = 16 << 20
const ITEM_OVERHEAD = 100
/** Number of items that are taken from the heap before others are served. */
const TAKEN_TOGETHER = 256

/** Texts are latin1 strings. A slice of a buffer would keep all of it in memory. */
interface Item {
  readonly rank: number | string
  readonly name: string
}

const rankBy: Readonly<Record<number, (version: KeyVersion) => Item['rank']>> = {
  [SortTarget.VERSION]: ({ version }) => version,
  [SortTarget.CREATE]: ({ createRevision }) => createRevision,
  [SortTarget.MOD]: ({ modRevision }) => modRevision,
  [SortTarget.VALUE]: ({ value }) => keyNameOf(value),
}

export async function* sortedVersions(
  source: SortSource,
  span: KvSpan,
  sorting: Sorting,
): AsyncIterable<readonly KeyVersion[]> {
  const sort = new Sort(source, span, sorting)
  try {
    do {
      const items = await sort.selectNext()
      for (let item = items.pop(); item; item = items.pop()) {
        const version = (await source.view.get(Buffer.from(item.name, 'latin1')))!
        yield [version]
        await source.pause(lookupCostOf(version))
      }
    } while (!sort.isDone)
  } finally {
    if (sort.isLarge) source.sorting?.release()
  }
}

class Sort {
  readonly #source: SortSource
  readonly #span: KvSpan
  readonly #sorting: Sorting
  /** The last item of the pass before. */
  #after: Item | undefined
  /** Number of items that are still wanted. */
  #left: number
  isDone = false
  /** Whether this sort has its permit. */
  isLarge = false

  constructor(source: SortSource, span: KvSpan, sorting: Sorting) {
    this.#source = source
    this.#span = span
    this.#sorting = sorting
    this.#left = sorting.limit
  }

  /** Returns the next items, the last one first. */
  async selectNext(): Promise<Item[]> {
    const { sortTarget, isWanted } = this.#sorting
    const heap = new Heap<Item>((a, b) => this.#compare(b, a))
    let bytes = 0
    /** The first item for which there was no room. All later ones must wait for the next pass, too. */
    let dropped: Item | undefined
    for await (const versions of this.#source.view.scan(this.#span)) {
      for (const version of versions) {
        if (!isWanted(version)) continue
        const item = { rank: rankBy[sortTarget]!(version), name: keyNameOf(version.key) }
        if (this.#after && this.#compare(item, this.#after) <= 0) continue
        if (dropped && this.#compare(item, dropped) > 0) continue
        heap.push(item)
        bytes += sizeOf(item)
        while (heap.size > this.#left || (heap.size > 1 && !this.#hasRoomFor(bytes))) {
          dropped = heap.pop()!
          bytes -= sizeOf(dropped)
        }
      }
    }
    this.#after = heap.first
    this.#left -= heap.size
    this.isDone = !dropped || this.#left === 0
    const items: Item[] = []
    for (let item = heap.pop(); item; item = heap.pop())
      if (items.push(item) % TAKEN_TOGETHER === 0) await this.#source.pause(TAKEN_TOGETHER)
    return items
  }

  #hasRoomFor(bytes: number): boolean {
    if (bytes <= SMALL_BYTES) return true
    this.isLarge ||= this.#source.sorting?.tryAcquire() ?? false
    return this.isLarge && bytes <= LARGE_BYTES
  }

  #compare(a: Item, b: Item): number {
    if (a.rank === b.rank) return a.name === b.name ? 0 : a.name < b.name ? -1 : 1
    return a.rank < b.rank === (this.#sorting.sortOrder !== SortOrder.DESCEND) ? -1 : 1
  }
}

function sizeOf({ rank, name }: Item): number {
  return ITEM_OVERHEAD + name.length + (typeof rank === 'string' ? rank.length : 0)
}
