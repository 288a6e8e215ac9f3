/**
 * Wakes any number of objects at their deadlines, with a single timer.
 *
 * The deadlines are in a binary heap. If a deadline is postponed, the heap does not change at first. When the
 * old time comes, the object is put back into the heap with its new deadline. A heartbeat, which postpones
 * the end of a session, therefore costs nothing.
 */
import type { Clock, Timer } from '../base/clock.ts'
import { logDefect } from '../base/connection-fault.ts'
import { Heap } from '../base/heap.ts'
import type { Logger } from '../base/logger.ts'

/**
 * An object with a deadline. `wakeAt` may increase at any time. If `wakeAt` decreases, `DeadlineQueue.watch`
 * must be called again.
 */
export interface DeadlineEntry {
  /** Deadline on the monotonic clock, in milliseconds. Infinity means that there is no deadline. */
  readonly wakeAt: number
  wake(): void
}

interface Entry {
  readonly at: number
  readonly sleeper: DeadlineEntry
}

const byTime = (a: Entry, b: Entry) => a.at - b.at

/** A set of watched deadlines. */
export class DeadlineQueue {
  readonly #clock: Clock
  readonly #logger: Pick<Logger, 'limited'>
  #heap = new Heap(byTime)
  /**
   * For each watched object, the time of its valid heap entry. The heap may also have outdated entries of the
   * object, which are ignored.
   */
  readonly #placedAt = new Map<DeadlineEntry, number>()
  #timer: Timer | null = null
  #timerAt = Number.POSITIVE_INFINITY
  #isGranted = false

  constructor(clock: Clock, logger: Pick<Logger, 'limited'>) {
    this.#logger = logger
    this.#clock = clock
  }

  /** Number of entries in the heap, including outdated ones. */
  get size(): number {
    return this.#heap.size
  }

  watch(sleeper: DeadlineEntry): void {
    if (sleeper.wakeAt >= (this.#placedAt.get(sleeper) ?? Number.POSITIVE_INFINITY)) return
    this.#place(sleeper)
    this.#arm()
  }

  forget(sleeper: DeadlineEntry): void {
    this.#placedAt.delete(sleeper)
    if (this.#heap.size > 2 * this.#placedAt.size + OUTDATED_MAX) this.#sweep()
  }

  close(): void {
    this.#timer?.cancel()
    this.#timer = null
    this.#heap = new Heap(byTime)
    this.#placedAt.clear()
  }

  /** Removes the outdated entries. They would keep forgotten objects in memory until their old deadlines. */
  #sweep(): void {
    const valid = Array.from(this.#placedAt, ([sleeper, at]) => ({ at, sleeper }))
    this.#heap = new Heap(byTime, valid.sort(byTime))
  }

  #arm(): void {
    const first = this.#heap.first?.at ?? Number.POSITIVE_INFINITY
    if (this.#timer !== null && this.#timerAt <= first) return
    this.#timer?.cancel()
    this.#timer = null
    this.#timerAt = first
    if (first === Number.POSITIVE_INFINITY) return
    const delay = Math.min(Math.max(first - this.#clock.mono(), 0), LONGEST_DELAY_MS)
    this.#timer = this.#clock.after(delay, () => this.#fire(), 'coordinator deadlines')
  }

  #fire(): void {
    const now = this.#clock.mono()
    this.#timer = null
    // If the timer is very late, the process was paused. Heartbeats that arrived during the pause have not
    // been read yet. Members therefore get `PAUSE_GRACE_MS` milliseconds more before they are removed.
    if (now - this.#timerAt > PAUSE_MS_MIN && !this.#isGranted) {
      this.#isGranted = true
      this.#timer = this.#clock.after(
        PAUSE_GRACE_MS,
        () => this.#fire(),
        'coordinator deadlines, after a pause',
      )
      return
    }
    this.#isGranted = false
    const due: DeadlineEntry[] = []
    while (this.#heap.size > 0 && this.#heap.first!.at <= now) {
      const { at, sleeper } = this.#heap.pop()!
      if (this.#placedAt.get(sleeper) !== at) continue
      this.#placedAt.delete(sleeper)
      due.push(sleeper)
    }
    const failed = new Set(due.filter(sleeper => sleeper.wakeAt <= now && !this.#wake(sleeper)))
    for (const sleeper of due) {
      if (failed.has(sleeper)) this.#place(sleeper, now + RETRY_MS)
      else this.watch(sleeper)
    }
    this.#arm()
  }

  /** Returns false after an exception. A defect that one group has met must not stop the others. */
  #wake(sleeper: DeadlineEntry): boolean {
    try {
      sleeper.wake()
      return true
    } catch (error) {
      logDefect(this.#logger, error, 'postponing a deadline')
      return false
    }
  }

  #place(sleeper: DeadlineEntry, at = sleeper.wakeAt): void {
    this.#placedAt.set(sleeper, at)
    this.#heap.push({ at, sleeper })
  }
}

/** Time until an object is woken again after it has thrown. */
const RETRY_MS = 1_000
/** The heap is not swept for fewer outdated entries than this. */
const OUTDATED_MAX = 100
/** Maximum delay of a timer in Node.js. */
const LONGEST_DELAY_MS = 2 ** 31 - 1
/** If a timer is more than this many milliseconds late, the process or the machine was suspended. */
const PAUSE_MS_MIN = 2_000
const PAUSE_GRACE_MS = 500
