/**
 * Counts the bytes of the live records in each stretch of a log. A stretch begins at the base offset that its
 * segment had when the record was applied. Compaction keeps offsets and live records, so it changes no
 * counter, even if it merges or splits segments.
 */
import { partitionPoint } from '../base/collections/sorted-set.ts'

export class LiveBytes {
  /** In ascending order. A stretch without live records has no counter. */
  #counters: { readonly start: number; bytes: number }[] = []
  #total = 0

  get total(): number {
    return this.#total
  }

  /** The start of the last stretch, or 0. */
  get lastStart(): number {
    return this.#counters.at(-1)?.start ?? 0
  }

  /** Returns the start of the stretch that has a live record. */
  startOf(offset: number): number {
    return this.#counters[this.#countBelow(offset + 1) - 1]?.start ?? 0
  }

  /** Returns the bytes in the stretches that start from one offset up to, but without, another. */
  between(from: number, to: number): number {
    const counters = this.#counters.slice(this.#countBelow(from), this.#countBelow(to))
    return counters.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  add(start: number, bytes: number): void {
    const at = this.#countBelow(start)
    if (this.#counters[at]?.start !== start) this.#counters.splice(at, 0, { start, bytes: 0 })
    this.#counters[at]!.bytes += bytes
    this.#total += bytes
    if (this.#counters[at]!.bytes === 0) this.#counters.splice(at, 1)
  }

  copy(): LiveBytes {
    const copy = new LiveBytes()
    copy.#counters = this.#counters.map(counter => ({ ...counter }))
    copy.#total = this.#total
    return copy
  }

  #countBelow(offset: number): number {
    return partitionPoint(this.#counters, ({ start }) => start < offset)
  }
}
