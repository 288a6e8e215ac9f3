/**
 * Decides how fast a group rebalances: when it computes a target assignment, and which heartbeat interval its
 * members get. Pure. docs/decisions/kafka-protocol.md has the reasons.
 *
 * A member learns of a change only from its next heartbeat. So the interval is short while the group changes,
 * and the configured one otherwise.
 */
import type { HeartbeatSettings } from '../group-settings.ts'

/** The Java client waits this long after each response anyway. */
const FAST_INTERVAL_MS = 100
/** The interval stays short for this long after a change, because changes seldom come alone. */
const FAST_PERIOD_MS = 3_000
/**
 * A large group that changes gets a longer interval, so that it sends at most this many heartbeats a second.
 */
const HEARTBEATS_PER_SECOND_MAX = 2_000
/** Kafka's interval, for which clients are made. */
export const KAFKA_INTERVAL_MS = 5_000
/**
 * librdkafka uses the interval as the timeout of its next heartbeat, and learns no other while that times
 * out. So the interval must cover this many appends, and this many round trips.
 */
const APPENDS_PER_INTERVAL = 4
const ROUND_TRIPS_PER_INTERVAL = 2

/**
 * A computation that can take too long for one turn of the event loop. It yields after each small step, and
 * its caller decides when it goes on.
 */
export type SlicedWork<Result = void> = Generator<void, Result, void>

/**
 * Limits work that can wait to a share of the time. It is a token bucket: after a pause, a burst of
 * `BURST_MS` is allowed.
 */
export class DutyCycle {
  readonly #factor: number
  /** Time on the monotonic clock from which more work is allowed. */
  readyAt = Number.NEGATIVE_INFINITY

  /** `share` is the part of the time that the work may take, between 0 and 1. */
  constructor(share: number) {
    this.#factor = 1 / share
  }

  charge(begun: number, ended: number): void {
    const from = Math.max(this.readyAt, begun - BURST_MS * this.#factor)
    this.readyAt = from + Math.min(ended - begun, CHARGE_MS_MAX) * this.#factor
  }
}

const BURST_MS = 5
/** No step takes longer, unless the whole process was paused. */
const CHARGE_MS_MAX = 500

export interface GroupActivity {
  readonly members: number
  /** Time since the group last changed. 0 for a member that waits for others. */
  readonly quietMs: number
  /** How long appends to the coordinator's log take at the moment. */
  readonly appendMs: number
  readonly roundTripMs: number
}

/** Returns the time after which a member shall send its next heartbeat, in whole milliseconds. */
export function heartbeatIntervalOf(
  { heartbeatIntervalMs, sessionTimeoutMs }: HeartbeatSettings,
  { members, quietMs, appendMs, roundTripMs }: GroupActivity,
): number {
  const fastMs = Math.max(FAST_INTERVAL_MS, (1_000 * members) / HEARTBEATS_PER_SECOND_MAX)
  // Kafka's interval switches the short one off. That is the remedy for links that stall now and then.
  const isFast = quietMs < FAST_PERIOD_MS && heartbeatIntervalMs < KAFKA_INTERVAL_MS
  const wantedMs = isFast ? Math.min(fastMs, heartbeatIntervalMs) : heartbeatIntervalMs
  const responseMs = APPENDS_PER_INTERVAL * appendMs + ROUND_TRIPS_PER_INTERVAL * roundTripMs
  const safeMs = Math.min(responseMs, KAFKA_INTERVAL_MS)
  return Math.ceil(Math.min(Math.max(wantedMs, safeMs), sessionTimeoutMs / 2))
}
