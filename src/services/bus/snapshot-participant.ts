/** Saves the workers of the bus for a snapshot of the cluster, and restores its subscriptions. */
import * as v from 'valibot'
import { KafkaError } from '../../protocol/errors.ts'
import { apiFailureOf } from '../api/failure.ts'
import type { Service } from '../service.ts'
import type { Bus } from './core/context.ts'
import { listMirrors } from './mirror/mirror-routes.ts'
import { restoreSubscription, saveSubscriptions } from './push/routes.ts'
import { subscriptionSnapshotSchema } from './push/subscription-snapshot.ts'

export function snapshotParticipantOf(bus: Bus): NonNullable<Service['snapshotParticipant']> {
  return {
    async save(withSecrets) {
      const subscriptions = await saveSubscriptions.call(bus, { withSecrets })
      // Before the key-value store is back, a mirror would delete all keys of its restored topic.
      const leftOut = (await listMirrors.call(bus, {})).map(
        ({ name, prefix, topic }) =>
          `the mirror ${name} from the prefix "${prefix}" to ${topic}; create it again when the key-value store is back`,
      )
      return {
        subscriptions: subscriptions.sort((a, b) => (a.name < b.name ? -1 : 1)),
        leftOut: leftOut.sort(),
      }
    },
    async restore(json) {
      const parsed = v.safeParse(v.pipe(v.string(), v.parseJson(), subscriptionSnapshotSchema), json, {
        abortEarly: true,
      })
      if (!parsed.success) throw new KafkaError('INVALID_REQUEST', 'it is not a saved subscription')
      return restoreSubscription(bus, parsed.output).catch(error => {
        throw new KafkaError('INVALID_REQUEST', apiFailureOf(error, bus.host).message)
      })
    },
  }
}
