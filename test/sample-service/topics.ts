/** The internal topic of the guestbook. */
import type { ServiceTopic } from '../../src/services/service.ts'

export const countsTopic = {
  kind: 'internal topic',
  name: '__guestbook_counts',
  placement: 'some brokers',
  create: (_config, _hosts, brokers) => ({ partitions: 1, replicationFactor: Math.min(3, brokers) }),
  load: () => import('./counts.ts'),
} satisfies ServiceTopic
