/**
 * Reads whole logs on demand, so that a reassignment can remove their other copies. The scrubber would be too
 * slow for an operator who waits, and may be disabled.
 *
 * The logs take turns by segment, so a large one does not hold up the others. Corruption is reported like
 * that of any read (`DamagedSegments`).
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { LogSegment } from '../../storage/log/log-segment.ts'
import type { PartitionLog } from '../../storage/log/partition-log.ts'
import { scrubSegment } from '../../storage/log/segment-verification.ts'

export interface LogVerifierOptions {
  directories: readonly LogDirectory[]
  clock: Clock
  tasks: BackgroundTasks
}

const RETRY_MS = 1_000

export class LogVerifier {
  readonly #directories: readonly LogDirectory[]
  readonly #work: SchedulingGroup
  readonly #task: BackgroundTask
  /** The segments that are left of each log. */
  readonly #unread = new Map<PartitionLog, LogSegment[]>()

  constructor({ directories, clock, tasks }: LogVerifierOptions) {
    this.#directories = directories
    this.#work = new SchedulingGroup(clock, 'background')
    this.#task = tasks.create('log-verifier', {}, () => this.#verifyRound())
  }

  /** Verifies these logs, and forgets all others. A log that is in successive calls is read only once. */
  verify(logs: ReadonlySet<PartitionLog>): void {
    for (const log of this.#unread.keys()) if (!logs.has(log)) this.#unread.delete(log)
    for (const log of logs) {
      if (this.#unread.has(log)) continue
      this.#unread.set(log, [...log.segments])
      this.#task.schedule()
    }
  }

  /** Returns whether all batches of a log were read, and any corruption in them is repaired. */
  isIntact(log: PartitionLog): boolean {
    return this.#unread.get(log)?.length === 0 && log.isUsable && log.damagedSegments.isEmpty
  }

  close(): void {
    this.#task.stop()
    this.#unread.clear()
  }

  /** Reads one segment of each log. Returns the milliseconds until the next round, if one is needed. */
  async #verifyRound(): Promise<number | undefined> {
    let nextMs: number | undefined
    for (const [log, segments] of this.#unread) {
      if (segments.length === 0) continue
      const { environment } = this.#directories.find(({ root }) => root === log.root)!
      const isWanted = () => this.#unread.get(log) === segments
      const pace = () => (isWanted() ? this.#work.pause() : Promise.reject(new Error('no longer needed')))
      try {
        await scrubSegment(log, environment, segments.at(-1)!, pace)
        segments.pop()
        nextMs = 0
      } catch (error) {
        if (isWanted() && log.isUsable) this.#task.reportFailure(error)
        nextMs ??= RETRY_MS
      }
    }
    return nextMs
  }
}
