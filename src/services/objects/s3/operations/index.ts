/** The table of all operations. It drives the routing, the rights and the table in docs/reference/s3.md. */
import type { S3Operation } from '../operation.ts'
import { bucketSettingOperations } from './bucket-settings.ts'
import { bucketOperations } from './buckets.ts'
import { copyOperations } from './copies.ts'
import { downloadOperations } from './downloads.ts'
import { listingOperations } from './listings.ts'
import { multipartOperations } from './multipart.ts'
import { notificationOperations } from './notifications.ts'
import { objectOperations } from './objects.ts'
import { formOperations } from './post-object.ts'

export const OPERATIONS: readonly S3Operation[] = [
  ...bucketOperations,
  ...bucketSettingOperations,
  ...listingOperations,
  ...downloadOperations,
  ...objectOperations,
  ...formOperations,
  ...copyOperations,
  ...multipartOperations,
  ...notificationOperations,
]
