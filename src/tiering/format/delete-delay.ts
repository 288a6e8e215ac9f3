/**
 * Counts for how long objects have waited for their deletion from the store.
 *
 * Only the monotonic clock of a process that knows of the deletion counts. So a wrong wall clock, a restart
 * or a change of the leader can lengthen the wait, but never shorten it.
 */
import type { Clock } from '../../base/clock.ts'

export interface PendingDeletion {
  readonly name: string
  /** The time that earlier processes have counted and stored. */
  readonly waitedMs?: number
}

export class DeleteDelay {
  readonly #clock: Clock
  readonly #delayMs: () => number
  #since = new Map<string, number>()

  constructor(clock: Clock, delayMs: () => number) {
    this.#clock = clock
    this.#delayMs = delayMs
  }

  /** Sets the objects that wait. One that is left out, and comes back later, waits anew. */
  track(objects: readonly PendingDeletion[]): void {
    const now = this.#clock.mono()
    this.#since = new Map(
      objects.map(({ name, waitedMs = 0 }) => [name, this.#since.get(name) ?? now - waitedMs]),
    )
  }

  waitedMs(name: string): number {
    const since = this.#since.get(name)
    return since === undefined ? 0 : Math.floor(this.#clock.mono() - since)
  }

  isOver(name: string): boolean {
    return this.#since.has(name) && this.waitedMs(name) >= this.#delayMs()
  }
}
