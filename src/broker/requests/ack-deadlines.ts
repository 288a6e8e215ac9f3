/**
 * Ends the wait of producers whose records are not committed in time, because too few replicas can be
 * reached.
 *
 * Nearly all records are committed within milliseconds, so a timer for each would be wasteful. One timer
 * looks for overdue ones.
 */

import type { Clock, Timer } from '../../base/clock.ts'
import { LinkedList } from '../../base/collections/linked-list.ts'
import { KafkaError } from '../../protocol/errors.ts'

const STEP_MS = 100

interface Waiting {
  readonly deadline: number
  readonly reject: (error: Error) => void
}

export class AckDeadlines {
  readonly #clock: Clock
  readonly #waiting = new LinkedList<Waiting>()
  #timer: Timer | undefined

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns a promise with the outcome of `done`, or a rejection if that takes longer than `timeoutMs`. */
  limit(done: Promise<void>, timeoutMs: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const waiting = this.#waiting.push({ deadline: this.#clock.mono() + timeoutMs, reject })
      this.#watch()
      const end = () => this.#waiting.delete(waiting)
      done.then(
        () => {
          end()
          resolve()
        },
        error => {
          end()
          reject(error)
        },
      )
    })
  }

  #watch(): void {
    this.#timer ??= this.#clock.after(STEP_MS, () => this.#findOverdue(), 'ack-deadlines')
  }

  #findOverdue(): void {
    this.#timer = undefined
    const now = this.#clock.mono()
    for (const waiting of this.#waiting.nodes()) {
      if (waiting.item.deadline > now) continue
      this.#waiting.delete(waiting)
      const text = 'the record was appended, but not committed in time; it may still be committed'
      waiting.item.reject(new KafkaError('NOT_ENOUGH_REPLICAS_AFTER_APPEND', text))
    }
    if (this.#waiting.length > 0) this.#watch()
  }
}
