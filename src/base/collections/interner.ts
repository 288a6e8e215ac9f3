/**
 * Lets equal values share one object, so that a large collection of them needs little memory.
 *
 * Sharing only saves memory, so nothing may depend on it. The table begins again when it is full. That is how
 * it lets go of values that nobody uses any more.
 */

const VALUES_MAX = 10_000

export interface InternerOptions<T> {
  /** Returns the form in which a new value is kept. */
  compact?: (value: T) => T
  /** Returns how many values the table may contain now. Default: 10,000. */
  capacity?: () => number
}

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
  readonly #capacity: () => number

  /** `keyOf` must differ for values that differ. */
  constructor(keyOf: (value: T) => string, { compact, capacity }: InternerOptions<T> = {}) {
    this.#keyOf = keyOf
    this.#compact = compact ?? (value => value)
    this.#capacity = capacity ?? (() => VALUES_MAX)
  }

  /** Returns a value that equals this one. */
  intern(value: T): T {
    const key = this.#keyOf(value)
    const known = this.#values.get(key)
    if (known !== undefined) return known
    if (this.#values.size >= this.#capacity()) this.#values.clear()
    const kept = this.#compact(value)
    this.#values.set(key, kept)
    return kept
  }
}
