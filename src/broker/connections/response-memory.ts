/**
 * Limits the memory that responses occupy in the whole broker. It counts the records that were read for
 * responses, and the bytes that clients have not received yet.
 *
 * A fetch reserves memory before it reads. Otherwise several fetches that start together would all use the
 * same free memory, and exceed the limit. When the memory is full, fetches still succeed, but slowly:
 *
 * - A response gets at most one share (256 KiB).
 * - Only eight fetches read from disk at the same time.
 * - A client with more than one share of unread responses gets no further response until it has read them.
 *
 * Usage therefore exceeds the limit by at most one share per connection. A record batch is never split, so a
 * batch that is larger than a share counts with its full size.
 */
import { Queue } from '../../base/queue.ts'

/** The largest size of a fetch response, in bytes, while the memory is full. */
export const SHARE_BYTES = 256 << 10
/**
 * The number of fetches that may read from disk at the same time while the memory is full. Other fetches wait
 * for their turn.
 */
const SHARES_READ_MAX = 8
/** Fetches alone fill the memory, so `allowsWhole` refuses only at this multiple of the limit. */
const OVERDRAFT = 4

/** Memory that is reserved for a response while its records are being read. */
export interface Reservation {
  readonly bytes: number
  /**
   * Replaces the reserved size with the size that the response really uses. The caller must call this method
   * exactly once, even if the read has failed.
   */
  settle(usedBytes: number): void
}

/** Counts the response memory of the whole broker. */
export class ResponseMemory {
  readonly bytesMax: number
  #bytes = 0
  #sharesBeingRead = 0
  readonly #waiting = new Queue<() => void>()
  /** The number of times that the limit was exceeded. */
  timesExhausted = 0

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
  }

  get bytes(): number {
    return this.#bytes
  }

  get isExhausted(): boolean {
    return this.#bytes > this.bytesMax
  }

  /**
   * Reserves memory for a read of at most `wantedBytes`, and returns the reservation. If the response memory
   * is full, a read from disk might have to wait for its turn. The function then returns a promise of the
   * reservation.
   *
   * `isInMemory` returns whether the records are already in memory. It is called only if the response memory
   * is full.
   */
  reserve(wantedBytes: number, isInMemory: () => boolean): Reservation | Promise<Reservation> {
    const share = Math.min(wantedBytes, SHARE_BYTES)
    const free = this.bytesMax - this.#bytes
    if (share <= free) return this.#take(Math.min(wantedBytes, free), () => {})
    if (isInMemory()) return this.#take(share, () => {})
    const takeShare = () => this.#take(share, () => this.#passTurn())
    if (this.#sharesBeingRead < SHARES_READ_MAX) {
      this.#sharesBeingRead++
      return takeShare()
    }
    return new Promise(resolve => this.#waiting.push(() => resolve(takeShare())))
  }

  /** Returns whether a response that cannot be made smaller may take `bytes` now. */
  allowsWhole(bytes: number): boolean {
    return bytes <= SHARE_BYTES || this.#bytes <= OVERDRAFT * this.bytesMax
  }

  #take(bytes: number, settled: () => void): Reservation {
    this.add(bytes)
    return {
      bytes,
      settle: usedBytes => {
        this.add(usedBytes - bytes)
        settled()
      },
    }
  }

  #passTurn(): void {
    const next = this.#waiting.shift()
    if (next) next()
    else this.#sharesBeingRead--
  }

  /** Adds `bytes` to the memory in use. A negative number reduces it. */
  add(bytes: number): void {
    const wasExhausted = this.isExhausted
    this.#bytes += bytes
    if (this.isExhausted && !wasExhausted) this.timesExhausted++
  }
}
