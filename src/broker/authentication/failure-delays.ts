/**
 * Determines how long a client must wait until it learns that its login has failed. The time doubles with
 * each failure from the same network, and is short again a minute after the last one. Clients on the same
 * machine always have the shortest time, because others could not use it to guess passwords.
 */
import { backoffMs } from '../../base/backoff.ts'
import type { Clock } from '../../base/clock.ts'
import { setNewest } from '../../base/collections/maps.ts'
import { isLoopbackIp, networkOf } from '../../base/ip-address.ts'

/** The longest delay. Clients wait longer than this for an answer, so they still learn what is wrong. */
const DELAY_MS_MAX = 5_000
const FORGET_MS = 60_000
/** The number of networks that are remembered. Above it, the one with the oldest failure is forgotten. */
const NETWORKS_MAX = 10_000

interface Failures {
  readonly retries: number
  readonly at: number
}

export class FailureDelays {
  readonly #clock: Clock
  readonly #firstMs: number
  /** The failures by network, the oldest first. */
  readonly #failures = new Map<string, Failures>()

  constructor(clock: Clock, firstMs: number) {
    this.#clock = clock
    this.#firstMs = firstMs
  }

  /**
   * Notes a failure of a client, whose address is in Kafka's notation. Returns the time in milliseconds until
   * the client may learn of it.
   */
  failed(client: string): number {
    if (isLoopbackIp(client.slice(1))) return this.#firstMs
    const now = this.#clock.mono()
    const network = networkOf(client.slice(1))
    const last = this.#failures.get(network)
    const retries = last && now - last.at < FORGET_MS ? last.retries + 1 : 0
    setNewest(this.#failures, network, { retries, at: now }, NETWORKS_MAX)
    return backoffMs(retries, { minMs: this.#firstMs, maxMs: Math.max(DELAY_MS_MAX, this.#firstMs) })
  }
}
