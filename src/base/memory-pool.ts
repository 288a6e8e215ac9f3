/**
 * Memory that many clients share. Each client has an account, and waits for room before it takes more.
 *
 * Invariants:
 * - One account cannot take all memory, and a few accounts cannot take the reserve. So a client that holds
 *   little finds room, although others hold much.
 * - Accounts that wait are served in turn, and the claims of one account in their order.
 * - An account with room may take any number of bytes. So a large claim never waits for ever.
 * - A buffer that several accounts hold counts once for the pool.
 */
import type { Clock } from './clock.ts'
import { onAbort } from './connection-fault.ts'

/** Number of bytes below which an account may use the reserve. */
const LITTLE_BYTES = 128 << 10
/** Share of the memory outside the reserve that one account may take. */
const ACCOUNT_SHARE = 2 / 3
/** Size from which it pays to find out whether others hold the same buffer. */
const SHARED_BYTES_MIN = 4 << 10

export class MemoryPool {
  usedBytes = 0
  readonly commonBytes: number
  readonly reserveBytes: number
  /** The accounts with claims. The first one has the next turn. */
  readonly waiting = new Set<MemoryAccount>()
  readonly #clock: Clock
  readonly #holders = new Map<Uint8Array, number>()
  #isWaking = false

  constructor(clock: Clock, commonBytes: number, reserveBytes = commonBytes / 3) {
    this.#clock = clock
    this.commonBytes = commonBytes
    this.reserveBytes = reserveBytes
  }

  /** Notes that a buffer has one holder more or less. Returns whether that is the first or the last one. */
  countHolder(buffer: Uint8Array, change: 1 | -1): boolean {
    const before = this.#holders.get(buffer) ?? 0
    if (before + change === 0) return this.#holders.delete(buffer)
    this.#holders.set(buffer, before + change)
    return before === 0
  }

  /** Serves claims in the event loop's next turn, so that a turn does no more than fits in the pool. */
  wakeSoon(): void {
    if (this.#isWaking || this.waiting.size === 0) return
    this.#isWaking = true
    this.#clock.soon(() => {
      this.#isWaking = false
      for (const account of this.waiting) {
        if (this.usedBytes >= this.commonBytes + this.reserveBytes) return
        if (account.roomBytes > 0) account.grantNext()
      }
    })
  }
}

export class MemoryAccount {
  heldBytes = 0
  readonly pool: MemoryPool
  readonly #claims = new Set<() => void>()

  constructor(pool: MemoryPool) {
    this.pool = pool
  }

  /** Number of bytes until the account must wait. Zero or less if it has no room. */
  get roomBytes(): number {
    const { commonBytes, reserveBytes, usedBytes } = this.pool
    const free = commonBytes - usedBytes
    const common = Math.min(free, ACCOUNT_SHARE * commonBytes - this.heldBytes)
    return Math.max(common, Math.min(free + reserveBytes, LITTLE_BYTES - this.heldBytes))
  }

  /** Whether the account holds memory that others need. */
  get isInTheWay(): boolean {
    const { waiting, usedBytes, commonBytes } = this.pool
    return this.heldBytes > 0 && (waiting.size > 0 || usedBytes > commonBytes)
  }

  /** Counts bytes whether there is room or not. A negative number frees them. */
  add(bytes: number): void {
    this.heldBytes += bytes
    this.pool.usedBytes += bytes
    if (bytes < 0) this.pool.wakeSoon()
  }

  /** Counts a buffer that others may hold too, or frees it. */
  addBuffer(buffer: Uint8Array, change: 1 | -1): void {
    const bytes = change * buffer.length
    this.add(bytes)
    if (buffer.length >= SHARED_BYTES_MIN && !this.pool.countHolder(buffer, change))
      this.pool.usedBytes -= bytes
  }

  /** Counts bytes when there is room. Resolves with false, and counts nothing, if the signal comes first. */
  async take(bytes: number, signal: AbortSignal): Promise<boolean> {
    if (signal.aborted) return false
    if (this.pool.waiting.size === 0 && this.roomBytes > 0) {
      this.add(bytes)
      return true
    }
    return new Promise(resolve => {
      const end = (isGranted: boolean) => {
        stopListening()
        this.#claims.delete(grant)
        if (this.#claims.size === 0) this.pool.waiting.delete(this)
        if (isGranted) this.add(bytes)
        resolve(isGranted)
      }
      const grant = () => end(true)
      const withdraw = () => end(false)
      const stopListening = onAbort(signal, withdraw)
      this.#claims.add(grant)
      this.pool.waiting.add(this)
      this.pool.wakeSoon()
    })
  }

  /** Grants the oldest claim, and goes to the end of the line. Only the pool calls this. */
  grantNext(): void {
    this.#claims.values().next().value!()
    if (this.pool.waiting.delete(this)) this.pool.waiting.add(this)
  }
}
