/** The API of `loggerhead certificate`. It needs neither a listener for Kafka nor the console. */
import type { ServiceDefinition } from '../service.ts'

export const certificates = {
  name: 'certificates',
  settings: {},
  httpPaths: () => /^\/certificates(?:\/|$)/,
  load: () => import('./api.ts'),
} satisfies ServiceDefinition
