/** The API of `loggerhead certificate`. It works even if no client can reach a Kafka listener. */
import type { ServiceDefinition } from '../service.ts'

export const certificates = {
  name: 'certificates',
  settings: {},
  httpPaths: /^\/certificates(?:\/|$)/,
  load: () => import('./api.ts'),
} satisfies ServiceDefinition
