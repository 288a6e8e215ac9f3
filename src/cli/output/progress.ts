/**
 * Shows the progress of long work on a terminal, and updates it at most five times per second. `show` may be
 * called often, because most calls only read the clock.
 */
import type { Clock } from '../../base/clock.ts'
import type { Terminal } from '../terminal.ts'

const EVERY_MS = 200

/** The progress line of one command. */
export class Progress {
  readonly #terminal: Terminal
  readonly #clock: Clock
  #nextAt: number

  constructor(terminal: Terminal, clock: Clock) {
    this.#terminal = terminal
    this.#clock = clock
    // Progress is first shown after 200 ms, so shorter work shows none.
    this.#nextAt = clock.mono() + EVERY_MS
  }

  show(text: () => string): void {
    const now = this.#clock.mono()
    if (now < this.#nextAt) return
    this.#nextAt = now + EVERY_MS
    this.#terminal.progress(text())
  }

  end(): void {
    this.#terminal.progress('')
  }
}
