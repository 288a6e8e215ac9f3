/**
 * Divides a limit on stored state among the users who own that state. The unit is the caller's: mostly
 * estimated bytes.
 *
 * An owner may hold four times as much as stays free (a dynamic threshold; Choudhury and Hahne, 1998). So one
 * user gets 80% at most, the next one 80% of the rest, and no operator has to size a quota for each user.
 *
 * Invariants:
 * - Only growth is refused. State above the limit can be loaded, shrunk and deleted.
 * - `used` is the sum of all calls of `add`. An owner who holds nothing takes no memory here.
 */
import { LongKeyMap } from './collections/long-key-map.ts'

/** A user's name. Undefined for clients without a login, and for state whose creator is unknown. */
export type QuotaOwner = string | undefined

const HELD_PER_FREE = 4
/** With this factor, a user gets a tenth of what is left if state without an owner has filled a limit. */
const PRESUMED_PER_HELD = 35

export class OwnerQuota {
  readonly #held = new LongKeyMap<number>()
  #used = 0
  #owned = 0

  get used(): number {
    return this.#used
  }

  /** The part of `used` that has an owner. */
  get owned(): number {
    return this.#owned
  }

  heldBy(owner: QuotaOwner): number {
    return owner === undefined ? 0 : (this.#held.get(owner) ?? 0)
  }

  /**
   * Like `heldBy`, for state that outlives the memory of its owners. What has no owner may be this user's
   * from before a failover, so it counts too, in proportion to what the user is known to hold. Otherwise the
   * same user could take 80% of the rest after each failover.
   */
  presumedHeldBy(owner: QuotaOwner, total = this.#used): number {
    const held = this.heldBy(owner)
    return held + Math.min(PRESUMED_PER_HELD * held, Math.max(0, total - this.#owned))
  }

  /** Returns whether an owner's state may grow. State without an owner is bound only by the limit itself. */
  allows(owner: QuotaOwner, growth: number, limit: number): boolean {
    if (growth <= 0) return true
    return isFairShare(owner === undefined ? 0 : this.heldBy(owner) + growth, limit - this.#used - growth)
  }

  /**
   * Takes one unit, such as a slot for a download. Returns the function that frees it, unless it is refused.
   */
  tryTake(owner: QuotaOwner, limit: number): (() => void) | undefined {
    if (!this.allows(owner, 1, limit)) return undefined
    this.add(owner, 1)
    return () => this.add(owner, -1)
  }

  /** Records that an owner's state has grown, or has shrunk if `amount` is negative. */
  add(owner: QuotaOwner, amount: number): void {
    this.#used += amount
    if (owner === undefined || amount === 0) return
    this.#owned += amount
    const held = this.heldBy(owner) + amount
    if (held === 0) this.#held.delete(owner)
    else this.#held.set(owner, held)
  }
}

/** The rule of `OwnerQuota`, for a caller that counts by itself. Both amounts are those after the growth. */
export function isFairShare(held: number, free: number): boolean {
  return Math.floor(held / HELD_PER_FREE) <= free
}

/**
 * Returns whether an owner may add one item to a short list, of which `holders` has the user of each item.
 */
export function hasRoomAmong(holders: readonly string[], owner: QuotaOwner, limit: number): boolean {
  return isFairShare(holders.filter(holder => holder === owner).length + 1, limit - holders.length - 1)
}
