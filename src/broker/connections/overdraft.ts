/**
 * Decides which requests of one size class are read to their end although the request memory is full. Without
 * an overdraft, unfinished requests could fill the memory, and none of them would ever complete.
 *
 * Only reading from a connection shows that its client has stalled, and that takes seconds. So clients that
 * stall are isolated instead of being waited for one after another.
 *
 * Invariants:
 * - An owner gets a grant only while it holds less than is free. So it cannot hold up other owners.
 * - Owners take turns, and an owner's requests keep their order until one of them stalls.
 * - Stalls delay their owner's other requests for a time that does not depend on their number.
 */

/** Time after which requests that wait behind their owner's stalled ones are presumed to have stalled too. */
const BEHIND_STALLS_MS = 8_000

/** An unfinished request that needs the overdraft. */
export interface Claim {
  /** The user, or the network of a client without a login. */
  readonly owner: string
  /** The size that the request declares. */
  readonly bytes: number
  readonly sinceMs: number
  isGranted: boolean
  /** Called when a claim is granted after it has waited. */
  readonly onGranted: () => void
  /** Closes the connection. */
  readonly evict: () => void
}

interface Account {
  grantedBytes: number
  readonly waiting: Claim[]
  firstStallMs?: number
}

export class Overdraft {
  readonly #grantedBytesMax: number
  readonly #completeBytesMax: number
  #grantedBytes = 0
  #completeBytes = 0
  readonly #accounts = new Map<string, Account>()
  /** The accounts whose claims wait. The first one has the next turn. */
  readonly #line = new Set<Account>()

  /** Nothing is granted while complete requests, which wait to be served, exceed `completeBytesMax`. */
  constructor(grantedBytesMax: number, completeBytesMax: number) {
    this.#grantedBytesMax = grantedBytesMax
    this.#completeBytesMax = completeBytesMax
  }

  /**
   * Counts a request that was completed with a grant. A negative number removes it. Other requests must not
   * count, because a client can park them behind a long Fetch or a throttle.
   */
  addComplete(bytes: number): void {
    this.#completeBytes += bytes
    if (bytes < 0 && this.#line.size > 0) this.#grantWaiting()
  }

  /** Grants a claim now, or lets it wait. The caller must `remove` it in either case. */
  add(claim: Claim): void {
    const account = this.#accounts.get(claim.owner) ?? { grantedBytes: 0, waiting: [] }
    this.#accounts.set(claim.owner, account)
    if (account.waiting.length === 0 && account.grantedBytes < this.#freeBytes) {
      this.#grant(account, claim)
      return
    }
    account.waiting.push(claim)
    this.#line.add(account)
  }

  remove(claim: Claim): void {
    const account = this.#accounts.get(claim.owner)!
    const { waiting } = account
    if (claim.isGranted) this.#count(account, -this.#weightOf(claim))
    else waiting.splice(waiting.indexOf(claim), 1)
    if (waiting.length === 0) this.#line.delete(account)
    if (waiting.length === 0 && account.grantedBytes === 0) this.#accounts.delete(claim.owner)
    if (claim.isGranted) this.#grantWaiting()
  }

  /** Returns whether requests wait for this one. Those of an owner that has used up its share do not. */
  holdsUpOthers(claim: Claim): boolean {
    if (!claim.isGranted || this.#line.size === 0) return false
    return this.#grantedBytes >= this.#grantedBytesMax || this.#line.has(this.#accounts.get(claim.owner)!)
  }

  /** Called before a claim is removed because its request arrives too slowly. */
  onStalled(claim: Claim, nowMs: number): void {
    const account = this.#accounts.get(claim.owner)!
    const { waiting } = account
    if (!claim.isGranted || waiting.length === 0) return
    // The newest request is the most likely to have a client that still sends.
    waiting.unshift(waiting.pop()!)
    account.firstStallMs ??= nowMs
    const overdueMs = nowMs - BEHIND_STALLS_MS
    if (account.firstStallMs > overdueMs) return
    for (const other of waiting.slice(1)) if (other.sinceMs <= overdueMs) other.evict()
  }

  get #freeBytes(): number {
    return this.#completeBytes > this.#completeBytesMax ? 0 : this.#grantedBytesMax - this.#grantedBytes
  }

  /** However large a request is, it leaves room for another owner. */
  #weightOf({ bytes }: Claim): number {
    return Math.min(bytes, Math.ceil(this.#grantedBytesMax / 2))
  }

  #count(account: Account, bytes: number): void {
    account.grantedBytes += bytes
    this.#grantedBytes += bytes
  }

  #grant(account: Account, claim: Claim): void {
    claim.isGranted = true
    this.#count(account, this.#weightOf(claim))
  }

  #grantWaiting(): void {
    for (const account of this.#line) {
      if (this.#freeBytes <= 0) return
      if (account.grantedBytes >= this.#freeBytes) continue
      const claim = account.waiting.shift()!
      this.#line.delete(account)
      if (account.waiting.length > 0) this.#line.add(account)
      this.#grant(account, claim)
      claim.onGranted()
    }
  }
}
