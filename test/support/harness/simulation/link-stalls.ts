/**
 * Holds back what one host sends to another, and delivers it when the stall ends.
 *
 * Unlike a cut, a stall lets one piece of data through now and then, as a congested link does. So the
 * receiver does not miss the sender, the connection stays open, and its frames arrive seconds late.
 */

/** Time between two pieces that get through. Brokers miss each other after a second. */
const TRICKLE_MS = 450

export class LinkStalls {
  readonly #now: () => number
  readonly #stalls = new Map<string, { readonly endsAt: number; lastArrival: number }>()

  constructor(now: () => number) {
    this.#now = now
  }

  /** Stalls one direction for `ms` milliseconds. */
  begin(from: string, to: string, ms: number): void {
    const now = this.#now()
    this.#stalls.set(`${from} ${to}`, { endsAt: now + ms, lastArrival: now })
  }

  /** Returns by how many milliseconds the next piece is late. */
  takeDelay(from: string, to: string): number {
    const stall = this.#stalls.size > 0 && this.#stalls.get(`${from} ${to}`)
    if (!stall) return 0
    stall.lastArrival = Math.min(stall.lastArrival + TRICKLE_MS, stall.endsAt)
    return Math.max(0, stall.lastArrival - this.#now())
  }
}
