/**
 * Divides long work on the event loop into the scheduler's slices, so that clients are served between two
 * slices. If the engine is closed in the meantime, the work ends with an error.
 */

import type { Clock } from '../../base/clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { PendingLoad } from './table/cursor.ts'

/** Number of entries after which the clock is read again. Reading it takes longer than handling an entry. */
const ENTRIES_PER_LOOK = 64

/**
 * How many times as long as it works a merge rests beside Kafka's clients. It is in shared memory, so that
 * the event loop can speed up a merge in a thread.
 */
export type RestRatio = Float64Array

export function newRestRatio(): RestRatio {
  return new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT))
}

export class TimeSlices {
  readonly #group: SchedulingGroup
  readonly #signal: AbortSignal
  readonly #restRatio: RestRatio | undefined
  #entries = 0

  constructor(clock: Clock, signal: AbortSignal, restRatio?: RestRatio) {
    this.#group = new SchedulingGroup(clock, 'background')
    this.#signal = signal
    this.#restRatio = restRatio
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
    const turn = (this.#restRatio && this.#group.throttle(this.#restRatio[0]!)) ?? this.#group.pause()
    return turn && this.#resumeAfter(turn)
  }

  async #resumeAfter(turn: Promise<void>): Promise<void> {
    await turn
    if (this.#signal.aborted) throw new Error('the engine was closed')
  }
}
