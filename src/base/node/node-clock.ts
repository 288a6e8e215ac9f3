/**
 * Implements `Clock` with the clocks and timers of Node. Fake timers of a test have no effect on it.
 *
 * By default, waiting timers do not keep the process alive. If a command does nothing but wait for its next
 * attempt, it must set `keepsAlive`. Otherwise the process would end.
 */

import type { Clock, Timer } from '../clock.ts'
import { runsOnNode } from '../runtime.ts'
import type { SharedCore } from '../scheduling/event-loop.ts'
import { Scheduler } from '../scheduling/scheduler.ts'
import { realTime, type TimeSource } from './time/real-time.ts'

/**
 * Longest delay that a timer of Node can have. If the delay were longer, Node would run the timer
 * immediately.
 */
const TIMER_MS_MAX = 2 ** 31 - 1

/** Node has no `sched_yield`. The shortest sleep takes about 0.07 ms on Linux, but up to 15 ms on Windows. */
const YIELD_MS = 0.02
let neverNotified: Int32Array | undefined

const linuxCore: SharedCore = {
  offer() {
    neverNotified ??= new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
    Atomics.wait(neverNotified, 0, 0, YIELD_MS)
  },
  // The fake timers of Bun stop the real ones too.
  rest: (ms, resume) => (runsOnNode() ? realTime.start(Math.round(ms), resume, true) : realTime.soon(resume)),
}

const core = process.platform === 'linux' ? linuxCore : undefined
const threadScheduler = new Scheduler({ mono: realTime.mono, soon: realTime.soon, core })

export class NodeClock implements Clock {
  readonly scheduler = threadScheduler
  readonly #keepsAlive: boolean
  readonly #source: TimeSource
  #timers = 0

  constructor({ keepsAlive = false, source = realTime } = {}) {
    this.#source = source
    this.#keepsAlive = keepsAlive
  }

  mono(): number {
    return this.#source.mono()
  }

  wall(): number {
    return this.#source.wall()
  }

  get timers(): number {
    return this.#timers
  }

  after(delayMs: number, run: () => void): Timer {
    let timer: unknown
    let isSet = true
    const end = () => {
      if (!isSet) return
      isSet = false
      this.#timers--
    }
    const wait = (leftMs: number) => {
      const stepMs = Math.min(leftMs, TIMER_MS_MAX)
      const fire = () => {
        if (leftMs > stepMs) return wait(leftMs - stepMs)
        end()
        run()
      }
      timer = this.#source.start(stepMs, fire, this.#keepsAlive)
    }
    this.#timers++
    wait(Math.max(0, delayMs)) // Node warns of a negative delay
    return {
      cancel: () => {
        end()
        this.#source.stop(timer)
      },
    }
  }

  soon(run: () => void): void {
    this.#source.soon(run)
  }
}

/** The clock for code that is not handed one. Its timers do not keep the process alive. */
export const nodeClock = new NodeClock()
