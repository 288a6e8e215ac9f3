/**
 * The background work of a bucket's leader. All that it needs to know is in the log, so a new leader goes on
 * where the last one has stopped. A bucket without work has no timer.
 */
import type { Clock, Timer, TurnBudget } from '../../../base/clock.ts'
import type { Leadership } from '../../../blob-log/blob-log.ts'
import { PENDING_MS } from '../state/blobs.ts'
import { isS3Error } from '../state/errors.ts'
import { hasLetter } from '../state/keys.ts'
import { scopesOf } from '../state/lifecycle.ts'
import type { Bucket, BucketMachine } from '../state/machine.ts'

const RETRY_MS = 1_000
const RETRY_MS_MAX = 30_000
const LIFECYCLE_MS = 3_600_000

/** One kind of background work. It runs when the leadership begins. */
export interface Job {
  /** The work as the subject of a sentence in the log. */
  readonly name: string
  /** Returns the time in milliseconds after which the job must run, because a key has got a value. */
  delayAfter(key: Buffer): number | undefined
  /** Resolves with the time in milliseconds until the next run, or with undefined if no work is left. */
  run(bucket: Bucket, signal: AbortSignal): Promise<number | undefined>
}

export const sweeping: Job = {
  name: 'the sweep of garbage',
  delayAfter: key => (hasLetter(key, 'g') ? 50 : undefined),
  run: async bucket => ((await bucket.write('sweep', {})).hasSwept ? 0 : undefined),
}

export const discarding: Job = {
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
export function expiring(budget: TurnBudget): Job {
  return {
    name: 'the lifecycle',
    delayAfter: key => (key.toString('latin1') === 'slifecycle' ? RETRY_MS : undefined),
    async run(bucket, signal) {
      const scopes = scopesOf((await bucket.read('configuration', { kinds: ['lifecycle'] })).lifecycle ?? [])
      for (const scope of scopes) {
        let from: string | undefined
        do {
          await budget.pause()
          signal.throwIfAborted()
          from = (await bucket.write('expire', { ...scope, from })).next
        } while (from)
      }
      return scopes.length > 0 ? LIFECYCLE_MS : undefined
    },
  }
}

/** Deletes the topic of a closed bucket, in case the broker that has closed it has died. */
export const finishingDeletion: Job = {
  name: 'the deletion',
  delayAfter: key => (key.toString('latin1') === 'sclosed' ? RETRY_MS : undefined),
  async run(bucket) {
    if (await bucket.read('isClosed', {})) await bucket.delete()
    return undefined
  },
}

/** Runs a job for as long as a leadership lasts, one run at a time. After a failure it tries again. */
export function keepRunning(job: Job, leadership: Leadership<BucketMachine>, clock: Clock): void {
  const { log: bucket, signal, logger } = leadership
  let timer: Timer | undefined
  let dueAt = Infinity
  let isRunning = false
  let retryMs = RETRY_MS
  const arm = () => {
    timer?.cancel()
    if (isRunning || signal.aborted || dueAt === Infinity) return
    timer = clock.after(Math.max(0, dueAt - clock.mono()), () => void run(), 'bucket-upkeep')
  }
  const schedule = (delayMs: number | undefined) => {
    if (delayMs === undefined || clock.mono() + delayMs >= dueAt) return
    dueAt = clock.mono() + delayMs
    arm()
  }
  const run = async () => {
    isRunning = true
    dueAt = Infinity
    try {
      schedule(await job.run(bucket, signal))
      retryMs = RETRY_MS
    } catch (error) {
      if (signal.aborted || isS3Error(error, 'NoSuchBucket')) return
      const fields = { event: 'bucket-upkeep-failed', bucket: bucket.name, error: String(error) }
      logger.limited(`upkeep ${job.name}`, fields, `${job.name} of ${bucket.name} will be tried again`)
      schedule(retryMs)
      retryMs = Math.min(RETRY_MS_MAX, retryMs * 2)
    }
    isRunning = false
    arm()
  }
  leadership.watch(key => schedule(job.delayAfter(key)))
  signal.addEventListener('abort', arm)
  schedule(0)
}
