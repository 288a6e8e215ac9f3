/**
 * The transactions that wait for their turn at a contended key.
 *
 * Invariants:
 * - No transaction waits so long that its client could miss the answer.
 * - Every transaction has a chance to be the next one, also if the line is longer than it can wait.
 */
import type { Clock, Timer } from '../base/clock.ts'

/** Time after which a transaction no longer waits. */
const WAIT_MS_MAX = 2_500
/** One of this many turns goes to the transaction that is nearest to its limit, not to the oldest one. */
const URGENT_EVERY = 8
/** The fractions of its multiples are spread evenly, and have no period. */
const GOLDEN_RATIO = (1 + Math.sqrt(5)) / 2

interface Place {
  readonly since: number
  readonly limitMs: number
  readonly timer: Timer
}

export class WaitingLine<T> {
  readonly #clock: Clock
  /** Oldest first. */
  readonly #places = new Map<T, Place>()
  #added = 0
  #taken = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get size(): number {
    return this.#places.size
  }

  /** Adds a transaction whose client has this timeout. Calls `giveUp` if it is not taken in time. */
  add(one: T, timeoutMs: number | undefined, giveUp: () => void): void {
    const limitMs = Math.min(WAIT_MS_MAX, (timeoutMs ?? Infinity) / 2)
    // With equal waits, clients that have come together would give up together, and come back together.
    // Only one of them would get a turn each time, however many they are.
    const waitMs = limitMs * (1 - ((this.#added++ * GOLDEN_RATIO) % 1) / 4)
    const end = () => {
      this.#places.delete(one)
      giveUp()
    }
    const timer = this.#clock.after(waitMs, end, 'kv-turn')
    this.#places.set(one, { since: this.#clock.mono(), limitMs, timer })
  }

  /** Removes the transaction whose turn it is. That of a client with a short timeout is never the oldest. */
  takeNext(): T | undefined {
    if (++this.#taken % URGENT_EVERY !== 0) return this.takeFirst(() => true)
    const now = this.#clock.mono()
    let most = { one: undefined as T | undefined, share: -1 }
    for (const [one, { since, limitMs }] of this.#places) {
      const share = (now - since) / limitMs
      if (share > most.share) most = { one, share }
    }
    return this.takeFirst(one => one === most.one)
  }

  /** Removes the oldest transaction of a kind. */
  takeFirst(isWanted: (one: T) => boolean): T | undefined {
    for (const [one, { timer }] of this.#places) {
      if (!isWanted(one)) continue
      timer.cancel()
      this.#places.delete(one)
      return one
    }
    return undefined
  }

  takeAll(): T[] {
    const all = [...this.#places.keys()]
    for (const { timer } of this.#places.values()) timer.cancel()
    this.#places.clear()
    return all
  }
}
