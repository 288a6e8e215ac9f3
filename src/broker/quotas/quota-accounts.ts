/**
 * Keeps a usage meter for each account. An account is a client, or several clients that share a quota.
 *
 * Clients choose their own ids, so the number of meters is limited. If there are too many, the least recently
 * used meter is dropped. If the client of this meter returns, its usage starts at zero.
 */
import { setNewest } from '../../base/collections/maps.ts'

/** The largest number of meters for one kind of quota. */
export const TRACKED_CLIENTS_MAX = 10_000

/** Keeps the meters of one kind of quota. */
export class QuotaAccounts<Meter> {
  readonly #newMeter: () => Meter
  /** The meters by account. The least recently used meter is first. */
  readonly #meters = new Map<string, Meter>()

  constructor(newMeter: () => Meter) {
    this.#newMeter = newMeter
  }

  get count(): number {
    return this.#meters.size
  }

  clear(): void {
    this.#meters.clear()
  }

  /** Returns the meter of an account if there is one. This counts as a use. */
  find(account: string): Meter | undefined {
    const known = this.#meters.get(account)
    if (known !== undefined) setNewest(this.#meters, account, known, TRACKED_CLIENTS_MAX)
    return known
  }

  /** Returns the meter of an account, and creates it if there is none. */
  of(account: string): Meter {
    const meter = this.#meters.get(account) ?? this.#newMeter()
    setNewest(this.#meters, account, meter, TRACKED_CLIENTS_MAX)
    return meter
  }
}
