/**
 * Lets readers of the history delay automatic compaction. A hold is only in memory, and expires unless its
 * reader repeats it.
 *
 * Invariant: no compaction waits longer than `delayMs`, so a reader that is stuck cannot fill the store.
 */
import type { Clock } from '../../base/clock.ts'

export class HistoryHolds {
  readonly #clock: Clock
  readonly #delayMs: () => number
  readonly #holds = new Map<string, { readonly revision: number; readonly untilMs: number }>()
  /** The compactions that wait, the oldest first. */
  #delayed: { readonly revision: number; readonly sinceMs: number }[] = []

  constructor(clock: Clock, delayMs: () => number) {
    this.#clock = clock
    this.#delayMs = delayMs
  }

  /** Asks to keep a revision and the later ones for some time. This replaces the reader's earlier hold. */
  hold(reader: string, revision: number, forMs: number): void {
    this.#holds.set(reader, { revision, untilMs: this.#clock.mono() + forMs })
  }

  /** Returns how far the store may be compacted now, if a compaction up to a revision is due. */
  limit(due: number): number {
    const nowMs = this.#clock.mono()
    for (const [reader, { untilMs }] of this.#holds) if (untilMs <= nowMs) this.#holds.delete(reader)
    const held = Math.min(...Array.from(this.#holds.values(), ({ revision }) => revision))
    const delayed = this.#delayed.filter(({ revision }) => revision > held)
    if (due > (delayed.at(-1)?.revision ?? held)) delayed.push({ revision: due, sinceMs: nowMs })
    const overdue = delayed.findLastIndex(({ sinceMs }) => nowMs - sinceMs >= this.#delayMs())
    this.#delayed = delayed.slice(Math.max(overdue, 0))
    return Math.min(due, delayed[overdue]?.revision ?? held)
  }
}
