/**
 * Lets long work, and the requests of a service, give way to others. All groups of a priority
 * share its time, and take turns. So a turn of the event loop grows with neither the number of groups nor
 * that of their callers.
 *
 * Invariant: the callers of a group that wait resume in the order of their calls.
 *
 * @example
 * const group = new SchedulingGroup(clock, 'background')
 * for (const part of parts) {
 *   digest(part)
 *   await group.pause()
 * }
 */
import type { Clock } from '../clock.ts'
import type { RunQueue } from './run-queue.ts'

/** Largest number of callers that begin at once before any of their promises has run. */
const BURST_MAX = 8
/** The time for which throttled work runs between two rests. */
const THROTTLED_SLICE_MS = 2

export class SchedulingGroup {
  readonly #queue: RunQueue
  #burst = 0
  #restEndMs = -Infinity

  constructor({ scheduler }: Pick<Clock, 'scheduler'>, priority: 'foreground' | 'background') {
    this.#queue = scheduler[priority]
  }

  /** Whether more work may begin in this turn. */
  get hasTime(): boolean {
    return this.#queue.hasTime()
  }

  /** Whether any work of this priority waits. */
  get hasBacklog(): boolean {
    return this.#queue.length > 0
  }

  /** Returns a promise for a later turn if the time of this one is used up. Call it after each step. */
  pause(): Promise<void> | undefined {
    return this.#queue.hasTime() ? undefined : this.yield()
  }

  /**
   * Waits behind the group's other callers, however much time is left. If a round of waiters is running and
   * still has time, the caller may go on in the same turn.
   */
  yield(): Promise<void> {
    return this.#queue.nextTurn(this)
  }

  /**
   * Spreads one long task that nobody waits for. While Kafka's clients are active, it rests `restRatio` times
   * as long as it works. Call it after each step, and wait for the promise if there is one.
   */
  throttle(restRatio: number): Promise<void> | undefined {
    const queue = this.#queue
    if (queue.nowMs - this.#restEndMs < THROTTLED_SLICE_MS) return undefined
    return queue.rest(restRatio * THROTTLED_SLICE_MS)?.then(() => {
      this.#restEndMs = queue.nowMs
    })
  }

  /** Like `pause`, for new work: it does not overtake the callers that wait. */
  wait(): Promise<void> | undefined {
    const queue = this.#queue
    if (queue.hasWaiters(this) || this.#burst >= BURST_MAX || !queue.hasTime()) return this.yield()
    if (this.#burst++ === 0) void Promise.resolve().then(this.#endBurst)
    return undefined
  }

  /** Begins `work` at once if it may, and otherwise in its turn. */
  run<T>(work: () => T): T | Promise<Awaited<T>> {
    return (this.wait()?.then(work) as Promise<Awaited<T>> | undefined) ?? work()
  }

  readonly #endBurst = () => {
    this.#burst = 0
  }
}
