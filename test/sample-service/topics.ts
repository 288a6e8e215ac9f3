/** The internal topic of the guestbook. */
import type { ServiceTopic } from '../../src/services/service.ts'

export const countsTopic = {
  kind: 'internal topic',
  name: '__guestbook_counts',
  placement: 'every broker',
  create: () => ({ partitions: 1 }),
  load: () => import('./counts.ts'),
} satisfies ServiceTopic
