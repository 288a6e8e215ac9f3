/**
 * Counts the new connections of each second, for `max.connection.creation.rate`.
 *
 * A network gets at most half of what the others leave of the limit. Otherwise, a client that connects again
 * and again would keep out all others.
 */
import type { Clock } from '../../base/clock.ts'
import { adjustCount } from '../../base/collections/maps.ts'
import { networkOf } from '../../base/ip-address.ts'

export class ConnectionRate {
  readonly #clock: Clock
  /** The number of connections that were accepted in this second, by network. */
  readonly #accepted = new Map<string, number>()
  #total = 0
  #second = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns whether another connection from an address can be accepted. */
  hasRoom(host: string, limit: number): boolean {
    this.#advance()
    return (this.#accepted.get(networkOf(host)) ?? 0) + this.#total < limit
  }

  count(host: string): void {
    this.#advance()
    adjustCount(this.#accepted, networkOf(host), 1)
    this.#total++
  }

  #advance(): void {
    const second = Math.floor(this.#clock.mono() / 1_000)
    if (second === this.#second) return
    this.#second = second
    this.#total = 0
    this.#accepted.clear()
  }
}
