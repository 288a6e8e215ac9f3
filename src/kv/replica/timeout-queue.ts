/**
 * Lets callers wait for a limited time, which is the same for all of them. So the one that began first also
 * ends first, and one timer is enough for all.
 *
 * Hot path: the waits are in a queue, and not in a map. V8 links each outgrown table of a map to the next
 * one. As soon as one of them is old, the garbage collector takes all later ones for alive, and with them the
 * outcomes of all commands.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import { FifoQueue } from '../../base/fifo-queue.ts'
import { KvError } from '../errors.ts'

/** A promise that rejects with TIMED_OUT unless the wait ends before. */
export interface TimedWait<T> extends PromiseWithResolvers<T> {
  /** Identifies the wait. It has 32 bits. */
  readonly number: number
  readonly deadline: number
}

export class TimeoutQueue<T> {
  readonly #clock: Clock
  readonly #timeoutMs: number
  /** The waits from the oldest one on that has not ended. Those that have ended are undefined. */
  readonly #waits = new FifoQueue<TimedWait<T> | undefined>()
  #firstNumber = 0
  /** Number of waits that have not ended. */
  size = 0
  #timer: Timer | undefined

  constructor(clock: Clock, timeoutMs: number) {
    this.#clock = clock
    this.#timeoutMs = timeoutMs
  }

  begin(): TimedWait<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>()
    const number = (this.#firstNumber + this.#waits.length) >>> 0
    const wait = { promise, resolve, reject, number, deadline: this.#clock.mono() + this.#timeoutMs }
    this.#waits.push(wait)
    this.size++
    if (!this.#timer) this.#watch(this.#timeoutMs)
    return wait
  }

  /** Ends a wait, and returns it, so that the caller can settle it. Undefined if it has ended before. */
  end(number: number): TimedWait<T> | undefined {
    const wait = this.#waits.replace((number - this.#firstNumber) >>> 0, undefined)
    if (wait) this.size--
    while (this.#waits.length > 0 && !this.#waits.peek()) {
      this.#waits.shift()
      this.#firstNumber = (this.#firstNumber + 1) >>> 0
    }
    return wait
  }

  /** Resolves like a promise, or rejects with TIMED_OUT. */
  until<Result extends T>(promise: Promise<Result>): Promise<Result> {
    const wait = this.begin()
    promise.then(
      result => this.end(wait.number)?.resolve(result),
      error => this.end(wait.number)?.reject(error),
    )
    return wait.promise as Promise<Result>
  }

  /** Rejects all waits with STOPPED. */
  close(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    while (this.size > 0) this.end(this.#firstNumber)!.reject(new KvError('STOPPED'))
  }

  #watch(delayMs: number): void {
    this.#timer = this.#clock.after(delayMs, () => this.#expire(), 'kv-timeout')
  }

  #expire(): void {
    this.#timer = undefined
    const now = this.#clock.mono()
    for (let oldest = this.#waits.peek(); oldest; oldest = this.#waits.peek()) {
      if (oldest.deadline > now) {
        this.#watch(oldest.deadline - now)
        return
      }
      this.end(oldest.number)!.reject(new KvError('TIMED_OUT'))
    }
  }
}
