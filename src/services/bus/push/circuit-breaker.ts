/**
 * Decides how many requests a sink gets at a time. It has no clock: callers pass the time.
 *
 *     closed ── 10 failures in a row ──► open: one probe after 1 s, 2 s, 4 s … 1 min
 *        ▲                                 │ the sink works
 *        └── one more with each success ◄──┘
 */
import { backoffMs } from '../../../base/backoff.ts'

const FAILURES_MAX = 10
const PROBE_BACKOFF = { minMs: 1_000, maxMs: 60_000 }

export class CircuitBreaker {
  /** The time before which the sink gets no request. */
  nextAt = 0
  #failures = 0
  #probes = 0
  #limit = Number.POSITIVE_INFINITY

  get isOpen(): boolean {
    return this.#failures >= FAILURES_MAX
  }

  /** The number of requests that may be in flight. */
  get limit(): number {
    return this.#limit
  }

  recordSuccess(): void {
    this.#failures = 0
    this.#probes = 0
    this.#limit++
  }

  recordFailure(now: number, isProbe: boolean): void {
    // The requests that were in flight when the circuit opened say nothing new.
    if (this.isOpen && !isProbe) return
    if (++this.#failures < FAILURES_MAX) return
    this.#limit = 1
    this.holdUntil(now + backoffMs(this.#probes++, PROBE_BACKOFF))
  }

  /**
   * Ends the wait, and closes the circuit until the next failure. So the next request is no probe, and uses
   * up an attempt. Only an operator can tell an outage from an event on which the sink crashes.
   */
  hurry(): void {
    this.nextAt = 0
    this.#failures = Math.min(this.#failures, FAILURES_MAX - 1)
  }

  holdUntil(time: number): void {
    this.nextAt = Math.max(this.nextAt, time)
  }
}
