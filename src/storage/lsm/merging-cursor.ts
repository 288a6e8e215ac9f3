/**
 * Merges several sorted runs of entries into one. `current` is the run that has the next entry.
 *
 * The cursor also remembers the run whose entry comes second. As long as the entry of the current run comes
 * before that entry, the other runs need not be compared. This saves time, because many consecutive keys
 * often come from the same run.
 *
 * A merging cursor moves in only one direction, which the constructor sets.
 *
 * Hot path: called for each entry of a scan or a compaction.
 */
import { compareAfterWords } from '../engine/key-order.ts'
import type { LsmCursor, PendingLoad } from './table/cursor.ts'

export class MergingCursor {
  readonly #runs: readonly LsmCursor[]
  readonly #sign: 1 | -1
  /** The run that has the next entry; undefined if there are no more entries. */
  current: LsmCursor | undefined
  #second: LsmCursor | undefined

  constructor(runs: readonly LsmCursor[], isReverse: boolean) {
    this.#runs = runs
    this.#sign = isReverse ? -1 : 1
  }

  /**
   * Moves to the entry at which the walk begins. In a forward cursor, this is the first entry whose key is
   * `bound` or greater. In a backward cursor, it is the last entry whose key is less than `bound`. Without a
   * bound, it is the very first or the very last entry.
   */
  seek(bound: Buffer | undefined): PendingLoad {
    return this.#seekRuns(this.#runs, bound)
  }

  /** Moves the runs from index `first` on to a bound, as `seek` does, unless they have passed it already. */
  skipTo(bound: Buffer, first = 0): PendingLoad {
    const isBehind = (run: LsmCursor) => run.compareKey(bound) < 0 === (this.#sign === 1)
    return this.#seekRuns(
      this.#runs.filter((run, i) => i >= first && run.isValid && isBehind(run)),
      bound,
    )
  }

  /** Ends the runs that have no more wanted entries, so that no other entry is compared with theirs. */
  dropRuns(isDone: (run: LsmCursor) => boolean): void {
    if (!this.#second) return
    for (const run of this.#runs) if (run.isValid && isDone(run)) run.isValid = false
    this.#choose()
  }

  #seekRuns(runs: readonly LsmCursor[], bound: Buffer | undefined): PendingLoad {
    const waits: Promise<void>[] = []
    for (const run of runs) {
      const pending = this.#sign === 1 ? run.seek(bound) : run.seekBefore(bound)
      if (pending) waits.push(pending)
    }
    if (waits.length > 0) return Promise.all(waits).then(() => this.#choose())
    this.#choose()
    return undefined
  }

  /** Moves to the next entry in the direction of the cursor. */
  advance(): PendingLoad {
    const current = this.current!
    const pending = this.#sign === 1 ? current.next() : current.previous()
    if (pending) return this.#settleLater(pending)
    this.#settle()
    return undefined
  }

  /**
   * Waits until the current run has moved, and then chooses the run with the next entry. This is a method of
   * its own, because a closure in `advance` would create garbage for every entry.
   */
  async #settleLater(pending: Promise<void>): Promise<void> {
    await pending
    this.#settle()
  }

  #settle(): void {
    const current = this.current!
    const second = this.#second
    if (current.isValid && (second === undefined || compareEntries(current, second) * this.#sign < 0)) return
    this.#choose()
  }

  #choose(): void {
    let first: LsmCursor | undefined
    let second: LsmCursor | undefined
    for (const run of this.#runs) {
      if (!run.isValid) continue
      if (first === undefined || compareEntries(run, first) * this.#sign < 0) {
        second = first
        first = run
      } else if (second === undefined || compareEntries(run, second) * this.#sign < 0) second = run
    }
    this.current = first
    this.#second = second
  }
}

/** Compares two entries by key. Versions of the same key are ordered from newest to oldest. */
function compareEntries(a: LsmCursor, b: LsmCursor): number {
  if (a.high !== b.high) return a.high < b.high ? -1 : 1
  if (a.low !== b.low) return a.low < b.low ? -1 : 1
  const order = compareAfterWords(a.key, a.keyStart, a.keyEnd, b.key, b.keyStart, b.keyEnd)
  return order !== 0 ? order : b.sequence - a.sequence
}
