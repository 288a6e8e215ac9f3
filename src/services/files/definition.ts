/** File systems: shared folders that are served over NFSv3, with a blob log for each. */
import type { ServiceDefinition } from '../service.ts'
import { settings } from './settings.ts'
import { fileSystemLogs } from './topics.ts'

export const files = {
  name: 'files',
  settings,
  port: {
    name: 'files',
    title: 'NFS',
    setting: 'loggerhead.files.listeners',
    scheme: 'nfs',
    contents: 'file systems',
    clients: 'file systems',
  },
  httpPaths: /^\/files(?:\/|$)/,
  state: fileSystemLogs,
  load: () => import('./files.ts'),
} satisfies ServiceDefinition
