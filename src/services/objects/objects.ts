/** Connects the parts of the object store. */

import { BufferPool } from '../../base/buffer-pool.ts'
import { OwnerQuota } from '../../base/owner-quota.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { runLeaderJob, sweepJob } from '../../blob-log/leader-job.ts'
import { implement } from '../contract.ts'
import type { Service, ServiceHost } from '../service.ts'
import { accessFor, controlOf } from './access.ts'
import { Buckets, UncheckedBuckets } from './contract.ts'
import { warnOfOwnEndpoint } from './own-endpoint.ts'
import { needsKeys } from './s3/auth/access-keys.ts'
import { S3Server } from './s3/server.ts'
import type { settings } from './settings.ts'
import { type BucketMachine, bucketMachine } from './state/machine.ts'
import { BlobWriter } from './store/blob-writer.ts'
import { abandonedBlobJob, bucketDeletionJob, lifecycleJob, untilClosed } from './store/leader-jobs.ts'
import { openRelays } from './store/relay.ts'
import { bucketLogs } from './topics.ts'

/** The memory for chunks that is kept between downloads. */
const DOWNLOAD_POOL_BYTES = 8 << 20

export const blobMachine = bucketMachine

export async function open(host: ServiceHost<typeof settings>): Promise<Service<BucketMachine>> {
  const buckets = await host.open(bucketLogs)
  const context = {
    host,
    buckets,
    blobWriter: new BlobWriter(host.random),
    downloads: new OwnerQuota(),
    downloadBuffers: new BufferPool(DOWNLOAD_POOL_BYTES),
    xmlParser: new Semaphore(1),
  }
  const server = new S3Server(context)
  void warnOfOwnEndpoint(host)
  const jobs = [sweepJob, abandonedBlobJob, lifecycleJob(host.backgroundWork), bucketDeletionJob]
  const relayFor = openRelays(host)
  return {
    http: request => server.respond(request),
    needsLogin: () => needsKeys(host),
    contracts: [
      implement(Buckets, caller => accessFor(context, caller)),
      implement(UncheckedBuckets, () => controlOf(context)),
    ],
    leadBlobLog(leadership) {
      for (const job of [...jobs, relayFor(leadership)]) runLeaderJob(untilClosed(job), leadership)
    },
  }
}
