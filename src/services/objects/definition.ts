/**
 * The object store: Amazon's S3 API, with a blob log for each bucket. docs/internals/blob-log.md follows a
 * PUT through its parts.
 */
import type { ServiceDefinition } from '../service.ts'
import { settings } from './settings.ts'
import { bucketLogs } from './topics.ts'

export const objectStore = {
  name: 'objects',
  settings,
  port: {
    name: 's3',
    title: 'the object store',
    setting: 'loggerhead.s3.listeners',
    checksOrigins: true,
    hasSubdomains: true,
    localStep: 100,
    contents: 'S3',
    clients: 'objects',
    unavailable: {
      contentType: 'application/xml',
      body: '<Error><Code>ServiceUnavailable</Code><Message>The object store has failed.</Message></Error>',
    },
  },
  state: bucketLogs,
  load: () => import('./objects.ts'),
} satisfies ServiceDefinition
