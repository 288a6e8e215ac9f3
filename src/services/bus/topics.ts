/** The internal topic of the event bus. Like `definition`, this file is loaded by every start. */
import { PUSH_STATE_TOPIC } from '../../protocol/internal/topic-names.ts'
import type { ServiceTopic } from '../service.ts'

/** The subscriptions and the mirrors. The leader of a partition runs those that have their records in it. */
export const stateTopic = {
  kind: 'internal topic',
  name: PUSH_STATE_TOPIC,
  placement: 'some brokers',
  create: (_config, _hosts, brokers) => ({
    partitions: 6,
    replicationFactor: Math.min(3, brokers),
    configs: {
      'cleanup.policy': 'compact',
      'compression.type': 'producer',
      // A waiting retry has a copy of its event.
      'max.message.bytes': 32 << 20,
      // A new leader reads the whole log, and only finished segments are compacted.
      'segment.bytes': 16 << 20,
    },
  }),
} satisfies ServiceTopic
