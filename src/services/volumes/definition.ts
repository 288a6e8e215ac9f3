/** Volumes: replicated disks that are served over NBD, with a blob log for each. */
import type { ServiceDefinition } from '../service.ts'
import { settings } from './settings.ts'
import { volumeLogs } from './topics.ts'

export const volumes = {
  name: 'volumes',
  settings,
  port: {
    name: 'volumes',
    title: 'NBD',
    setting: 'loggerhead.volumes.listeners',
    scheme: 'nbd',
    contents: 'volumes',
    clients: 'volumes',
  },
  httpPaths: /^\/volumes(?:\/|$)/,
  state: volumeLogs,
  load: () => import('./volumes.ts'),
} satisfies ServiceDefinition
