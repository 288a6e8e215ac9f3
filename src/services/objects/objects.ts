/** Connects the parts of the object store. */
import type { Service, ServiceHost } from '../service.ts'
import type { settings } from './settings.ts'
import { type BucketMachine, bucketMachine } from './state/machine.ts'
import { discarding, finishingDeletion, keepRunning, sweeping } from './store/upkeep.ts'

export function open(host: ServiceHost<typeof settings>): Service<BucketMachine> {
  const jobs = [sweeping, discarding, finishingDeletion]
  return {
    blobMachine: bucketMachine,
    leadBlobLog(leadership) {
      for (const job of jobs) keepRunning(job, leadership, host.clock)
    },
  }
}
