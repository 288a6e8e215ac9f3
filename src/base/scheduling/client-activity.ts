/** Tracks how much Kafka's clients use an event loop, and derives how short its turns should be for them. */

/** Time after a request for which another one is expected. */
const ACTIVE_MS = 250
/** The target for a turn while the clients need little time themselves. */
const TURN_MS_MIN = 1.75
/** What requests cost, for each millisecond that is recorded. The rest comes after a read or a sync. */
const COST_FACTOR = 2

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

  /** Estimates the time that requests have taken since `busyMs` had the given value. */
  costMsSince(busyBeforeMs: number): number {
    return COST_FACTOR * (this.busyMs - busyBeforeMs)
  }

  /** Returns the target for a turn. It has room for what requests have cost in it, and as much for others. */
  turnTargetMs(costMs: number): number {
    return TURN_MS_MIN + 2 * costMs
  }
}
