/**
 * Divides long work on the event loop into the scheduler's slices, so that clients are served between two
 * slices. If the engine is closed in the meantime, the work ends with an error.
 */

import type { Clock } from '../../base/clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { PendingLoad } from './table/cursor.ts'

/** Number of entries after which the clock is read again. Reading it takes longer than handling an entry. */
const ENTRIES_PER_LOOK = 64

export class TimeSlices {
  readonly #group: SchedulingGroup
  readonly #signal: AbortSignal
  #entries = 0

  constructor(clock: Clock, signal: AbortSignal) {
    this.#group = new SchedulingGroup(clock, 'background')
    this.#signal = signal
  }

  /**
   * Must be called after each entry that a flush or merge has processed. If this returns a promise, the work
   * must pause until the promise resolves.
   */
  next(): PendingLoad {
    return ++this.#entries % ENTRIES_PER_LOOK === 0 ? this.pause() : undefined
  }

  /** Like `next`, after a step that is longer than an entry. */
  pause(): PendingLoad {
    return this.#group.hasTime ? undefined : this.#yield()
  }

  async #yield(): Promise<void> {
    await this.#group.yield()
    if (this.#signal.aborted) throw new Error('the engine was closed')
  }
}
