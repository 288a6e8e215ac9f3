/**
 * Defines how the console and the helpers for tests use the event bus. They may import nothing else of it,
 * so its JSON is described here too. A test compares these types with the bus's schemas.
 *
 * Invariant: each call has the caller's rights and the bus's limits, as if it had come to the bus's port.
 */
import { type CancellableCaller, contract } from '../contract.ts'

export const EventBus = contract<BusAccess, CancellableCaller>('events')

export interface BusAccess {
  /**
   * Calls a route that takes and returns JSON, without a socket. `path` is what follows `/events/v1`. Rejects
   * with an `HttpError` that has `{"error":"…","message":"…"}`.
   */
  request<Result = void>(method: string, path: string, body?: object): Promise<Result>
}

/** A filter on the events of a subscription. Set exactly one of these fields. */
export interface FilterCondition {
  /** Attribute values to match, such as `{ type: 'order.paid' }`. A record's key is `partitionkey`. */
  exact?: Record<string, string> | undefined
  prefix?: Record<string, string> | undefined
  suffix?: Record<string, string> | undefined
  all?: FilterCondition[] | undefined
  any?: FilterCondition[] | undefined
  not?: FilterCondition | undefined
  /** A CEL expression, such as `data.total > 99`. */
  cel?: string | undefined
}

/** Options for `subscribe`. Durations are strings such as `100ms`, `5s`, `30m`, `2h` or `1d`. */
export interface SubscriptionOptions {
  /** The topics to deliver. They must exist. */
  topics: string[]
  /** The URL that receives each event as a POST request. */
  sink: string
  /** An event must match every filter, such as `{ prefix: { type: 'order.' } }`. */
  filters?: FilterCondition[] | undefined
  /** Where to start: `earliest`, `latest` (the default), or a time such as `2026-03-01T12:00:00Z`. */
  from?: string | undefined
  /** The request format. The default is a structured CloudEvent. `raw` sends only the record's value. */
  format?: 'structured' | 'binary' | 'raw' | undefined
  /** The delays between attempts. By default, there are seven, from 5 seconds to 10 hours. */
  retry?: string[] | undefined
  /** The timeout for each attempt. The default is `15s`. */
  timeout?: string | undefined
  /** The maximum number of concurrent requests. The default is 16. */
  concurrency?: number | undefined
  /** The maximum number of requests per second. By default, there is no limit. */
  rate?: number | null | undefined
  /** Additional headers to send with each request. */
  headers?: Record<string, string> | undefined
  /** With `partition`, each event waits until the previous one in its partition is finished. */
  ordering?: 'none' | 'partition' | undefined
  /** The topic for undeliverable events. The default is `dlq.NAME`. With null, they are dropped. */
  deadLetterTopic?: string | null | undefined
}

/** The state and counters of a subscription. */
export interface SubscriptionStatus {
  /** `circuit-open` means that the sink is down, and `blocked` that something else is holding up events. */
  state: 'active' | 'paused' | 'circuit-open' | 'blocked'
  /** The reason for any state other than `active`. */
  reason: string | null
  /** The ID of the broker that delivers the events. */
  broker: number
  /** The number of records waiting for their first attempt. */
  backlog: number
  /** The number of events waiting for a retry. */
  retries: number
  oldestEventAgeMs: number | null
  delivered: number
  failedAttempts: number
  deadLetters: number
  /** The number of events that failed permanently and had no dead-letter topic to go to. */
  dropped: number
  /** The number of records that were deleted before the subscription read them. */
  lost: number
  filterErrors: number
  /** The latest replay or redrive. It is finished when `remaining` is 0. */
  job: { kind: 'replay' | 'redrive'; total: number; remaining: number } | null
}

export interface DescribedSubscription extends Omit<SubscriptionOptions, 'headers'> {
  name: string
  headerNames: string[]
  /** The user with whose rights it delivers. */
  user: string
  /** Only in the response that creates the subscription. */
  secret?: string | undefined
  status: SubscriptionStatus
}

export interface DescribedAttempt extends Record<'partition' | 'offset' | 'attempt' | 'durationMs', number> {
  id: string
  /** Empty for a test event. */
  topic: string
  time: string
  /** 0 if there was no response. */
  status: number
  response: string
}

export interface ListedMirror extends Record<'name' | 'prefix' | 'topic', string> {
  status: { state: string; reason?: string | undefined; lag: number }
}
