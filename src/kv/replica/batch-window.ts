/**
 * Gathers requests that can share a batch, a message or a round of Raft.
 *
 * The requests of one turn of the event loop are not enough: beside Kafka's clients, a turn has room for only
 * two or three. So a window also waits for the work that is queued already, as long as that adds requests.
 *
 * Invariant: a window never waits for input, so a single client loses no time.
 */
import { type Clock, nextTurn } from '../../base/clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'

const OPEN_MS_MAX = 20

export class BatchWindow {
  readonly #clock: Clock
  readonly #work: SchedulingGroup
  #closed: Promise<void> | undefined
  #hasGrown = false

  constructor(clock: Clock) {
    this.#clock = clock
    this.#work = new SchedulingGroup(clock, 'background')
  }

  /** Adds a request to the open window, or opens one. Resolves when it has closed. */
  join(): Promise<void> {
    this.#hasGrown = true
    this.#closed ??= this.#gather()
    return this.#closed
  }

  async #gather(): Promise<void> {
    const clock = this.#clock
    const endMs = clock.mono() + OPEN_MS_MAX
    do {
      this.#hasGrown = false
      // A group that yields twice in a row keeps its time slice, and no request would run in between.
      await nextTurn(clock)
      if (!this.#work.hasBacklog) break
      await this.#work.yield()
    } while (this.#hasGrown && clock.mono() < endMs)
    this.#closed = undefined
  }
}
