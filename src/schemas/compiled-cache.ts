/**
 * Keeps what formats compile on first use: patterns, code and descriptors. These may be thousands of times as
 * large as the text of their schema, so the size of a parsed schema says nothing about them.
 *
 * Invariants:
 * - All caches of a thread share one limit. Above it, the next compilation first empties them all.
 * - A compilation takes steps in proportion to the memory that it keeps, so its steps measure its size.
 * - The entries of a cache do not keep its owner alive.
 */
import type { SchemaBudget } from './format.ts'

const BYTES_MAX = 128 << 20

let entriesByCache = new WeakMap<object, Map<unknown, unknown>>()
let bytes = 0

export class CompiledCache<Key, Value> {
  readonly #bytesPerStep: number

  /** `bytesPerStep` is the memory that a value keeps at most, for each step of its compilation. */
  constructor(bytesPerStep: number) {
    this.#bytesPerStep = bytesPerStep
  }

  /** Returns the value of a key. If there is none, `compile` makes it, and takes its steps from `budget`. */
  get(key: Key, budget: SchemaBudget, compile: () => Value): Value {
    const entries = entriesByCache.get(this)
    if (entries?.has(key)) return entries.get(key) as Value
    if (bytes > BYTES_MAX) {
      entriesByCache = new WeakMap()
      bytes = 0
    }
    const before = budget.steps
    try {
      const value = compile()
      entriesByCache.set(this, (entriesByCache.get(this) ?? new Map()).set(key, value))
      return value
    } finally {
      // A library may also keep what it has failed to compile.
      bytes += this.#bytesPerStep * (budget.steps - before)
    }
  }

  clear(): void {
    entriesByCache.delete(this)
  }
}
