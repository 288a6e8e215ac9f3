/**
 * Admission control for the clients of one port. Their new work gets a few milliseconds of each turn of the
 * event loop, however many they are. Raft and Kafka's clients get the rest.
 *
 * `TurnBudget` alone cannot do that: all its callers go on in the next turn, so that turn grows with their
 * number. Here, each caller goes on in a task of its own. The clock then includes the promises of the callers
 * before it.
 *
 * Most work of a request may come later, after a read or a sync. So the share shrinks while turns are too
 * long, and grows again slowly (AIMD, as in RFC 5681).
 *
 * Invariant: callers that wait go on in the order of their calls.
 */
import { type Clock, TurnBudget } from './clock.ts'
import { FifoQueue } from './fifo-queue.ts'

/** Time of a turn for the callers that have waited. */
const SHARE_MS_MAX = 5
const SHARE_STEP_MS = 0.25
/** A turn that takes longer halves the share. */
const TURN_MS_MAX = 20
/** Part of a long turn that the share keeps, because others may have made the turn long. */
const SHARE_RATIO_MIN = 1 / 20
const TASKS_MAX = 256
/** Largest number of callers that go on at once before any of their promises has run. */
const BURST_MAX = 8

export class TurnQueue extends TurnBudget {
  readonly #clock: Clock
  readonly #waiting = new FifoQueue<() => void>()
  #shareMs = SHARE_MS_MAX
  #burst = 0
  #isScheduled = false

  constructor(clock: Clock) {
    super(clock)
    this.#clock = clock
  }

  /** Returns undefined if the caller may begin its work now, and otherwise a promise for its turn. */
  wait(): Promise<void> | undefined {
    if (this.#waiting.length === 0 && this.#burst < BURST_MAX && !super.pause()) {
      if (this.#burst++ === 0) void Promise.resolve().then(this.#endBurst)
      return undefined
    }
    return this.yield()
  }

  /** Lets a long loop go on while the turn has time, and then sends it to the end of the queue. */
  override pause(): Promise<void> | undefined {
    return super.pause() && this.yield()
  }

  override yield(): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.push(resolve)
      if (!this.#isScheduled) this.#schedule()
    })
  }

  /** Begins `work` at once if it may, and otherwise in its turn. */
  run<T>(work: () => T): T | Promise<Awaited<T>> {
    return (this.wait()?.then(work) as Promise<Awaited<T>> | undefined) ?? work()
  }

  readonly #endBurst = () => {
    this.#burst = 0
  }

  #schedule(): void {
    const clock = this.#clock
    let endMs: number | undefined
    const admit = () => {
      endMs ??= clock.mono() + this.#shareMs
      if (clock.mono() < endMs) this.#waiting.shift()!()
    }
    this.#isScheduled = this.#waiting.length > 0
    if (!this.#isScheduled) return
    for (let count = Math.min(this.#waiting.length, TASKS_MAX); count > 0; count--) clock.soon(admit)
    const beganMs = clock.mono()
    clock.soon(() => {
      this.#shareMs = Math.min(SHARE_MS_MAX, nextShareMs(this.#shareMs, clock.mono() - beganMs))
      this.#schedule()
    })
  }
}

function nextShareMs(shareMs: number, turnMs: number): number {
  return turnMs > TURN_MS_MAX ? Math.max(shareMs / 2, turnMs * SHARE_RATIO_MIN) : shareMs + SHARE_STEP_MS
}
