/** Tells retention which events the subscriptions still need, whether they run, fail or are paused. */
import { positionsMethod } from '../../../protocol/internal/subscription-positions.ts'
import type { RemoteMethod } from '../core/remote.ts'
import type { EventOrigin } from '../events/cloud-event.ts'
import { workersAt } from '../state/worker-calls.ts'
import { cursorIdOf, positionOf, remainingOf } from './cursor.ts'
import type { SubscriptionRunner } from './subscription-runner.ts'
import { subscriptionKind } from './subscription-worker.ts'

export const subscriptionPositions: RemoteMethod = {
  register: bus =>
    bus.host.leaders.handle(positionsMethod, async ({ index }, topics) => {
      const ids = new Map(topics.map(([topicId, name]) => [name, topicId]))
      const workers = await workersAt(bus, subscriptionKind, index)
      return workers.flatMap(({ name, runner }) =>
        (runner?.definition.spec.topics ?? []).flatMap(topic => {
          const topicId = ids.get(topic)
          if (topicId === undefined) return []
          const partitions = bus.host.unchecked.findTopic(topic)?.partitions ?? []
          const offsets = partitions.map((_, partition) => neededFrom(runner!, { topic, topicId, partition }))
          return { name, topicId, offsets }
        }),
      )
    }),
}

/** A retry needs nothing, because `__push_state` has a copy of its event. */
function neededFrom({ definition, delivery: { cursors } }: SubscriptionRunner, place: EventOrigin): number {
  const [live, replay] = [cursors.get(cursorIdOf('live', place)), cursors.get(cursorIdOf('replay', place))]
  const offset = live ? positionOf(live) : (definition.starts[place.topicId]?.[place.partition] ?? 0)
  return replay && remainingOf([replay]) > 0 ? Math.min(offset, positionOf(replay)) : offset
}
