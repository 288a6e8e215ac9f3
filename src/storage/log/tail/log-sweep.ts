/**
 * The periodic work on the logs of a directory. It syncs the logs whose `flush.ms` has passed, and copies
 * records that are only in the journal to their segments. Checkpoints and a full tail cache copy them too
 * when they must; the sweep keeps their work small, and the segments' files up to date.
 *
 * The journal's synced write uses the same thread pool. If all logs wrote at once, it would wait for all of
 * them, and so would every producer. The logs therefore take turns (round robin). But the limit of the tail
 * cache comes first: while unwritten records exceed it, a sweep writes all logs, and more of them at a time.
 */
import { forEachConcurrently } from '../../../base/semaphore.ts'
import type { Journal } from '../../journal/journal.ts'
import type { PartitionLog } from '../partition-log.ts'
import type { TailCache } from '../tail-cache.ts'

/** Node's pool has four threads. */
const CONCURRENT_LOGS = 2
/** With thousands of busy partitions, each is written less often, and in larger pieces. */
const LOGS_PER_RUN = 128
/** A small write costs as much as a produce request, so a log with steady traffic skips most runs. */
const RUNS_BETWEEN_WRITES = 10
/** A write needs several turns of the event loop, and the turns of a busy broker are long. */
const CONCURRENT_LOGS_URGENT = 64

export class LogSweep {
  readonly #logs: ReadonlyMap<string, PartitionLog>
  readonly #cache: TailCache
  /** Continues after the last log that had its turn. It also finds the logs that were added since. */
  #cursor: Iterator<PartitionLog>
  #isWriting = false
  #run = 0
  /** The first run in which a log may have its next turn. */
  readonly #nextRuns = new WeakMap<PartitionLog, number>()

  constructor(logs: ReadonlyMap<string, PartitionLog>, cache: TailCache) {
    this.#logs = logs
    this.#cache = cache
    this.#cursor = logs.values()
  }

  /** Writes the next logs, unless the last run has not ended. A log whose write fails gets another turn. */
  async writeOut(): Promise<void> {
    if (this.#isWriting) return
    this.#isWriting = true
    this.#run++
    await forEachConcurrently(CONCURRENT_LOGS, this.#nextLogs(), async log => {
      if (!this.#cache.isOverfull) await this.#write(log)
    })
    if (this.#cache.isOverfull)
      await forEachConcurrently(CONCURRENT_LOGS_URGENT, this.#logs.values(), log => this.#write(log))
    this.#isWriting = false
  }

  async #write(log: PartitionLog): Promise<void> {
    const rest = () => this.#nextRuns.set(log, this.#run + RUNS_BETWEEN_WRITES)
    if (needsWrite(log)) await log.writeOut().then(rest, () => {})
    this.#cache.evict()
  }

  /** Syncs each log whose `flush.ms` has passed at `nowMono`. */
  async syncDue(nowMono: number, journal: Journal): Promise<void> {
    for (const log of this.#logs.values()) {
      if (log.isClosed || log.damage || !log.isSyncDue(nowMono)) continue
      await log.sync()
      await journal.sync()
    }
  }

  #nextLogs(): PartitionLog[] {
    const logs: PartitionLog[] = []
    for (let left = this.#logs.size; left > 0 && logs.length < LOGS_PER_RUN; left--) {
      let next = this.#cursor.next()
      if (next.done) {
        this.#cursor = this.#logs.values()
        next = this.#cursor.next()
      }
      const log: PartitionLog = next.value
      if (needsWrite(log) && this.#run >= (this.#nextRuns.get(log) ?? 0)) logs.push(log)
    }
    return logs
  }
}

function needsWrite(log: PartitionLog): boolean {
  return !log.isClosed && !log.damage && log.unwrittenBytes > 0
}
