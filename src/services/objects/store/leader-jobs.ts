/** The background work of a bucket's leader. */
import type { SchedulingGroup } from '../../../base/scheduling/scheduling-group.ts'
import type { LeaderJob as AnyJob } from '../../../blob-log/leader-job.ts'
import { hasLetter } from '../../../blob-log/records.ts'
import { PENDING_MS } from '../state/blobs.ts'
import { isS3Error } from '../state/errors.ts'
import { scopesOf } from '../state/lifecycle.ts'
import type { BucketMachine } from '../state/machine.ts'

const RETRY_MS = 1_000
const LIFECYCLE_MS = 3_600_000
/** After a long stop, the clock is trusted only after ten minutes. The broker may never run for an hour. */
const DOUBTED_MS = 330_000

export type BucketJob = AnyJob<BucketMachine>

export const abandonedBlobJob: BucketJob = {
  name: 'the search for abandoned uploads',
  delayAfter: key => (hasLetter(key, 'w') ? PENDING_MS : undefined),
  async run(bucket) {
    let page = await bucket.write('discardAbandoned', {})
    if (page.isEmpty) return undefined
    while (page.next) page = await bucket.write('discardAbandoned', { after: page.next })
    return PENDING_MS / 10
  },
}

/** Applies the lifecycle when it changes, and then every hour. A page without changes waits for no disk. */
export function lifecycleJob(budget: SchedulingGroup): BucketJob {
  return {
    name: 'the lifecycle',
    delayAfter: key => (key.toString('latin1') === 'slifecycle' ? RETRY_MS : undefined),
    async run(bucket, signal) {
      const scopes = scopesOf((await bucket.read('configuration', { kinds: ['lifecycle'] })).lifecycle ?? [])
      let delayMs = LIFECYCLE_MS
      for (const scope of scopes) {
        let from: string | undefined
        do {
          await budget.pause()
          signal.throwIfAborted()
          const { next, lagMs = 0 } = await bucket.write('expire', { ...scope, from })
          if (lagMs > LIFECYCLE_MS) delayMs = DOUBTED_MS
          from = next
        } while (from)
      }
      return scopes.length > 0 ? delayMs : undefined
    },
  }
}

/** Deletes the topic of a closed bucket, in case the broker that has closed it has died. */
export const bucketDeletionJob: BucketJob = {
  name: 'the deletion',
  delayAfter: key => (key.toString('latin1') === 'sclosed' ? RETRY_MS : undefined),
  async run(bucket) {
    if (await bucket.read('isClosed', {})) await bucket.delete()
    return undefined
  },
}

/** Lets a job end when its bucket is closed. */
export function untilClosed(job: BucketJob): BucketJob {
  return {
    name: job.name,
    delayAfter: key => job.delayAfter(key),
    run: (bucket, signal) =>
      job.run(bucket, signal).catch(error => {
        if (!isS3Error(error, 'NoSuchBucket')) throw error
        return undefined
      }),
  }
}
