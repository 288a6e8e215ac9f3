/**
 * The way from one host to another in a `MemoryNetwork`. Each connection has a line on it for each direction.
 *
 * - What is sent on a line arrives in the same order, each item in a turn of its own.
 * - Lines do not wait for each other. So a delay can change the order between two connections.
 * - Nothing arrives while the route is cut. After that, everything that was held back arrives.
 */
import type { Clock } from '../clock.ts'
import { FifoQueue } from '../fifo-queue.ts'
import type { Bottleneck } from './bottleneck.ts'

/** A host on which something arrives. The clock may be replaced when the host restarts. */
export interface RouteDestination {
  readonly clock: Clock
}

interface Item {
  /** Earliest time of arrival, by the clock of the destination. */
  readonly at: number
  arrive(): void
}

export class MemoryRoute {
  readonly to: RouteDestination
  /** Undefined while the route is fast. */
  bottleneck: Bottleneck | undefined
  readonly #delayMs: () => number
  readonly #held: (() => void)[] = []
  #isCut = false

  constructor(to: RouteDestination, delayMs: () => number) {
    this.to = to
    this.#delayMs = delayMs
  }

  cut(): void {
    this.#isCut = true
  }

  heal(): void {
    this.#isCut = false
    for (const run of this.#held.splice(0)) this.to.clock.soon(run)
  }

  arrivalTime(bytes: number): number {
    return this.to.clock.mono() + this.#delayMs() + (this.bottleneck?.take(bytes) ?? 0)
  }

  /** Calls `run` in a later turn of the destination, but not before the given time, and not during a cut. */
  deliver(at: number, run: () => void): void {
    const { clock } = this.to
    const runOrHold = () => {
      if (this.#isCut) this.#held.push(runOrHold)
      else run()
    }
    const delayMs = at - clock.mono()
    if (delayMs > 0) clock.after(delayMs, runOrHold, 'network')
    else clock.soon(runOrHold)
  }
}

/** One direction of a connection. */
export class MemoryPipe {
  readonly #route: MemoryRoute
  #waiting = new FifoQueue<Item>()
  /** The item that arrives next. The others wait for it, even if they have a shorter delay. */
  #next: Item | undefined

  constructor(route: MemoryRoute) {
    this.#route = route
  }

  /** Calls `arrive` on the other host, after everything that was sent before. `bytes` is its size. */
  send(arrive: () => void, bytes: number): void {
    this.#waiting.push({ at: this.#route.arrivalTime(bytes), arrive })
    if (!this.#next) this.#deliverNext()
  }

  /** Loses everything that has not arrived yet. */
  lose(): void {
    this.#waiting = new FifoQueue()
    if (this.#next) this.#next.arrive = () => {}
  }

  #deliverNext(): void {
    const next = this.#waiting.shift()
    this.#next = next
    if (!next) return
    this.#route.deliver(next.at, () => {
      next.arrive()
      this.#deliverNext()
    })
  }
}
