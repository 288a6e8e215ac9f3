/** Defines the requests and the responses of the subscriptions' routes. The tools use the same types. */

import * as v from 'valibot'
import { parseDuration } from '../../../base/quantities.ts'
import { integerBetween, topicName } from '../../api/input.ts'
import { filtersSchema } from '../events/event-filter.ts'

const DURATION = /^(\d{1,9})(ms|s|m|h|d)$/
const TIME = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d:\d\d)$/

/** Returns the milliseconds of a duration such as `5m`, or NaN. */
export function durationMsOf(text: string): number {
  return parseDuration(text) ?? Number.NaN
}

const duration = (least: string, most: string) => {
  const message = `a duration from ${least} to ${most}, in whole ms, s, m, h or d`
  const isWithin = (ms: number) => ms >= durationMsOf(least) && ms <= durationMsOf(most)
  return v.pipe(
    v.string(),
    v.regex(DURATION, message),
    v.check(text => isWithin(durationMsOf(text)), message),
  )
}
const count = integerBetween(0, Number.MAX_SAFE_INTEGER)

/** A union reports the message of a time for every text, so that message must name the other choices too. */
function timeOr<const Other extends v.GenericSchema>(other: Other, choices: string) {
  const message = `must be ${choices}, or a time such as 2026-03-01T12:00:00Z, no earlier than 1970`
  const isAfter1970 = v.check((text: string) => Date.parse(text) >= 0, message)
  return v.union([other, v.pipe(v.string(), v.regex(TIME, message), isAfter1970)], message)
}

export const subscriptionName = v.pipe(
  v.string(),
  v.regex(
    /^[A-Za-z0-9][\w.-]{0,99}$/,
    'a name consists of up to 100 letters, digits, ., _ and -, and starts with a letter or digit',
  ),
)

/** The body of a PUT. It replaces all fields, so one that is left out returns to its default. */
export const specSchema = v.strictObject({
  topics: v.pipe(v.array(topicName), v.minLength(1), v.maxLength(32)),
  sink: v.pipe(v.string(), v.maxLength(2_048)),
  filters: v.optional(filtersSchema, []),
  /** Where delivery begins in the topics that the subscription does not have yet. */
  from: v.optional(timeOr(v.picklist(['earliest', 'latest']), 'earliest, latest'), 'latest'),
  format: v.optional(v.picklist(['structured', 'binary', 'raw']), 'structured'),
  /** The pauses after the first, second and further failed attempts. */
  retry: v.optional(v.pipe(v.array(duration('1ms', '7d')), v.maxLength(50)), [
    '5s',
    '5m',
    '30m',
    '2h',
    '5h',
    '10h',
    '10h',
  ]),
  timeout: v.optional(duration('10ms', '5m'), '15s'),
  concurrency: v.optional(integerBetween(1, 256), 16),
  /** Requests per second. */
  rate: v.optional(v.nullable(v.pipe(v.number(), v.minValue(0.001), v.maxValue(1e6))), null),
  headers: v.optional(v.record(v.string(), v.string()), {}),
  ordering: v.optional(v.picklist(['none', 'partition']), 'none'),
  /** The default is `dlq.NAME`. Null drops the events that cannot be delivered. */
  deadLetterTopic: v.optional(v.nullable(topicName)),
})

/** Chooses records by time, or by offsets in one partition. `from` is included, and `to` is not. */
export const rangeSchema = v.strictObject({
  topic: v.optional(topicName),
  partition: v.optional(integerBetween(0)),
  /** The default is the oldest record. For a redrive, it is where the last one has ended. */
  from: v.optional(timeOr(count, 'an offset')),
  /** The default is the end. A replay never goes beyond what the subscription has read. */
  to: v.optional(timeOr(count, 'an offset')),
})

export const attemptSchema = v.object({
  /** The header `webhook-id`. */
  id: v.string(),
  topic: v.string(),
  partition: v.number(),
  offset: v.number(),
  /** 1 for the first attempt of an event. */
  attempt: count,
  time: v.string(),
  durationMs: count,
  /** 0 if there was no response. */
  status: count,
  /** The start of the response, or the reason why there was none. */
  response: v.string(),
})

const statusSchema = v.object({
  /** `blocked`: something else than the sink holds up events. `reason` explains all states but `active`. */
  state: v.picklist(['active', 'paused', 'circuit-open', 'blocked']),
  reason: v.nullable(v.string()),
  /** The id of the broker that delivers. */
  broker: v.number(),
  /** The records that wait for their first attempt, or for the filters. */
  backlog: count,
  /** The events that wait for another attempt. */
  retries: count,
  oldestEventAgeMs: v.nullable(count),
  delivered: count,
  failedAttempts: count,
  deadLetters: count,
  /** The events that have failed for good while `deadLetterTopic` was null. */
  dropped: count,
  /** The records that were deleted before the subscription had read them. */
  lost: count,
  filterErrors: count,
  /** The latest replay or redrive. It counts offsets, and is finished when `remaining` is 0. */
  job: v.nullable(v.object({ kind: v.picklist(['replay', 'redrive']), total: count, remaining: count })),
})

export const subscriptionSchema = v.object({
  name: v.string(),
  ...v.required(v.omit(specSchema, ['headers'])).entries,
  /** The values of `headers` are secret. */
  headerNames: v.array(v.string()),
  /** The user who has sent the latest PUT. Delivery has the rights of this user. */
  user: v.string(),
  /** Only in the response that creates the subscription. */
  secret: v.optional(v.string()),
  status: statusSchema,
})

export type SubscriptionInput = v.InferInput<typeof specSchema>
export type SubscriptionSpec = v.InferOutput<typeof specSchema>
export type ReplayRange = v.InferOutput<typeof rangeSchema>
export type DeliveryAttempt = v.InferOutput<typeof attemptSchema>
export type SubscriptionView = v.InferOutput<typeof subscriptionSchema>
export type PushStatus = SubscriptionView['status']
