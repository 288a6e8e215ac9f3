/** The blob logs, one for each bucket. Like `definition`, this file is loaded by every start. */
import type { ServiceBlobLogs } from '../service.ts'
import type { BucketMachine } from './state/machine.ts'

export const bucketLogs: ServiceBlobLogs<BucketMachine> = {
  kind: 'blob logs',
  prefix: '__bucket.',
  noun: 'bucket',
}
