/** Tracks how much Kafka's clients use an event loop, and derives how short its turns should be for them. */

/** Time after a request for which another one is expected. */
const ACTIVE_MS = 250
/** The target for a turn while the clients need little time themselves. */
const TURN_MS_MIN = 1.75
/**
 * The target grows by this multiple of the recorded time, which is about half of what requests cost. So
 * clients that fill the event loop do not starve the services.
 */
const TURN_GROWTH = 4

export class ClientActivity {
  /** The sum of all recorded times. */
  busyMs = 0
  /**
   * The time of the last request. A thread that takes over this memory gives way to the same clients. It must
   * have the same monotonic clock.
   */
  lastMs: Float64Array = new Float64Array(new SharedArrayBuffer(Float64Array.BYTES_PER_ELEMENT)).fill(
    -Infinity,
  )

  /** Notes the start of a request, or the arrival of its records on a follower. */
  record(beganMs: number, endedMs: number): void {
    this.busyMs += endedMs - beganMs
    this.lastMs[0] = endedMs
  }

  isActive(nowMs: number): boolean {
    return nowMs - this.lastMs[0]! < ACTIVE_MS
  }

  /** Returns the target for a turn at whose beginning `busyMs` had the given value. */
  turnTargetMs(busyBeforeMs = this.busyMs): number {
    return TURN_MS_MIN + TURN_GROWTH * (this.busyMs - busyBeforeMs)
  }
}
