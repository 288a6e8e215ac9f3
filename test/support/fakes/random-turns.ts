import type { Clock, Timer } from '../../../src/base/clock.ts'
import type { Random } from '../../../src/base/random.ts'
import { Scheduler } from '../../../src/base/scheduling/scheduler.ts'

/**
 * Runs the pending work of a simulated machine in random order. Disk operations and the work that is passed
 * to `soon` are in the same queue. So the same seed always leads to the same order of all work. After
 * `freeze`, nothing runs, as on a machine without power.
 */
export class RandomTurns {
  readonly #random: Random
  readonly #ready: (() => void)[] = []
  #isRunning = false
  #isFrozen = false

  constructor(random: Random) {
    this.#random = random
  }

  get isFrozen(): boolean {
    return this.#isFrozen
  }

  readonly schedule = (run: () => void): void => {
    this.#ready.push(run)
    if (!this.#isRunning && !this.#isFrozen) void this.#run()
  }

  freeze(): void {
    this.#isFrozen = true
    this.#ready.length = 0
  }

  /** Resolves when all work is finished, including the work that was caused by other work. */
  async settle(): Promise<void> {
    for (let quiet = 0; quiet < 40 && !this.#isFrozen; quiet++) {
      if (this.#ready.length > 0 || this.#isRunning) quiet = 0
      await undefined
    }
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    await undefined
    while (this.#ready.length > 0) {
      const chosen = this.#random.below(this.#ready.length)
      const [run] = this.#ready.splice(chosen, 1)
      run!()
      for (let i = this.#random.below(6); i >= 0; i--) await undefined
    }
    this.#isRunning = false
  }
}

/**
 * A clock that the test advances. If work has no delay, it goes directly into the queue of the simulated
 * machine.
 */
export class TurnClock implements Clock {
  /** Its tasks keep their order, as in an event loop. Only their place among the other work is random. */
  readonly scheduler: Scheduler = new Scheduler({
    mono: () => this.#mono,
    soon: run => {
      this.#tasks.push(run)
      this.soon(() => this.#tasks.shift()!())
    },
  })
  readonly #tasks: (() => void)[] = []
  readonly #turns: RandomTurns
  #mono = 0
  #timers: { at: number; run: () => void }[] = []

  constructor(turns: RandomTurns) {
    this.#turns = turns
  }

  get timers(): number {
    return this.#timers.length
  }

  mono(): number {
    return this.#mono
  }

  wall(): number {
    return 1_700_000_000_000 + this.#mono
  }

  after(delayMs: number, run: () => void): Timer {
    const timer = { at: this.#mono + delayMs, run }
    this.#timers.push(timer)
    return {
      cancel: () => {
        this.#timers = this.#timers.filter(one => one !== timer)
      },
    }
  }

  soon(run: () => void): void {
    this.#turns.schedule(run)
  }

  /** Advances the time, and runs the timers that are due. */
  pass(ms: number): void {
    this.#mono += ms
    const due = this.#timers.filter(({ at }) => at <= this.#mono)
    this.#timers = this.#timers.filter(({ at }) => at > this.#mono)
    for (const { run } of due) run()
  }
}
