/**
 * Tracks how long a connection is throttled. While it is throttled, the broker does not read from the
 * connection, and starts none of its waiting requests.
 */
import type { Clock, Timer } from '../../base/clock.ts'

export class ConnectionMute {
  readonly #clock: Clock
  readonly #ended: () => void
  #timer: Timer | undefined
  #until = 0
  /** The time for which the connection has been throttled, including what is still to come. */
  totalMs = 0

  constructor(clock: Clock, ended: () => void) {
    this.#clock = clock
    this.#ended = ended
  }

  get isOn(): boolean {
    return this.#timer !== undefined
  }

  /**
   * Throttles the connection for the next `ms` milliseconds. Changes nothing if it is already throttled for
   * longer than that.
   */
  extend(ms: number): void {
    const until = this.#clock.mono() + ms
    if (this.isOn && until <= this.#until) return
    this.totalMs += Math.min(ms, until - this.#until)
    this.#until = until
    this.#timer?.cancel()
    this.#timer = this.#clock.after(
      ms,
      () => {
        this.#timer = undefined
        this.#ended()
      },
      'connection-mute',
    )
  }

  cancel(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }
}
