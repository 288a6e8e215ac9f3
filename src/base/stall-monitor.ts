/**
 * Decides when a client has stopped reading an answer, or sending a request.
 *
 * It counts checks instead of time. So a pause of this process does not count against the client.
 */

/** Time in milliseconds between two checks. */
export const STALL_CHECK_MS = 2_000
/** Time in milliseconds that a client may stall while it holds memory that others need. */
const IN_THE_WAY_MS = 10_000
/** Time in milliseconds that a client may stall in a stream, which may keep a snapshot of the store. */
const STREAMING_MS = 60_000
/** Smallest number of bytes that count as progress. A byte now and then must not keep memory for days. */
const PROGRESS_BYTES = 16 << 10

export class StallMonitor {
  #position = 0
  #stalledMs = 0

  /** Whether the client must go if it holds memory that others need. */
  get isStalled(): boolean {
    return this.#stalledMs > IN_THE_WAY_MS
  }

  /** Returns whether a streamed request or answer must end. */
  isDead(afterMs = STREAMING_MS): boolean {
    return this.#stalledMs > afterMs
  }

  /** Notes whether the server waits for the client, and how many bytes the client has moved so far. */
  check(isWaiting: boolean, position: number): void {
    if (isWaiting && Math.abs(position - this.#position) < PROGRESS_BYTES) {
      this.#stalledMs += STALL_CHECK_MS
      return
    }
    this.#position = position
    this.#stalledMs = 0
  }
}
