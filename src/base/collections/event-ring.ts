/**
 * Keeps the newest events of some kind in memory, and tells since when it has all of them.
 *
 * Invariants: it holds at most `capacity` events, and `add` takes constant time.
 */
import type { Clock } from '../clock.ts'

/** An event with its time, in milliseconds since 1970. */
export type Timestamped<Event> = Event & { readonly at: number }

export class EventRing<Event extends object> {
  readonly #capacity: number
  readonly #clock: Pick<Clock, 'wall'>
  readonly #events: Timestamped<Event>[] = []
  /** The index that the next event gets. Once the ring is full, the oldest event is there. */
  #next = 0
  #since: number

  constructor(capacity: number, clock: Pick<Clock, 'wall'>) {
    this.#capacity = capacity
    this.#clock = clock
    this.#since = clock.wall()
  }

  /** The time after which no event is missing: that of the last one dropped, or of the ring's creation. */
  get since(): number {
    return this.#since
  }

  /** Adds an event with the present time. A full ring drops its oldest one. */
  add(event: Event): void {
    this.#since = this.#events[this.#next]?.at ?? this.#since
    this.#events[this.#next] = { ...event, at: this.#clock.wall() }
    this.#next = (this.#next + 1) % this.#capacity
  }

  newestFirst(): Timestamped<Event>[] {
    return [...this.#events.slice(this.#next), ...this.#events.slice(0, this.#next)].reverse()
  }
}
