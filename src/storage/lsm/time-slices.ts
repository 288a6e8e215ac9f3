/**
 * Divides long work on the event loop into slices of two milliseconds, so that clients are served between two
 * slices. If the engine is closed in the meantime, the work ends with an error.
 */
import { type Clock, nextTurn } from '../../base/clock.ts'
import type { PendingLoad } from './table/cursor.ts'

const SLICE_MS = 2
/** Number of entries after which the clock is read again. Reading it takes longer than handling an entry. */
const ENTRIES_PER_LOOK = 64

export class TimeSlices {
  readonly #clock: Clock
  readonly #signal: AbortSignal
  #began: number
  #entries = 0

  constructor(clock: Clock, signal: AbortSignal) {
    this.#clock = clock
    this.#signal = signal
    this.#began = clock.mono()
  }

  /**
   * Must be called after each entry that a flush or merge has processed. If this returns a promise, the work
   * must pause until the promise resolves.
   */
  next(): PendingLoad {
    if (++this.#entries % ENTRIES_PER_LOOK !== 0) return undefined
    return this.#clock.mono() - this.#began < SLICE_MS ? undefined : this.#pause()
  }

  async #pause(): Promise<void> {
    await nextTurn(this.#clock)
    if (this.#signal.aborted) throw new Error('the engine was closed')
    this.#began = this.#clock.mono()
  }
}
