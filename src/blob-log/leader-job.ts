/**
 * Runs the background work of a blob log's leader. A job keeps its progress in the log, so a new leader goes
 * on where the last one has stopped. A log without work has no timer.
 */
import type { BlobLeadership, BlobLog, BlobMachine, BlobTransaction } from './blob-log.ts'
import { hasLetter } from './records.ts'

const SWEEP_DELAY_MS = 50

/** One kind of background work. It runs when the leadership begins. */
export interface LeaderJob<Machine extends BlobMachine> {
  /** The work as the subject of a sentence in the log. */
  readonly name: string
  /** Returns the time in milliseconds after which the job must run, because a key has got a value. */
  delayAfter(key: Buffer): number | undefined
  /** Resolves with the time in milliseconds until the next run, or with undefined if no work is left. */
  run(log: BlobLog<Machine>, signal: AbortSignal): Promise<number | undefined>
}

/** A machine that notes its garbage under keys with the letter `g`, and deletes it in bounded steps. */
interface SweptMachine extends BlobMachine {
  readonly commands: { sweep(transaction: BlobTransaction, input: object): Promise<{ isDone: boolean }> }
}

/** Repeats the command `sweep` until no garbage is left. A short delay lets one step take many deletions. */
export const sweepJob: LeaderJob<SweptMachine> = {
  name: 'garbage collection',
  delayAfter: key => (hasLetter(key, 'g') ? SWEEP_DELAY_MS : undefined),
  run: async log => ((await log.write('sweep', {})).isDone ? undefined : 0),
}

/** Runs a job for as long as a leadership lasts, one run at a time. After a failure it tries again. */
export function runLeaderJob<Machine extends BlobMachine>(
  job: LeaderJob<Machine>,
  leadership: BlobLeadership<Machine>,
): void {
  const { log, tasks, signal, logger } = leadership
  const onFailure = (error: unknown) => {
    const fields = { event: 'blob-upkeep-failed', topic: log.topic, error: String(error) }
    logger.limited(`upkeep ${job.name}`, fields, `${job.name} of ${log.topic} will be retried`)
  }
  const task = tasks.start('blob-upkeep', { signal, onFailure }, () => job.run(log, signal))
  leadership.watch(key => task.schedule(job.delayAfter(key) ?? Infinity))
}
