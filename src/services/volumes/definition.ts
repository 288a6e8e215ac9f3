/** Volumes: replicated disks that are served over NBD, with a blob log for each. */
import type { ServiceDefinition } from '../service.ts'
import { settings } from './settings.ts'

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
  blobLog: { prefix: '__volume.', noun: 'volume' },
  load: () => import('./volumes.ts'),
} satisfies ServiceDefinition
