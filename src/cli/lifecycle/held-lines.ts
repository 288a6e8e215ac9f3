/**
 * Holds back the first lines of a log, until it is clear whether the start succeeds. A start beside a running
 * broker would otherwise print many warnings about its ports, and only then the one line that matters.
 *
 * Invariant: lines are lost only through `drop`. A slow start shows them after a few seconds.
 */
import type { Clock, Timer } from '../../base/clock.ts'

const HOLD_MS = 5_000
const LINES_MAX = 1_000

export class HeldLines {
  readonly #write: (line: string) => void
  readonly #timer: Timer
  /** Undefined once lines pass without delay. */
  #lines: string[] | undefined = []

  constructor(write: (line: string) => void, clock: Clock) {
    this.#write = write
    this.#timer = clock.after(HOLD_MS, () => this.release(), 'held-lines')
  }

  write(line: string): void {
    if (!this.#lines) this.#write(line)
    else if (this.#lines.push(line) >= LINES_MAX) this.release()
  }

  /** Writes the lines so far, and lets all later ones pass. */
  release(): void {
    const lines = this.#lines ?? []
    this.drop()
    for (const line of lines) this.#write(line)
  }

  /** Forgets the lines so far, and lets all later ones pass. */
  drop(): void {
    this.#timer.cancel()
    this.#lines = undefined
  }
}
