/**
 * Limits the heap that large requests take together while they are served. A decoded request and the objects
 * of its response are up to a hundred times larger than its frame, so the limit on frames cannot do that.
 *
 * Invariant: a request never waits here while it holds some of this memory, so there is no deadlock.
 */
import { FairQueue } from '../../base/collections/fair-queue.ts'

interface Waiter {
  readonly bytes: number
  readonly admit: () => void
}

export class WorkingMemory {
  readonly #bytesMax: number
  readonly #isAllowed: (bytes: number) => boolean
  readonly #waiting = new FairQueue<Waiter>()
  #bytes = 0

  /** `isAllowed` is a further condition for an amount. Call `admitWaiting` when it may have become true. */
  constructor(bytesMax: number, isAllowed: (bytes: number) => boolean = () => true) {
    this.#bytesMax = bytesMax
    this.#isAllowed = isAllowed
  }

  get waitingCount(): number {
    return this.#waiting.length
  }

  /** Takes `bytes` more for a request that then has `totalBytes`. Returns false if it would have to wait. */
  tryTake(bytes: number, totalBytes = bytes): boolean {
    if (this.#waiting.length > 0 || !this.#hasRoomFor(bytes) || !this.#isAllowed(totalBytes)) return false
    this.#bytes += bytes
    return true
  }

  /**
   * Calls `admit` when the memory has been taken. The result ends the wait, and returns false if it is late.
   */
  wait(flow: string, bytes: number, admit: () => void): () => boolean {
    const waiter = this.#waiting.push(flow, { bytes, admit })
    this.admitWaiting()
    return () => {
      const wasWaiting = this.#waiting.delete(flow, waiter)
      this.admitWaiting()
      return wasWaiting
    }
  }

  release(bytes: number): void {
    this.#bytes -= bytes
    this.admitWaiting()
  }

  admitWaiting(): void {
    while (this.#waiting.length > 0 && this.#hasRoomFor(this.#waiting.peek()!.bytes)) {
      const { bytes, admit } = this.#waiting.shift()!
      this.#bytes += bytes
      admit()
    }
  }

  /** A request that needs more than there is runs alone. */
  #hasRoomFor(bytes: number): boolean {
    return (this.#bytes === 0 || this.#bytes + bytes <= this.#bytesMax) && this.#isAllowed(bytes)
  }
}
