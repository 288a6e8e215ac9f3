/**
 * Lets equal values share one object, so that a large collection of them needs little memory.
 *
 * Sharing only saves memory, so nothing may depend on it. The table begins again when it is full. That is how
 * it lets go of values that nobody uses any more.
 */

const VALUES_MAX = 10_000

/**
 * A table of values that never change.
 *
 * @example
 * const lists = new Interner<readonly number[]>(list => list.join())
 * lists.intern([1, 2]) === lists.intern([1, 2]) // true
 */
export class Interner<T> {
  readonly #values = new Map<string, T>()
  readonly #keyOf: (value: T) => string
  readonly #compact: (value: T) => T

  /** `keyOf` must differ for values that differ. `compact` returns the form in which a new value is kept. */
  constructor(keyOf: (value: T) => string, compact: (value: T) => T = value => value) {
    this.#keyOf = keyOf
    this.#compact = compact
  }

  get size(): number {
    return this.#values.size
  }

  /** Returns a value that equals this one. */
  intern(value: T): T {
    const key = this.#keyOf(value)
    const known = this.#values.get(key)
    if (known !== undefined) return known
    if (this.#values.size >= VALUES_MAX) this.#values.clear()
    const kept = this.#compact(value)
    this.#values.set(key, kept)
    return kept
  }
}
