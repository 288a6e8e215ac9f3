/**
 * The clock of one simulated process. Its time is that of the schedule, but it may run faster or slower, and
 * its wall clock may jump.
 *
 * - A paused process runs nothing, although time passes, as after SIGSTOP. When it resumes, it runs
 *   everything that has become due.
 * - A stopped process never runs anything again. Its promises stay pending.
 * - If the schedule has a meter, the process has one core. Each turn takes its real CPU time, and work that
 *   becomes due in the meantime waits.
 */

import type { Clock, Timer } from '../../../../src/base/clock.ts'
import { FifoQueue } from '../../../../src/base/fifo-queue.ts'
import { Scheduler } from '../../../../src/base/scheduling/scheduler.ts'
import type { Schedule } from './schedule.ts'

const WALL_START = Date.UTC(2030, 0, 1)
/** A sum of times may differ from the exact one by this much. */
const ROUNDING_MS = 1e-6

export interface VirtualClockOptions {
  /** Speed of this clock. For example, 1.001 means that it gains one second in 1,000. */
  rate?: number
}

export class VirtualClock implements Clock {
  readonly scheduler: Scheduler = new Scheduler(this)
  timers = 0
  /** Factor for the CPU time of this process. For example, 10 lets it work at a tenth of its speed. */
  slowdown = 1
  /** The CPU time of the longest turn, and of all turns. They count only with a meter, and may be reset. */
  longestTurnMs = 0
  busyMs = 0
  readonly name: string
  readonly schedule: Schedule
  readonly #rate: number
  readonly #held: (() => void)[] = []
  /** Work that waits for the core. */
  readonly #queued = new FifoQueue<() => void>()
  /** The time of the schedule at which the last turn has ended. */
  #busyUntil = 0
  #leapMs = 0
  #state: 'running' | 'paused' | 'stopped' = 'running'

  constructor(schedule: Schedule, name: string, { rate = 1 }: VirtualClockOptions = {}) {
    this.schedule = schedule
    this.name = name
    this.#rate = rate
  }

  mono(): number {
    return this.schedule.now * this.#rate
  }

  wall(): number {
    return WALL_START + Math.floor(this.mono()) + this.#leapMs
  }

  after(delayMs: number, run: () => void, tag: string): Timer {
    let isSet = true
    const end = () => {
      if (isSet) this.timers--
      isSet = false
    }
    this.timers++
    const event = this.schedule.add(delayMs / this.#rate, () => {
      this.#runWhenFree(tag, () => {
        if (!isSet) return
        end()
        run()
      })
    })
    return {
      cancel() {
        end()
        event.cancel()
      },
    }
  }

  soon(run: () => void): void {
    this.schedule.add(0, () => this.#runWhenFree('soon', run))
  }

  /** Sets only the wall clock forward, or back if `ms` is negative. */
  leap(ms: number): void {
    this.#leapMs += ms
  }

  pause(): void {
    if (this.#state === 'running') this.#state = 'paused'
  }

  resume(): void {
    if (this.#state !== 'paused') return
    this.#state = 'running'
    for (const run of this.#held.splice(0)) this.schedule.add(0, run)
  }

  stop(): void {
    this.#state = 'stopped'
    this.#held.length = 0
  }

  #runWhenFree(tag: string, run: () => void): void {
    const isFree = this.#queued.length === 0 && this.schedule.now >= this.#busyUntil
    if (isFree) this.#runOrHold(tag, run)
    else {
      this.#queued.push(() => this.#runOrHold(tag, run))
      if (this.#queued.length === 1) this.#awaitCore()
    }
  }

  #awaitCore(): void {
    this.schedule.add(this.#busyUntil - this.schedule.now, () => {
      const isFree = this.schedule.now >= this.#busyUntil - ROUNDING_MS
      const next = isFree ? this.#queued.shift() : undefined
      if (this.#queued.length > 0) this.#awaitCore()
      next?.()
    })
  }

  #runOrHold(tag: string, run: () => void): void {
    if (this.#state === 'stopped') return
    if (this.#state === 'paused') {
      this.#held.push(() => this.#runWhenFree(tag, run))
      return
    }
    this.schedule.note(`${this.name} ${tag}`)
    const began = this.schedule.now
    this.schedule.meter?.begin(this.slowdown, ms => {
      this.#busyUntil = began + ms
      this.busyMs += ms
      this.longestTurnMs = Math.max(this.longestTurnMs, ms)
    })
    run()
  }
}
