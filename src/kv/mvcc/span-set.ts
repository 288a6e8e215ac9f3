/** A set of keys that is made of spans. Keys are latin1 strings, which compare like their bytes. */
import { partitionPoint } from '../../base/collections/sorted-set.ts'
import { type KvSpan, keyNameOf } from './keys.ts'

/** A name above that of every key. */
export const NO_END = '\u0100'

export function spanNamesOf({ from, to }: KvSpan): [from: string, to: string] {
  return [keyNameOf(from), to ? keyNameOf(to) : NO_END]
}

export class SpanSet {
  /** The beginnings and ends of spans that do not touch each other, in ascending order. */
  readonly #bounds: string[] = []

  static of(spans: readonly KvSpan[]): SpanSet {
    const set = new SpanSet()
    for (const span of spans) set.add(...spanNamesOf(span))
    return set
  }

  /** Returns whether two sets share a key. Takes a binary search for each span of `other`. */
  overlaps(other: SpanSet): boolean {
    const bounds = other.#bounds
    for (let at = 0; at < bounds.length; at += 2) {
      const next = partitionPoint(this.#bounds, bound => bound <= bounds[at]!)
      if (next % 2 === 1 || (this.#bounds[next] ?? NO_END) < bounds[at + 1]!) return true
    }
    return false
  }

  has(name: string): boolean {
    return partitionPoint(this.#bounds, bound => bound <= name) % 2 === 1
  }

  add(from: string, to: string): void {
    if (from >= to) return
    const first = partitionPoint(this.#bounds, bound => bound < from)
    const end = partitionPoint(this.#bounds, bound => bound <= to)
    const bounds = [...(first % 2 === 0 ? [from] : []), ...(end % 2 === 0 ? [to] : [])]
    this.#bounds.splice(first, end - first, ...bounds)
  }

  addAll(other: SpanSet): void {
    const bounds = other.#bounds
    for (let at = 0; at < bounds.length; at += 2) this.add(bounds[at]!, bounds[at + 1]!)
  }
}
