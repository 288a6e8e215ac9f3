/**
 * The time and the work of a simulation. All hosts of a simulation share one schedule.
 *
 * - Work runs one piece at a time, ordered by its time. Pieces with the same time run in the order in which
 *   they were added. After each piece, all promises that it has resolved run to the end.
 * - Time passes only between pieces, and as fast as the machine can run them.
 * - With a `meter`, a piece also takes the CPU time that it really takes. The seed no longer determines
 *   what happens then.
 * - The trace is a hash of everything that has happened. Two runs with equal hashes were the same.
 */

import { isLoopBusy, observeNextTurn } from '../idle-loop.ts'
import type { CpuMeter } from './cpu-meter.ts'
import { EventHeap, type ScheduledEvent } from './event-heap.ts'
import { useInstantPbkdf2 } from './instant-pbkdf2.ts'

/**
 * Number of pieces in one turn of the real event loop. Node runs all promises between two callbacks of
 * `setImmediate`, even if both are in the same turn. So a larger number only saves the costs of a turn.
 */
const TURN_PIECES = 64
/** Fewer while the schedule waits for immediates, because it must count its own too. */
const AWAITING_TURN_PIECES = 4
/** Bounds the wait for Node, in case something else in the process keeps the event loop busy. */
const WAITS_MAX = 10_000
/** Bounds the pieces at one moment. Work that repeats without a delay would never reach a deadline. */
const STANDSTILL_PIECES_MAX = 1_000_000

export class Schedule {
  /** Set while work takes time. */
  meter: CpuMeter | undefined
  /**
   * Whether a piece also includes the immediates that it has caused. `node:http2` needs several turns of the
   * real event loop for a response, and the time must not run ahead of them.
   */
  awaitsImmediates = false
  /**
   * Closes the sessions of `node:http2`. One with an open stream would keep the whole simulation in memory.
   */
  readonly cleanups = new Set<() => void>()
  /** Number of pieces that have run. */
  count = 0
  /** Called for each line of the trace, to find the first difference between two runs. */
  onTrace: ((line: string) => void) | undefined
  readonly #events = new EventHeap()
  /** The time at which the present piece has begun. */
  #now = 0
  #skippedMs = 0
  #isRunning = false
  #low = 0x811c9dc5
  #high = 0x9e3779b9

  /** Milliseconds since the simulation began, as the present piece sees it. */
  get now(): number {
    return this.meter ? this.#now + this.meter.elapsedMs : this.#now
  }

  /** Adds a piece of work. */
  add(delayMs: number, run: () => void): ScheduledEvent {
    return this.#events.push(this.now + Math.max(0, delayMs), run)
  }

  /** Adds something that has happened to the trace. */
  note(text: string): void {
    this.#mix(this.now * 1_000)
    for (let i = 0; i < text.length; i++) this.#mix(text.charCodeAt(i))
    this.onTrace?.(`${this.now.toFixed(3)} ${text}`)
  }

  get traceHash(): string {
    return [this.#high, this.#low].map(half => (half >>> 0).toString(16).padStart(8, '0')).join('')
  }

  /** Runs everything that happens in the next `ms` milliseconds. */
  async run(ms: number): Promise<void> {
    const end = this.now + ms
    await this.#runWhile(() => (this.#events.nextTime ?? Number.POSITIVE_INFINITY) <= end)
    this.#now = end
  }

  /** Lets time pass while nothing runs, as if all machines were suspended. This counts for no deadline. */
  skip(ms: number): void {
    this.#now += ms
    this.#skippedMs += ms
  }

  /** Runs until a promise is settled, and returns its result. Rejects if that takes too long. */
  async finish<Result>(work: Promise<Result>, msMax = 60_000): Promise<Result> {
    const end = this.now - this.#skippedMs + msMax
    let isSettled = false
    const settle = () => {
      isSettled = true
    }
    work.then(settle, settle)
    let [moment, pieces] = [this.#now, 0]
    await this.#runWhile(() => {
      if (isSettled) return false
      if ((this.#events.nextTime ?? Number.POSITIVE_INFINITY) > end + this.#skippedMs) {
        throw new Error(`the work is not finished after ${msMax} ms of simulated time`)
      }
      pieces = this.#now === moment ? pieces + 1 : 0
      moment = this.#now
      if (pieces > STANDSTILL_PIECES_MAX) {
        throw new Error(
          `the time stands still at ${moment} ms, after ${STANDSTILL_PIECES_MAX} pieces of work`,
        )
      }
      return true
    })
    return work
  }

  /** Call this when nothing will run any more. */
  dispose(): void {
    for (const cleanup of this.cleanups) cleanup()
  }

  async #runWhile(mayRun: () => boolean): Promise<void> {
    if (this.#isRunning) throw new Error('the simulation is already running')
    this.#isRunning = true
    const restorePbkdf2 = useInstantPbkdf2()
    try {
      await new Promise<void>((resolve, reject) => {
        let isDone = false
        let waits = 0
        const runNext = () => {
          if (isDone) return
          const isBusy = this.awaitsImmediates && isLoopBusy()
          if (isBusy && ++waits < WAITS_MAX) return
          waits = 0
          this.meter?.end()
          try {
            isDone = !mayRun()
            if (isDone) resolve()
            else this.#runNext()
          } catch (error) {
            isDone = true
            reject(error)
          }
        }
        const runMany = () => {
          if (isDone) return
          for (let i = 0; i < (this.awaitsImmediates ? AWAITING_TURN_PIECES : TURN_PIECES); i++)
            observeNextTurn(runNext)
          observeNextTurn(runMany)
        }
        runMany()
      })
    } finally {
      this.#isRunning = false
      restorePbkdf2()
    }
  }

  #runNext(): void {
    const event = this.#events.pop()!
    this.#now = Math.max(this.#now, event.at)
    this.count++
    event.run()
  }

  #mix(value: number): void {
    this.#low = Math.imul(this.#low ^ value, 0x01000193)
    this.#high = Math.imul((this.#high ^ this.#low) + value / 0x1_0000_0000, 0x85ebca6b) ^ (this.#high >>> 15)
  }
}
