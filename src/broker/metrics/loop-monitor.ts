/**
 * Detects that the event loop was blocked. The cause can be a request, garbage collection, or a busy machine
 * on which the process did not get to run.
 *
 * A timer measures how late it fires. If the event loop was blocked for less than the timer's period, this
 * might go unnoticed.
 */
import { alignedDelay, type Clock, type Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'

const PERIOD_MS = 100

export interface LoopMonitorOptions {
  clock: Clock
  logger: Logger
  /** The event loop counts as blocked if a timer fires late by more than this number of milliseconds. */
  blockMs: number
}

/** Counts and logs how often the event loop was blocked. */
export class LoopMonitor {
  readonly #options: LoopMonitorOptions
  #timer: Timer | undefined
  timesBlocked = 0
  longestMs = 0

  constructor(options: LoopMonitorOptions) {
    this.#options = options
  }

  start(): void {
    const { clock } = this.#options
    const delayMs = alignedDelay(clock, PERIOD_MS)
    const due = clock.mono() + delayMs
    this.#timer = clock.after(
      delayMs,
      () => {
        this.#look(clock.mono() - due)
        this.start()
      },
      'loop-watch',
    )
  }

  close(): void {
    this.#timer?.cancel()
  }

  #look(lateMs: number): void {
    const { logger, blockMs } = this.#options
    if (lateMs <= blockMs) return
    this.timesBlocked++
    this.longestMs = Math.max(this.longestMs, lateMs)
    const ms = Math.round(lateMs)
    logger.limited(
      'loop-watch',
      { event: 'event-loop-blocked', ms },
      `the event loop was blocked for ${ms} ms`,
    )
  }
}
