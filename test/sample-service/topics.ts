/** The internal topics of the guestbook. */
import { FeatureLevel } from '../../src/cluster/metadata/feature-level.ts'
import type { ServiceTopic } from '../../src/services/service.ts'

export const countsTopic = {
  name: '__guestbook_counts',
  featureLevel: FeatureLevel.NUMBERED_CALLS,
  placement: 'every broker',
  create: () => ({ partitions: 1 }),
  load: () => import('./counts.ts'),
} satisfies ServiceTopic
