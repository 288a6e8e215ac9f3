/**
 * The interface to clocks and timers. The broker uses `base/node/node-clock`. Tests use `ManualClock`, and
 * advance the time themselves.
 *
 * Use `mono` for all timeouts, because it never goes back. Use `wall` only for record timestamps and
 * retention, because it may jump.
 */
import type { Scheduler } from './scheduling/scheduler.ts'

export interface Timer {
  cancel(): void
}

export interface Clock {
  /**
   * Returns the time of a clock that never goes back, in milliseconds. Only the difference between two
   * readings has a meaning.
   */
  mono(): number
  /** Returns the milliseconds since 1970. This time may jump forward or back. */
  wall(): number
  /** Calls `run` once, after `delayMs` milliseconds. The tag describes the purpose of the timer. */
  after(delayMs: number, run: () => void, tag: string): Timer
  /** Number of timers that have neither run nor been cancelled. */
  readonly timers: number
  /** Calls `run` once, after the event loop has processed all input that has already arrived. */
  soon(run: () => void): void
  /** Divides the event loop by priority. All clocks of one event loop have the same scheduler. */
  readonly scheduler: Scheduler
}

/** Node rounds times down, so a timer may fire this much before it is due. */
const EARLY_MS_MAX = 2

/**
 * Returns the delay until the next multiple of a period. Periodic work that uses it shares its wake-ups,
 * which are most of the CPU time of an idle broker.
 */
export function alignedDelay(clock: Pick<Clock, 'mono'>, periodMs: number): number {
  return Math.ceil(periodMs + EARLY_MS_MAX - ((clock.mono() + EARLY_MS_MAX) % periodMs))
}

/**
 * Resolves or rejects as `work` does. Rejects with `lateError()` if that takes longer than `limitMs`
 * milliseconds; the work itself goes on. The tag describes the purpose of the timer.
 */
export async function withTimeout<T>(
  clock: Clock,
  limitMs: number,
  work: Promise<T>,
  lateError: () => Error,
  tag: string,
): Promise<T> {
  const late = Promise.withResolvers<never>()
  const timer = clock.after(limitMs, () => late.reject(lateError()), tag)
  try {
    return await Promise.race([work, late.promise])
  } finally {
    timer.cancel()
  }
}

/** Like `withTimeout`, but resolves with undefined if the work is late. */
export function waitAtMost<T>(
  clock: Clock,
  limitMs: number,
  work: Promise<T>,
  tag: string,
): Promise<T | undefined> {
  const late = Promise.withResolvers<undefined>()
  const timer = clock.after(limitMs, () => late.resolve(undefined), tag)
  return Promise.race([work, late.promise]).finally(() => timer.cancel())
}

/** Resolves after `delayMs` milliseconds. The tag describes the purpose of the timer. */
export function pause(clock: Clock, delayMs: number, tag = 'pause'): Promise<void> {
  return new Promise(resolve => clock.after(delayMs, resolve, tag))
}

/** Like `pause`. While it lasts, `ends` holds a function that ends it early. */
export function interruptiblePause(clock: Clock, delayMs: number, tag: string, ends: Set<() => void>) {
  return new Promise<void>(resolve => {
    const end = () => {
      timer.cancel()
      ends.delete(end)
      resolve()
    }
    const timer = clock.after(delayMs, end, tag)
    ends.add(end)
  })
}

/** Resolves after the event loop has processed all input that has already arrived. */
export function nextTurn(clock: Pick<Clock, 'soon'>): Promise<void> {
  return new Promise(resolve => clock.soon(resolve))
}
