/** The interface to randomness. */

export interface Random {
  /** Returns an integer from 0 to 2^32−1. */
  u32(): number
  /** Returns an integer from 0 to `limit` − 1. */
  below(limit: number): number
  bytes(length: number): Buffer
  /**
   * Returns a separate source of random numbers for one purpose. In a test, the numbers of this source depend
   * only on the seed and the name, not on how other sources are used.
   */
  fork(name: string): Random
}

/** Returns one of some items, of which there must be at least one. */
export function pick<Item>(random: Random, items: readonly Item[]): Item {
  return items[random.below(items.length)]!
}
