/** The record of what the clients and sinks of the event bus have seen. An event is known by its number. */

export const SUBSCRIPTIONS = ['unordered', 'ordered'] as const
export type SubscriptionKind = (typeof SUBSCRIPTIONS)[number]

export interface Place {
  readonly partition: number
  readonly offset: number
}

export interface Publish {
  readonly event: number
  /** Whether the filter of the subscriptions selects it. */
  readonly matches: boolean
  /** Number of requests, which all have the same `Idempotency-Key`. */
  attempts: number
  /** Undefined until it is acknowledged. */
  place?: Place
}

/** A request that has reached a sink. */
export interface Delivery {
  readonly event: number
  readonly webhookId: string
  readonly isSigned: boolean
  readonly isAccepted: boolean
}

export interface Stream {
  readonly events: number[]
  connections: number
}

/** A committed record of the mirror. Its value is null if the key was deleted. */
export interface Change {
  readonly key: string
  readonly value: string | null
  readonly revision: number
}

export interface EventHistory {
  readonly publishes: Publish[]
  /** The records of the topic, in the order of each partition. */
  log: (Place & { readonly event: number })[]
  readonly streams: Stream[]
  /** The deliveries are in the order of their arrival. */
  readonly subscriptions: Record<SubscriptionKind, { readonly deliveries: Delivery[]; letters: number[] }>
  /** The keys with the mirror's prefix, after the last write. */
  keys: Record<string, string>
  changes: Change[]
  /** Responses and errors that a client may never get. */
  readonly errors: string[]
}

export function emptyHistory(): EventHistory {
  const subscriptions = {
    unordered: { deliveries: [], letters: [] },
    ordered: { deliveries: [], letters: [] },
  }
  return { publishes: [], log: [], streams: [], subscriptions, keys: {}, changes: [], errors: [] }
}

/** Counts what the rules are about. A run in which one of these is 0 proves less. */
export function countsOf({ publishes, streams, subscriptions, changes }: EventHistory) {
  const deliveries = Object.values(subscriptions).flatMap(({ deliveries }) => deliveries)
  return {
    events: publishes.filter(({ place }) => place).length,
    'repeated publishes': publishes.filter(({ attempts }) => attempts > 1).length,
    'resumed streams': streams.reduce((sum, { connections }) => sum + connections - 1, 0),
    'accepted webhooks': deliveries.filter(({ isAccepted }) => isAccepted).length,
    'failed webhooks': deliveries.filter(({ isAccepted }) => !isAccepted).length,
    'unordered dead letters': subscriptions.unordered.letters.length,
    'ordered dead letters': subscriptions.ordered.letters.length,
    'mirrored changes': changes.length,
  }
}
