/** A second service. It has no state, and knows of the guestbook only its contract. */
import { endpoints } from '../../../src/services/endpoints.ts'
import type { ServiceDefinition } from '../../../src/services/service.ts'

export const badge = {
  name: 'badge',
  settings: { 'loggerhead.badge.listeners': endpoints('', { doc: 'Where badges are served.' }) },
  port: { name: 'badge', title: 'the badge service', setting: 'loggerhead.badge.listeners' },
  load: () => import('./badge.ts'),
} satisfies ServiceDefinition
