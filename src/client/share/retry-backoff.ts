/**
 * Paces the attempts of a loop that never gives up, and decides which of its errors the program hears about.
 *
 * An error that Kafka calls retriable is normal while a leader moves. It is reported only if the attempts
 * keep failing. Any other error is reported at once. While the trouble lasts, reports repeat at a slow pace.
 */
import type { Clock } from '../../base/clock.ts'
import { isRetriable, isSilence } from '../retry.ts'

const PAUSE_MS_MIN = 50
const PAUSE_MS_MAX = 1_000
/** The time for which retriable errors are normal. */
const PATIENCE_MS = 5_000
const REPORT_EVERY_MS = 30_000

export function isRetriableShareError(error: unknown): boolean {
  return isRetriable(error) || isSilence(error)
}

/** A series of failed attempts. It ends with a success, or when no attempt has failed for a while. */
export class RetryBackoff {
  readonly #clock: Pick<Clock, 'mono'>
  readonly #report: (error: Error) => void
  readonly #isExpected: (error: unknown) => boolean
  /** The time without a failure that ends a series. An attempt may take as long as a request's timeout. */
  readonly #calmMs: number
  #firstMs = 0
  #lastMs = Number.NEGATIVE_INFINITY
  #reportedMs = Number.NEGATIVE_INFINITY

  constructor(
    clock: Pick<Clock, 'mono'>,
    timeoutMs: number,
    report: (error: Error) => void,
    isExpected = isRetriableShareError,
  ) {
    this.#isExpected = isExpected
    this.#clock = clock
    this.#report = report
    this.#calmMs = 2 * timeoutMs + PAUSE_MS_MAX
  }

  /** Ends the series at once. */
  succeeded(): void {
    this.#lastMs = Number.NEGATIVE_INFINITY
  }

  /** Notes a failure. Returns the pause before the next attempt, in milliseconds. */
  failed(error: Error): number {
    const nowMs = this.#clock.mono()
    if (nowMs - this.#lastMs > this.#calmMs) this.#firstMs = nowMs
    this.#lastMs = nowMs
    const lastedMs = nowMs - this.#firstMs
    if (
      (lastedMs >= PATIENCE_MS || !this.#isExpected(error)) &&
      nowMs - this.#reportedMs >= REPORT_EVERY_MS
    ) {
      this.#reportedMs = nowMs
      this.#report(error)
    }
    return Math.min(Math.max(lastedMs, PAUSE_MS_MIN), PAUSE_MS_MAX)
  }
}
