/** The question by which retention learns which events the subscriptions of the event bus still need. */
import { peerMethod } from '../peer-method.ts'

export interface SubscriptionPositions {
  readonly name: string
  readonly topicId: string
  /** The first unfinished offset of each partition. A partition that is missing begins at 0. */
  readonly offsets: readonly number[]
}

/** Asks a leader of `__push_state` for its subscriptions to some topics, given by their ids and names. */
export const positionsMethod = peerMethod<
  readonly (readonly [topicId: string, name: string])[],
  SubscriptionPositions[]
>('bus.subscription.positions', { idempotency: 'read-only' })
