/**
 * The states of a share partition's offsets in memory, as a sorted array of ranges. Pure.
 *
 *     start                                                       end
 *       │ acquired by a │ finished            │ waiting │ acquired by b │ never delivered …
 *
 * Invariants:
 * - The ranges cover all offsets from `start` to `end`, and the first one is not finished.
 * - Neighbours differ. So there are at most twice as many ranges as unfinished offsets.
 */

/**
 * `released` and `rejected` last until the change is durable. A `waiting` offset is in its back-off. An
 * `archiving` one needs a dead letter.
 */
export type OffsetState =
  'available' | 'acquired' | 'released' | 'waiting' | 'rejected' | 'archiving' | 'finished'

export interface InFlightState {
  readonly state: OffsetState
  /** The number of deliveries so far. */
  readonly count: number
  /**
   * The member that has acquired the offsets. For offsets that need a dead letter, the reason. For those that
   * will be delivered again, whether they are suspects.
   */
  readonly label: string
  /** The end of the lock or of the back-off, on the monotonic clock. */
  readonly until: number
  /** Whether this is a last delivery, and its member has had other work meanwhile. */
  readonly hasNeighbours: boolean
}

export interface InFlightRange {
  readonly first: number
  readonly last: number
  readonly status: InFlightState
}

export function inFlightState(
  state: OffsetState,
  count: number,
  label = '',
  until = Infinity,
): InFlightState {
  return { state, count, label, until, hasNeighbours: false }
}

export const FINISHED_STATE = inFlightState('finished', 0)
export const NEW_STATE = inFlightState('available', 0)

export class InFlightRanges {
  readonly #list: InFlightRange[] = []
  /** The number of offsets in each state, from `start` on. */
  readonly sizes: Record<OffsetState, number> = {
    available: 0,
    acquired: 0,
    released: 0,
    waiting: 0,
    rejected: 0,
    archiving: 0,
    finished: 0,
  }
  #end: number

  constructor(start: number) {
    this.#end = start
  }

  /** The lowest offset that is not finished. */
  get start(): number {
    return this.#list[0]?.first ?? this.#end
  }

  /** The offset after the last range. */
  get end(): number {
    return this.#end
  }

  get unfinished(): number {
    return this.#end - this.start - this.sizes.finished
  }

  get all(): readonly InFlightRange[] {
    return this.#list
  }

  /** Returns the parts of the ranges that are between two offsets. */
  between(first: number, last: number): InFlightRange[] {
    const found = []
    for (let i = this.#indexOf(first); i < this.#list.length && this.#list[i]!.first <= last; i++) {
      const range = this.#list[i]!
      found.push(rangeOf(Math.max(first, range.first), Math.min(last, range.last), range.status))
    }
    return found
  }

  /** Adds the offsets from `end` to `last`, if there are any. */
  extend(last: number, status: InFlightState): void {
    if (last < this.#end) return
    const added = rangeOf(this.#end, last, status)
    this.#end = last + 1
    this.sizes[status.state] += offsetCountOf(added)
    this.#replace(this.#list.length, 0, [added])
  }

  /** Calls `change` for each range between two offsets. It returns the new status, or undefined for none. */
  update(first: number, last: number, change: (range: InFlightRange) => InFlightState | undefined): void {
    const from = this.#indexOf(first)
    const old = this.between(first, last)
    if (old.length === 0) return
    const [head, tail] = [this.#list[from]!, this.#list[from + old.length - 1]!]
    const parts = head.first < first ? [rangeOf(head.first, first - 1, head.status)] : []
    for (const range of old) {
      const status = change(range) ?? range.status
      this.sizes[range.status.state] -= offsetCountOf(range)
      this.sizes[status.state] += offsetCountOf(range)
      parts.push(rangeOf(range.first, range.last, status))
    }
    if (tail.last > last) parts.push(rangeOf(last + 1, tail.last, tail.status))
    this.#replace(from, old.length, parts)
  }

  /** Replaces `count` ranges from index `from` on, and restores the invariants. */
  #replace(from: number, count: number, parts: readonly InFlightRange[]): void {
    const list = this.#list
    const joined = from > 0 ? [list[from - 1]!] : []
    const after = list[from + count]
    for (const part of after ? [...parts, after] : parts) {
      const last = joined.at(-1)
      if (last && isSame(last.status, part.status))
        joined[joined.length - 1] = rangeOf(last.first, part.last, last.status)
      else joined.push(part)
    }
    if (from === 0 && joined[0]!.status.state === 'finished')
      this.sizes.finished -= offsetCountOf(joined.shift()!)
    const at = Math.max(0, from - 1)
    const removed = from - at + count + (after ? 1 : 0)
    if (joined.length <= ARGUMENTS_MAX) list.splice(at, removed, ...joined)
    else for (const range of joined.concat(list.splice(at).slice(removed))) list.push(range)
  }

  /** Returns the index of the first range that does not end before an offset. */
  #indexOf(offset: number): number {
    let [low, high] = [0, this.#list.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.#list[middle]!.last < offset) low = middle + 1
      else high = middle
    }
    return low
  }
}

/** A call with many more arguments can overflow the stack. */
const ARGUMENTS_MAX = 1_000

export function offsetCountOf({ first, last }: Pick<InFlightRange, 'first' | 'last'>): number {
  return last - first + 1
}

function rangeOf(first: number, last: number, status: InFlightState): InFlightRange {
  return { first, last, status }
}

function isSame(a: InFlightState, b: InFlightState): boolean {
  return (
    a === b ||
    (a.state === b.state &&
      a.count === b.count &&
      a.label === b.label &&
      a.until === b.until &&
      a.hasNeighbours === b.hasNeighbours)
  )
}
