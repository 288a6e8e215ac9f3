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

/** A condition for the events of a subscription. It has exactly one of these fields. */
export interface FilterCondition {
  /** Attributes with their values, such as `{ type: 'order.paid' }`. A record's key is `partitionkey`. */
  exact?: Record<string, string> | undefined
  prefix?: Record<string, string> | undefined
  suffix?: Record<string, string> | undefined
  all?: FilterCondition[] | undefined
  any?: FilterCondition[] | undefined
  not?: FilterCondition | undefined
  /** An expression in CEL, such as `data.total > 99`. */
  cel?: string | undefined
}

/** The options of `subscribe`. A duration is a text such as `100ms`, `5s`, `30m`, `2h` or `1d`. */
export interface SubscriptionOptions {
  /** The topics to deliver. They must exist. */
  topics: string[]
  /** The URL that gets each event with a POST. */
  sink: string
  /** Conditions that an event must all meet, such as `{ prefix: { type: 'order.' } }`. */
  filters?: FilterCondition[] | undefined
  /** The first event: `earliest`, `latest` (the default), or a time such as `2026-03-01T12:00:00Z`. */
  from?: string | undefined
  /** The form of a request. The default is a structured CloudEvent, and `raw` is only the value. */
  format?: 'structured' | 'binary' | 'raw' | undefined
  /** The pauses between the attempts. By default, there are seven, from 5 seconds to 10 hours. */
  retry?: string[] | undefined
  /** The time for one attempt. The default is `15s`. */
  timeout?: string | undefined
  /** The maximum number of requests at the same time. The default is 16. */
  concurrency?: number | undefined
  /** The maximum number of requests in a second. By default, there is none. */
  rate?: number | null | undefined
  /** Further headers for each request. */
  headers?: Record<string, string> | undefined
  /** With `partition`, an event waits until the one before it in its partition is finished. */
  ordering?: 'none' | 'partition' | undefined
  /** The topic for events that cannot be delivered. The default is `dlq.NAME`, and null drops them. */
  deadLetterTopic?: string | null | undefined
}

/** The state and the counters of a subscription. */
export interface SubscriptionStatus {
  /** With `circuit-open`, the sink is down. With `blocked`, something else holds up the events. */
  state: 'active' | 'paused' | 'circuit-open' | 'blocked'
  /** The reason for any state but `active`. */
  reason: string | null
  /** The id of the broker that delivers. */
  broker: number
  /** The number of records that wait for their first attempt. */
  backlog: number
  /** The number of events that wait for another attempt. */
  retries: number
  oldestEventAgeMs: number | null
  delivered: number
  failedAttempts: number
  deadLetters: number
  /** The number of events that have failed for good without a dead-letter topic. */
  dropped: number
  /** The number of records that were deleted before the subscription had read them. */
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
