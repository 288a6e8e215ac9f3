/** Merges two sequences that are sorted by key, and come in chunks. */
import { compareKeys } from '../../storage/engine/key-order.ts'

type Chunks<T> = AsyncIterable<readonly T[]> | Iterable<readonly T[]>

/**
 * Yields the items of both in chunks, in the order of their keys. Of two items with the same key, that of
 * `first` comes first. Reads a chunk only when the merge cannot go on without it.
 */
export async function* mergeByKey<T extends { readonly key: Buffer }>(
  first: Chunks<T>,
  second: Chunks<T>,
  isReverse = false,
): AsyncIterable<readonly T[]> {
  const [one, other] = [new Cursor(first), new Cursor(second)]
  const sign = isReverse ? -1 : 1
  try {
    while ((await one.fill()) && (await other.fill())) {
      const merged: T[] = []
      while (one.item && other.item)
        merged.push((sign * compareKeys(one.item.key, other.item.key) <= 0 ? one : other).take())
      yield merged
    }
    for (const cursor of [one, other]) while (await cursor.fill()) yield cursor.takeRest()
  } finally {
    await one.close()
    await other.close()
  }
}

class Cursor<T> {
  readonly #chunks: AsyncIterator<readonly T[]> | Iterator<readonly T[]>
  #chunk: readonly T[] = []
  #at = 0

  constructor(chunks: Chunks<T>) {
    this.#chunks = Symbol.asyncIterator in chunks ? chunks[Symbol.asyncIterator]() : chunks[Symbol.iterator]()
  }

  /** The next item; undefined at the end of a chunk. */
  get item(): T | undefined {
    return this.#chunk[this.#at]
  }

  /** Reads on if the chunk has ended. Resolves with whether there is an item. */
  async fill(): Promise<boolean> {
    while (this.#at === this.#chunk.length) {
      const { done, value } = await this.#chunks.next()
      if (done) return false
      this.#chunk = value
      this.#at = 0
    }
    return true
  }

  take(): T {
    return this.#chunk[this.#at++]!
  }

  takeRest(): readonly T[] {
    const rest = this.#chunk.slice(this.#at)
    this.#at = this.#chunk.length
    return rest
  }

  async close(): Promise<void> {
    await this.#chunks.return?.()
  }
}
