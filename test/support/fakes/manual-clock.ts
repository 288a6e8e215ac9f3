import type { Clock, Timer } from '../../../src/base/clock.ts'
import { Scheduler } from '../../../src/base/scheduling/scheduler.ts'

/**
 * A clock whose time changes only when a test calls one of its methods. Work without a delay still runs on
 * the real event loop.
 */
export class ManualClock implements Clock {
  readonly scheduler: Scheduler = new Scheduler(this)
  #mono = 0
  #wall: number
  /** The time that passes with each call of `mono`, as if the work between two calls were slow. */
  msPerReading = 0
  readonly #timers: { at: number; run: () => void }[] = []

  constructor(wall = 1_700_000_000_000) {
    this.#wall = wall
  }

  mono(): number {
    this.#moveTo(this.#mono + this.msPerReading)
    return this.#mono
  }

  wall(): number {
    return this.#wall
  }

  get timers(): number {
    return this.#timers.length
  }

  after(delayMs: number, run: () => void): Timer {
    const timer = { at: this.#mono + delayMs, run }
    this.#timers.push(timer)
    return { cancel: () => this.#remove(timer) }
  }

  soon(run: () => void): void {
    setImmediate(run)
  }

  /**
   * Advances the monotonic clock and the wall clock. Runs each timer when it is due, and waits for the work
   * that the timer causes.
   */
  async advance(ms: number): Promise<void> {
    const end = this.#mono + ms
    for (;;) {
      await this.settle()
      const next = this.#timers.filter(({ at }) => at <= end).sort((a, b) => a.at - b.at)[0]
      if (next === undefined) break
      this.#remove(next)
      this.#moveTo(Math.max(next.at, this.#mono))
      next.run()
    }
    this.#moveTo(Math.max(end, this.#mono))
  }

  /** Lets the event loop run all work that is ready. */
  async settle(): Promise<void> {
    for (let i = 0; i < 4; i++) await new Promise(resolve => setImmediate(resolve))
  }

  /** Changes only the wall clock. A negative value sets it back. */
  leap(ms: number): void {
    this.#wall += ms
  }

  /** Simulates a paused process: time passes, but no timer runs. */
  freeze(ms: number): void {
    this.#moveTo(this.#mono + ms)
  }

  #moveTo(mono: number): void {
    this.#wall += mono - this.#mono
    this.#mono = mono
  }

  #remove(timer: { at: number; run: () => void }): void {
    const index = this.#timers.indexOf(timer)
    if (index >= 0) this.#timers.splice(index, 1)
  }
}
