/** Leases: keys that are put with a lease end together with it. */
import { rejectArgument, requireInteger, requireOptions } from '../../base/arguments.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { isKvError, KvError } from '../../kv/errors.ts'
import type { KvStore } from '../../kv/server/kv-store.ts'
import type { KvLeaderAccess } from './kv-leader-access.ts'

/** Options for `kv.lease`. */
export interface KvLeaseOptions {
  /**
   * Whether to renew the lease until it is revoked or the program exits. The default is true. With false, it
   * expires after its time to live unless you call `renew`.
   */
  readonly keepAlive?: boolean
}

/** A lease. When it expires or is revoked, the store deletes the keys attached to it. */
export interface KvLease {
  readonly id: bigint
  /** Restarts the time to live. Throws a `KvError` with `LEASE_NOT_FOUND` if the lease no longer exists. */
  renew(): Promise<void>
  /** Revokes the lease and deletes its keys. */
  revoke(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

/** A new leader begins the time of each lease again. A shorter time could end before the client knows it. */
const SECONDS_MIN = 2
const SECONDS_MAX = 9_000_000_000
/** Number of renewals in the time of a lease. */
const RENEWALS = 3

export class LiveKvLease implements KvLease {
  readonly id: bigint
  readonly #access: KvLeaderAccess
  #renewals: Timer | undefined
  #hasEnded = false

  private constructor(id: bigint, access: KvLeaderAccess) {
    this.id = id
    this.#access = access
  }

  static async grant(access: KvLeaderAccess, seconds: number, options: KvLeaseOptions): Promise<LiveKvLease> {
    requireInteger('seconds', seconds, SECONDS_MIN, SECONDS_MAX)
    requireOptions(options, ['keepAlive'], 'kv.lease')
    const { keepAlive = true } = options
    if (typeof keepAlive !== 'boolean') rejectArgument('keepAlive', keepAlive, 'true or false')
    const lease = new LiveKvLease(await requestLease(access, seconds), access)
    access.running.add(lease)
    if (keepAlive) lease.#renewLater(access.nodes.clock, (seconds * 1_000) / RENEWALS)
    return lease
  }

  async renew(): Promise<void> {
    const { left } = await this.#access.repeat(store => store.region.askForLease(this.id, true))
    if (left < 0) throw new KvError('LEASE_NOT_FOUND')
  }

  async revoke(): Promise<void> {
    this.end()
    await this.#access.repeat(store => revokeLease(store, this.id))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.revoke()
  }

  /** Renews the lease no more. */
  end(): void {
    this.#hasEnded = true
    this.#renewals?.cancel()
    this.#access.running.delete(this)
  }

  #renewLater(clock: Clock, delayMs: number): void {
    if (this.#hasEnded) return
    const renew = () => {
      this.renew().then(
        () => this.#renewLater(clock, delayMs),
        error => (hasEnded(error) ? this.end() : this.#renewLater(clock, delayMs)),
      )
    }
    this.#renewals = clock.after(delayMs, renew, 'embedded-lease')
  }
}

/** Grants a lease, and returns its id. */
export function requestLease(access: KvLeaderAccess, seconds: number): Promise<bigint> {
  return access.repeat(async store => {
    // Each attempt has another id, because the one before may have taken effect.
    const lease = BigInt.asUintN(63, access.nodes.random.bytes(8).readBigUInt64BE()) || 1n
    await store.propose({ grant: { lease, ttl: seconds } })
    return lease
  })
}

/** Ends a lease and deletes its keys, unless it has already ended. */
export async function revokeLease(store: KvStore, lease: bigint): Promise<void> {
  try {
    await store.revoke(lease, true)
  } catch (error) {
    if (!hasEnded(error)) throw error
  }
}

export function hasEnded(error: unknown): boolean {
  return isKvError(error, 'LEASE_NOT_FOUND')
}
