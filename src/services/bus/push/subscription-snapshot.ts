/**
 * Converts a subscription to and from its entry in a snapshot of the cluster. Pure.
 *
 * Invariant: a saved position is before every unfinished event. The snapshot has no events, so the one that
 * waits longest for its retry decides, and the finished ones after it are sent again.
 */
import * as v from 'valibot'
import type { SavedSubscription } from '../../../tiering/format/cluster-snapshot.ts'
import { nonNegativeInteger } from '../../api/input.ts'
import { positionOf } from './cursor.ts'
import { type SubscriptionSpec, specSchema, subscriptionName } from './schemas.ts'
import { hiddenSinkOf, isHiddenSink } from './sink-secret.ts'
import type { SubscriptionRunner } from './subscription-runner.ts'

export const subscriptionSnapshotSchema = v.object({
  name: subscriptionName,
  positions: v.array(
    v.object({ topic: v.string(), partition: nonNegativeInteger, offset: nonNegativeInteger }),
  ),
  fields: v.object({
    spec: specSchema,
    principal: v.object({
      user: v.string(),
      userId: v.optional(v.string()),
      host: v.string(),
      proof: v.optional(v.string()),
    }),
    /** Whether the user had been neither deleted nor revoked. */
    canLogIn: v.boolean(),
    secret: v.optional(v.string()),
    paused: v.nullable(v.string()),
  }),
})

export type SubscriptionSnapshot = v.InferOutput<typeof subscriptionSnapshotSchema>

export function subscriptionSnapshotOf(
  { name, definition, delivery, ledger }: SubscriptionRunner,
  { withSecrets, canLogIn }: { withSecrets: boolean; canLogIn: boolean },
): SavedSubscription {
  const { spec, principal, secret } = definition
  const oldest = new Map<string, number>()
  for (const { cursorId, offset } of delivery.retries.values())
    oldest.set(cursorId, Math.min(offset, oldest.get(cursorId) ?? offset))
  const positions = [...delivery.cursors.values()].flatMap(cursor => {
    const { id, source, topic, partition } = cursor
    return source === 'live'
      ? { topic, partition, offset: Math.min(positionOf(cursor), oldest.get(id) ?? Infinity) }
      : []
  })
  const shown = withSecrets
    ? { spec, secret, paused: ledger.paused }
    : { spec: { ...spec, sink: hiddenSinkOf(spec.sink), headers: {} }, paused: lackOfSecrets(spec) }
  return {
    name,
    positions,
    fields: { ...shown, principal, canLogIn } satisfies SubscriptionSnapshot['fields'],
  }
}

/** A sink would refuse each event, until it has used up its attempts. */
function lackOfSecrets({ sink, headers }: SubscriptionSpec): string {
  const lost = Object.keys(headers).map(name => `the header ${name}`)
  if (isHiddenSink(hiddenSinkOf(sink))) lost.unshift("the sink's URL")
  const more =
    lost.length > 0 ? `, set ${lost.join(', ')} again (loggerhead subscription create --replace)` : ''
  return `it was restored without its secrets: give its sink a new secret (loggerhead subscription rotate)${more}, and resume it`
}
