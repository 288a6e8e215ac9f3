/**
 * Bounds the memory of the records that subscriptions, streams, queues and consumer instances have read and
 * not delivered yet. A batch of 30 kB can hold 30 MB, and every reader has its own copy.
 *
 * The size of records is known only after they are decoded. So a reader decodes optimistically. If the result
 * does not fit, it drops everything, waits for that much memory, and reads again.
 *
 * Invariants:
 * - Small amounts are not counted, and never wait. The number of holders bounds them.
 * - One user cannot take all memory, and a record of any size is delivered in the end.
 * - Records that wait for an idle client or a failing sink give way to readers that wait for memory.
 */
import type { Timer } from '../../../base/clock.ts'
import { onAbort } from '../../../base/connection-fault.ts'
import { OwnerQuota } from '../../../base/owner-quota.ts'
import type { Bus, BusHost } from './context.ts'

const LIMIT = 'loggerhead.events.delivery.memory.bytes'
const COUNTED_BYTES_MIN = 128 << 10
/** A lease is idle if its size has not changed for this long. */
const IDLE_MS = 1_000

export interface MemoryLease {
  /** Counts memory that is in use already, whether or not there is room. 0 releases the lease. */
  resize(bytes: number): void
  /** Returns false, and changes nothing, if there is no room. */
  tryResize(bytes: number): boolean
  /** Releases the lease, and waits for a new size. Resolves with false if the signal comes first. */
  acquire(bytes: number, signal: AbortSignal): Promise<boolean>
}

interface Holder {
  readonly user: string
  readonly reclaim: (() => void) | undefined
  bytes: number
  isIdle: boolean
}

export class DeliveryMemory {
  readonly #host: BusHost
  readonly #quota = new OwnerQuota()
  readonly #holders = new Set<Holder>()
  /** Each takes its memory if there is room. The oldest comes first. */
  readonly #waiting = new Set<() => void>()
  #timer: Timer | undefined

  constructor({ host }: Bus) {
    this.#host = host
  }

  get usedBytes(): number {
    return this.#quota.used
  }

  /** Whether what only saves work may be kept. It must not make readers wait. */
  get hasRoomForCaches(): boolean {
    return this.#waiting.size === 0 && this.usedBytes <= this.#host.settings.value(LIMIT) / 2
  }

  /** `reclaim` asks the holder of an idle lease to drop the records that it can read again. */
  lease(user: string, reclaim?: () => void): MemoryLease {
    const holder = { user, reclaim, bytes: 0, isIdle: false }
    return {
      resize: bytes => this.#resize(holder, bytes),
      tryResize: bytes => this.#tryResize(holder, bytes),
      acquire: (bytes, signal) => this.#acquire(holder, bytes, signal),
    }
  }

  close(): void {
    this.#timer?.cancel()
  }

  #resize(holder: Holder, bytes: number): void {
    const growth = (bytes < COUNTED_BYTES_MIN ? 0 : bytes) - holder.bytes
    if (growth === 0) return
    holder.bytes += growth
    holder.isIdle = false
    this.#quota.add(holder.user, growth)
    if (holder.bytes > 0) this.#holders.add(holder)
    else this.#holders.delete(holder)
    if (growth < 0) for (const attempt of this.#waiting) attempt()
  }

  #tryResize(holder: Holder, bytes: number): boolean {
    const fits = bytes < COUNTED_BYTES_MIN || this.#hasRoom(holder, bytes)
    if (fits) this.#resize(holder, bytes)
    return fits
  }

  #hasRoom({ user, bytes: heldBytes }: Holder, bytes: number): boolean {
    const limit = this.#host.settings.value(LIMIT)
    const isOnlyLease = this.#quota.heldBy(user) === heldBytes
    return (
      (isOnlyLease && this.#quota.used - heldBytes < limit) ||
      this.#quota.allows(user, bytes - heldBytes, limit)
    )
  }

  async #acquire(holder: Holder, bytes: number, signal: AbortSignal): Promise<boolean> {
    this.#resize(holder, 0)
    if (signal.aborted) return false
    if (this.#tryResize(holder, bytes)) return true
    this.#host.recordLimitHit(LIMIT)
    this.#reclaimLater()
    return new Promise(resolve => {
      const end = () => {
        this.#waiting.delete(attempt)
        stopListening()
        resolve(holder.bytes > 0)
      }
      const attempt = () => this.#tryResize(holder, bytes) && end()
      this.#waiting.add(attempt)
      const stopListening = onAbort(signal, end)
    })
  }

  #reclaimLater(): void {
    if (this.#timer) return
    for (const holder of this.#holders) holder.isIdle = true
    const reclaim = () => {
      for (const holder of this.#holders) if (holder.isIdle && this.#waiting.size > 0) holder.reclaim?.()
      this.#timer = undefined
      if (this.#waiting.size > 0) this.#reclaimLater()
    }
    this.#timer = this.#host.clock.after(IDLE_MS, reclaim, 'delivery-memory')
  }
}

/**
 * As much again for the responses to polls that clients have not read yet. It is separate, because only such
 * a response frees the records that it is made of.
 */
export class PollResponseMemory extends DeliveryMemory {}

export function registerDeliveryMetrics(bus: Bus): void {
  const [records, responses] = [bus.part(DeliveryMemory), bus.part(PollResponseMemory)]
  const help = 'Memory used by records that the event bus has read but not yet delivered.'
  bus.host.metrics.gauge(
    'loggerhead_events_delivery_bytes',
    help,
    () => records.usedBytes + responses.usedBytes,
  )
}

/** The memory of a `Reader`, and of those that replace it after a refusal. */
export class ReaderMemory {
  readonly #host: BusHost
  readonly #lease: MemoryLease
  #retainedBytes = 0
  #refusedBytes = 0
  /** Memory that is kept for the records that were refused. It expires, because they may be gone. */
  #reservation: { readonly bytes: number; readonly untilMs: number } | undefined

  constructor(bus: Bus, user: string) {
    this.#host = bus.host
    this.#lease = bus.part(DeliveryMemory).lease(user)
  }

  /** Whether the reader has a response that it has not finished. */
  get isInUse(): boolean {
    return this.#retainedBytes > 0
  }

  /** Implements `PartitionFetcherOptions.mayRetain`. */
  readonly mayRetain = (bytes: number): boolean => {
    const reservation = this.#reservation
    this.#retainedBytes = bytes
    if (
      reservation &&
      bytes < reservation.bytes &&
      (bytes > 0 || this.#host.clock.mono() < reservation.untilMs)
    )
      return true
    this.#reservation = undefined
    if (this.#lease.tryResize(bytes)) return true
    this.#refusedBytes = bytes
    return false
  }

  /** Calls `read`, and again whenever its reader has ended for lack of memory and there is room now. */
  async run(signal: AbortSignal, read: () => Promise<void>): Promise<void> {
    try {
      await read()
      while (this.#refusedBytes > 0 && (await this.#lease.acquire(this.#refusedBytes, signal))) {
        this.#reservation = { bytes: this.#refusedBytes, untilMs: this.#host.clock.mono() + IDLE_MS }
        this.#refusedBytes = 0
        await read()
      }
    } finally {
      this.#lease.resize(0)
    }
  }
}
