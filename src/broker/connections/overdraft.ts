/**
 * Decides which requests of one size class are read to their end although the request memory is full. Without
 * an overdraft, unfinished requests could fill the memory, and none of them would ever complete.
 *
 * Only reading from a connection shows that its client has stalled, and that takes seconds. So clients that
 * stall are isolated instead of being waited for one after another.
 *
 * Invariants:
 * - An owner gets a grant only while it holds less than is free. So it cannot hold up other owners.
 * - The smaller limit on requests that still arrive never refuses an owner's only one. A few slow senders
 *   could use that limit up.
 * - Owners take turns, and an owner's requests keep their order until one of them stalls.
 * - Requests that wait behind their owner's stalls are evicted together, so that the delay does not depend on
 *   the number of stalls. That is a guess, and so it never hits a request that would be lost unnoticed.
 */

/** Time after which requests that wait behind their owner's stalled ones are presumed to have stalled too. */
const BEHIND_STALLS_MS = 8_000
/** Hundreds of requests may stall at once, and each search for overdue ones passes the whole line. */
const EVICTION_INTERVAL_MS = 1_000

/** A request that needs the overdraft, until it is served. */
export interface OverdraftClaim {
  /** The user, or the network of a client without a login. */
  readonly owner: string
  /** The size that the request declares. */
  readonly bytes: number
  readonly sinceMs: number
  state: 'waiting' | 'arriving' | 'complete'
  /** Called when a claim is granted after it has waited. */
  readonly onGranted: () => void
  /** Whether the client would notice an eviction, and could send its requests again. */
  readonly isEvictable: boolean
  /** Closes the connection. */
  readonly evict: () => void
}

interface Usage {
  arrivingBytes: number
  /** Includes the requests that are complete, and wait to be served. */
  heldBytes: number
}

interface Account extends Usage {
  readonly waiting: OverdraftClaim[]
  stalls: number
  nextEvictionMs?: number
}

const NO_USAGE: Readonly<Usage> = { arrivingBytes: 0, heldBytes: 0 }

export class Overdraft {
  readonly #limit: Readonly<Usage>
  readonly #total = { ...NO_USAGE }
  readonly #accounts = new Map<string, Account>()
  /** The accounts whose claims wait. The first one has the next turn. */
  readonly #line = new Set<Account>()

  constructor(limit: Usage) {
    this.#limit = limit
  }

  /** Grants a claim now, or lets it wait. The caller must `remove` it in either case. */
  add(claim: OverdraftClaim): void {
    const account = this.#accounts.get(claim.owner) ?? { ...NO_USAGE, waiting: [], stalls: 0 }
    this.#accounts.set(claim.owner, account)
    if (account.waiting.length === 0 && this.#hasRoomFor(account)) {
      this.#setState(claim, 'arriving')
      return
    }
    account.waiting.push(claim)
    this.#line.add(account)
  }

  /** Notes that the request of a granted claim has arrived. */
  complete(claim: OverdraftClaim): void {
    this.#setState(claim, 'complete')
    this.#grantWaiting()
  }

  remove(claim: OverdraftClaim): void {
    const account = this.#accounts.get(claim.owner)!
    const { waiting } = account
    if (claim.state === 'waiting') waiting.splice(waiting.indexOf(claim), 1)
    this.#count(claim, -1)
    if (waiting.length === 0) this.#line.delete(account)
    if (waiting.length === 0 && account.heldBytes === 0) this.#accounts.delete(claim.owner)
    if (claim.state !== 'waiting') this.#grantWaiting()
  }

  /** Returns whether requests wait for this one. Those of an owner that has used up its share do not. */
  holdsUpOthers(claim: OverdraftClaim): boolean {
    if (claim.state !== 'arriving' || this.#line.size === 0) return false
    return !this.#hasRoomFor(NO_USAGE) || this.#line.has(this.#accounts.get(claim.owner)!)
  }

  /** Called before a claim is removed because its request arrives too slowly. */
  onStalled(claim: OverdraftClaim, nowMs: number): void {
    const account = this.#accounts.get(claim.owner)!
    const { waiting } = account
    if (claim.state !== 'arriving' || waiting.length === 0) return
    // The newest request is the most likely to have a client that still sends. But every other turn goes to
    // the oldest, which clients that reconnect and stall again would otherwise bury for ever.
    if (account.stalls++ % 2 === 0) waiting.unshift(waiting.pop()!)
    account.nextEvictionMs ??= nowMs + BEHIND_STALLS_MS
    if (nowMs < account.nextEvictionMs) return
    account.nextEvictionMs = nowMs + EVICTION_INTERVAL_MS
    for (const other of waiting.slice(1))
      if (other.isEvictable && nowMs - other.sinceMs >= BEHIND_STALLS_MS) other.evict()
  }

  #hasRoomFor({ arrivingBytes, heldBytes }: Usage): boolean {
    return (
      (arrivingBytes === 0 || arrivingBytes < this.#limit.arrivingBytes - this.#total.arrivingBytes) &&
      heldBytes < this.#limit.heldBytes - this.#total.heldBytes
    )
  }

  #setState(claim: OverdraftClaim, state: OverdraftClaim['state']): void {
    this.#count(claim, -1)
    claim.state = state
    this.#count(claim, 1)
  }

  #count({ owner, bytes, state }: OverdraftClaim, sign: 1 | -1): void {
    if (state === 'waiting') return
    // However large a request is, it leaves room for another owner.
    const weight = sign * Math.min(bytes, Math.ceil(this.#limit.arrivingBytes / 2))
    for (const usage of [this.#accounts.get(owner)!, this.#total]) {
      usage.heldBytes += weight
      if (state === 'arriving') usage.arrivingBytes += weight
    }
  }

  #grantWaiting(): void {
    for (const account of this.#line) {
      if (!this.#hasRoomFor(NO_USAGE)) return
      if (!this.#hasRoomFor(account)) continue
      const claim = account.waiting.shift()!
      this.#line.delete(account)
      if (account.waiting.length > 0) this.#line.add(account)
      this.#setState(claim, 'arriving')
      claim.onGranted()
    }
  }
}
