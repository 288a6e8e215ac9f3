/**
 * The jobs of a file system's leader: it sweeps the blocks of large files, and deletes old answers.
 *
 * Invariant: an answer stays for five minutes of one leader's monotonic clock, so no wall clock can end it.
 */
import type { Clock } from '../../base/clock.ts'
import type { BlobLeadership } from '../../blob-log/blob-log.ts'
import { type LeaderJob, runLeaderJob, sweepJob } from '../../blob-log/leader-job.ts'
import { hasLetter } from '../../blob-log/records.ts'
import type { FileSystem, FileSystemMachine } from './state/machine.ts'

const ANSWER_MS = 5 * 60_000

export function runFileSystemJobs(leadership: BlobLeadership<FileSystemMachine>, clock: Clock): void {
  runLeaderJob(sweepJob, leadership)
  runLeaderJob(expiry(clock), leadership)
}

/** Each run deletes the answers before the offset that the last run has noted. */
function expiry(clock: Clock): LeaderJob<FileSystemMachine> {
  let noted: { offset: number; dueAt: number } | undefined
  return {
    name: 'the deletion of old replies',
    delayAfter: key => (hasLetter(key, 'r') ? ANSWER_MS : undefined),
    async run(files, signal) {
      if (noted && clock.mono() < noted.dueAt) return noted.dueAt - clock.mono()
      if (noted) await forgetBefore(files, noted.offset, signal)
      noted = undefined
      if ((await files.read('findAnswers', { before: 0 })).last === undefined) return undefined
      const { offset } = await files.write('getOffset', {})
      noted = { offset, dueAt: clock.mono() + ANSWER_MS }
      return ANSWER_MS
    },
  }
}

async function forgetBefore(files: FileSystem, before: number, signal: AbortSignal): Promise<void> {
  let after: string | undefined
  do {
    signal.throwIfAborted()
    const { calls, last } = await files.read('findAnswers', { before, after })
    if (calls.length > 0) await files.write('forgetAnswers', { before, calls })
    after = last
  } while (after !== undefined)
}
