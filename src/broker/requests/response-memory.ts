/**
 * Limits the memory that responses occupy in the whole broker. It counts the records that were read for
 * responses, and the bytes that clients have not received yet.
 *
 * A fetch reserves memory before it reads. Otherwise several fetches that start together would all use the
 * same free memory, and exceed the limit. When the memory is full, fetches still succeed, but slowly:
 *
 * - A response gets at most one share (256 KiB).
 * - A client with more than one share of unread responses gets no further response until it has read them.
 *
 * A batch is never split, and other responses cannot shrink at all, so usage can still grow with the number
 * of connections. Three further levels bound it:
 *
 *   overdrawn   4 × the limit    large requests and queries wait, and `slow-readers` closes stalled clients
 *   blocked     6 ×              fetches wait too
 *   critical    8 ×              the clients with the most unread bytes are closed at once
 *
 * A read from disk may find a batch of any size, whatever it has reserved. So each one needs the room of a
 * whole limit below the critical level: eight can run at a time, and fewer as the memory fills. Clients
 * take turns, so that the many connections of one cannot keep the others waiting.
 */
import { FairQueue } from '../../base/collections/fair-queue.ts'
import { flowOf } from './request-flow.ts'
import type { ClientSession } from './session.ts'

/** The largest size of a fetch response, in bytes, while the memory is full. */
export const FAIR_SHARE_BYTES = 256 << 10
/** The further levels are multiples of at least this size, because a few responses must fit below them. */
const LEVEL_BYTES_MIN = 16 << 20
const OVERDRAWN_LEVEL = 4
const BLOCKED_LEVEL = 6
const CRITICAL_LEVEL = 8

/** Memory that is reserved for a response while its records are being read. */
export interface ResponseReservation {
  readonly bytes: number
  /**
   * Replaces the reserved size with the size that the response really uses. The caller must call this method
   * exactly once, even if the read has failed.
   */
  settle(usedBytes: number): void
}

/** The connection for which records are read. */
type FetchingConnection = Pick<ClientSession, 'user' | 'clientHost' | 'isClosed' | 'onClose'>

/** Counts the response memory of the whole broker. */
export class ResponseMemory {
  readonly bytesMax: number
  #bytes = 0
  #reads = 0
  #isDraining = false
  readonly #waiting = new FairQueue<() => void>()
  /** Memory that unread responses hold without sending it. Above `bytesMax`, such responses are copied. */
  pinnedBytes = 0
  /** The number of times that the limit was exceeded. */
  timesExhausted = 0
  timesOverdrawn = 0
  /** Called when the memory is no longer overdrawn. */
  onRoom = () => {}
  /** Called when the memory becomes overdrawn or critical. */
  onPressure = () => {}
  readonly #levelBytes: number

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax
    this.#levelBytes = Math.max(bytesMax, LEVEL_BYTES_MIN)
  }

  get bytes(): number {
    return this.#bytes
  }

  get isExhausted(): boolean {
    return this.#bytes > this.bytesMax
  }

  get isOverdrawn(): boolean {
    return this.#bytes > OVERDRAWN_LEVEL * this.#levelBytes
  }

  get #isBlocked(): boolean {
    return this.#isDraining || this.#bytes > BLOCKED_LEVEL * this.#levelBytes
  }

  get isCritical(): boolean {
    return this.#bytes > CRITICAL_LEVEL * this.#levelBytes
  }

  /**
   * Lets fetches wait until the memory is no longer overdrawn. They could keep large requests waiting for
   * ever.
   */
  drain(): void {
    this.#isDraining = this.isOverdrawn
  }

  /**
   * Reserves memory for a read of at most `wantedBytes`, and returns the reservation, or a promise of it if
   * the read must wait for its turn.
   *
   * `isInMemory` returns whether the records are already in memory. It is called only if a read from disk
   * would have to wait. If `connection` closes meanwhile, the reservation is empty and allows no read.
   */
  reserve(
    wantedBytes: number,
    isInMemory: () => boolean,
    connection: FetchingConnection,
  ): ResponseReservation | Promise<ResponseReservation> {
    if (this.#mayRead) return this.#take(wantedBytes, 1)
    if (!this.#isBlocked && isInMemory()) return this.#take(wantedBytes, 0)
    return new Promise(resolve => {
      const flow = flowOf('', connection)
      const admit = () => {
        stopWatching()
        resolve(this.#take(wantedBytes, 1))
      }
      const waiter = this.#waiting.push(flow, admit)
      const stopWatching = connection.onClose(() => {
        if (connection.isClosed && this.#waiting.delete(flow, waiter)) resolve(this.#take(0, 0))
      })
    })
  }

  get #mayRead(): boolean {
    return this.#bytes < (CRITICAL_LEVEL - this.#reads) * this.#levelBytes && !this.#isBlocked
  }

  #take(wantedBytes: number, reads: 0 | 1): ResponseReservation {
    const bytes = Math.min(wantedBytes, Math.max(FAIR_SHARE_BYTES, this.bytesMax - this.#bytes))
    this.#reads += reads
    this.add(bytes)
    return {
      bytes,
      settle: usedBytes => {
        this.#reads -= reads
        this.add(usedBytes - bytes)
        this.#admitWaiting()
      },
    }
  }

  #admitWaiting(): void {
    while (this.#waiting.length > 0 && this.#mayRead) this.#waiting.shift()!()
  }

  /** Adds `bytes` to the memory in use. A negative number reduces it. */
  add(bytes: number): void {
    const { isExhausted: wasExhausted, isOverdrawn: wasOverdrawn, isCritical: wasCritical } = this
    this.#bytes += bytes
    if (this.isExhausted && !wasExhausted) this.timesExhausted++
    if (this.isOverdrawn && !wasOverdrawn) this.timesOverdrawn++
    if ((this.isOverdrawn && !wasOverdrawn) || (this.isCritical && !wasCritical)) this.onPressure()
    if (wasOverdrawn && !this.isOverdrawn) {
      this.#isDraining = false
      this.onRoom()
    }
    if (bytes < 0) this.#admitWaiting()
  }
}
