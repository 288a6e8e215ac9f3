/**
 * Applies retention to all logs in the background: moves log starts, deletes the segments before them, and
 * removes expired producers.
 *
 * A round has three steps, so that all logs of a directory need only one checkpoint:
 *
 * 1. Move the log starts. The event loop can do other work in between.
 * 2. Write a checkpoint for each directory.
 * 3. Rename the segments before the log starts, and delete them after `file.delete.delay.ms`. If the disk is
 *    nearly full, they are deleted immediately.
 *
 * If the broker stops before step 3 ends, the first round after the next start deletes the remaining files.
 */

import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import { hasCode, removeIfExists } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import type { RetentionClock } from '../../base/retention-clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { Semaphore } from '../../base/semaphore.ts'
import type { LogSegment } from '../log/log-segment.ts'
import { markSegmentsDeleted, removeDeletedSegments, segmentsBelowStart } from '../log/log-start.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { findExpiredSegments, type TierOffsets, timeToExpiry } from '../log/retention.ts'
import { findSegmentAt } from '../log/segment-search.ts'
import type { LogDirectory } from './log-directory.ts'

export interface RetentionOptions {
  directories: readonly LogDirectory[]
  clock: Clock
  time: RetentionClock
  logger: Logger
  /** The setting `log.retention.check.interval.ms`. */
  intervalMs: number
  /** Returns true while the settings of the logs may be outdated. Nothing expires then. */
  isPaused?: () => boolean
  /** Returns the offsets in the bucket, if the log is tiered. */
  tierOf?: (log: PartitionLog) => TierOffsets | undefined
}

/** The next steps of retention in one log. */
export interface RetentionForecast {
  /** The log start after the next round, if nothing changes until then. */
  readonly nextStartOffset: number
  /** Time until the oldest segment that this round keeps is too old. Null if that never happens. */
  readonly expiresInMs: number | null
  readonly nextRoundInMs: number
}

export class RetentionEnforcer {
  readonly #options: RetentionOptions
  readonly #firstSeen = new WeakMap<LogSegment, number>()
  readonly #removals = new Set<{ timer: Timer; paths: readonly string[] }>()
  /** Logs take turns, because a large file occupies a thread that the journal may need. */
  readonly #removing = new Semaphore(1)
  readonly #swept = new WeakSet<PartitionLog>()
  #task: BackgroundTask | undefined
  /** When the next round begins, on the monotonic clock. */
  #nextRoundAt = 0
  #running: Promise<void> | undefined
  #isClosed = false
  /** Number of removed segments, their size in bytes, and number of removed producers. */
  readonly counters = { segments: 0, bytes: 0, producers: 0 }

  constructor(options: RetentionOptions) {
    this.#options = options
  }

  /** Begins the rounds. The first one waits for `initialDelayMs`, but not for more than one interval. */
  start(tasks: BackgroundTasks, initialDelayMs: number): void {
    const { clock, intervalMs } = this.#options
    this.#task = tasks.start('retention', { everyMs: intervalMs }, async () => {
      await this.run()
      this.#nextRoundAt = clock.mono() + intervalMs
    })
    this.#task.schedule(initialDelayMs)
    this.#nextRoundAt = clock.mono() + Math.min(initialDelayMs, intervalMs)
  }

  /**
   * Applies retention to all logs. If this is already in progress, returns the promise of the running round.
   * `urgent` means that the disk is nearly full.
   */
  run({ urgent = false } = {}): Promise<void> {
    return this.#begin(urgent)
  }

  /** Runs a round for one log, after the round that is in progress, and after the log has been copied. */
  async runOn(log: PartitionLog): Promise<void> {
    while (this.#running || log.isPinned) await (this.#running ?? log.whenUnpinned())
    return this.#begin(false, log)
  }

  /** Tells what the next round will do with a log. Changes nothing. */
  async forecast(log: PartitionLog): Promise<RetentionForecast> {
    const { clock, time } = this.#options
    const nextRoundInMs = Math.max(0, Math.round(this.#nextRoundAt - clock.mono()))
    const firstSeen = (segment: LogSegment) => this.#firstSeen.get(segment) ?? clock.wall()
    time.read()
    const ageAtRound = (timestampMs: number) => time.ageOf(timestampMs) + nextRoundInMs
    const { startOffset } = await findExpiredSegments(log, ageAtRound, firstSeen, this.#options.tierOf?.(log))
    const oldest = findSegmentAt(log.segments, startOffset)
    const isKept = oldest !== undefined && startOffset < log.endOffset && log.settings.isDeleted
    const leftMs = isKept ? await timeToExpiry(log, oldest, time.ageOf, firstSeen) : Infinity
    const expiresInMs = leftMs < Number.MAX_SAFE_INTEGER ? Math.round(leftMs) : null
    return { nextStartOffset: startOffset, expiresInMs, nextRoundInMs }
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#task?.stop()
    for (const { timer } of this.#removals) timer.cancel()
    this.#removals.clear()
    await this.#running?.catch(() => {})
  }

  #begin(urgent: boolean, only?: PartitionLog): Promise<void> {
    if (this.#isClosed) return Promise.resolve()
    this.#running ??= this.#runOnce(urgent, only).finally(() => {
      this.#running = undefined
    })
    return this.#running
  }

  async #runOnce(urgent: boolean, only: PartitionLog | undefined): Promise<void> {
    this.#options.time.read()
    const { needsSaving } = this.#options.time
    if (urgent) await this.#removeAtOnce()
    for (const directory of this.#options.directories) {
      if (this.#isClosed || directory.isOffline) continue
      try {
        const logs = [...directory.logs].filter(log => !only || log === only)
        await this.#runDirectory(directory, logs, urgent)
        if (needsSaving && !this.#isClosed) await directory.checkpoint()
      } catch (error) {
        this.#report(directory, error)
      }
    }
  }

  async #runDirectory(
    directory: LogDirectory,
    logs: readonly PartitionLog[],
    urgent: boolean,
  ): Promise<void> {
    const { clock } = this.#options
    const withSegmentsToGo: PartitionLog[] = []
    const work = new SchedulingGroup(clock, 'background')
    for (const log of logs) {
      if (this.#isClosed) return
      if (log.damage || log.isClosed || log.isPinned) continue
      try {
        await this.#expire(log, directory, urgent)
      } catch (error) {
        log.damagedSegments.report(error)
        if (!log.isClosed) this.#report(directory, error, log)
      }
      if (segmentsBelowStart(log).length > 0) withSegmentsToGo.push(log)
      await work.pause()
    }
    if (withSegmentsToGo.length === 0) return
    // Only segments that are before the log start at this moment are deleted in this round, because the
    // checkpoint covers only them. Segments that expire later must wait for the next round.
    const gone = new Map(withSegmentsToGo.map(log => [log, new Set(segmentsBelowStart(log))]))
    for (const log of withSegmentsToGo) log.markDirty()
    await directory.checkpoint()
    for (const [log, segments] of gone) {
      if (this.#isClosed) return
      await log
        .takeTurn(() => this.#remove(log, directory, segments, urgent))
        .catch(error => {
          if (!log.isClosed) this.#report(directory, error, log)
        })
    }
  }

  async #expire(log: PartitionLog, directory: LogDirectory, urgent: boolean): Promise<void> {
    if (!this.#swept.has(log)) {
      await log.takeTurn(() => removeDeletedSegments(log, directory.environment))
      this.#swept.add(log)
    }
    if (this.#options.isPaused?.()) return
    const { ageOf } = this.#options.time
    this.counters.producers += log.producers.removeExpired(ageOf)
    if (log.isFollowing) return followRoll(log)
    const firstSeen = (segment: LogSegment) => this.#firstSeenOf(segment)
    const tier = this.#options.tierOf?.(log)
    const { startOffset, needsRoll } = await findExpiredSegments(log, ageOf, firstSeen, tier, urgent)
    if (log.isPinned || log.isClosed) return
    if (needsRoll && startOffset === log.endOffset) await log.rollEarly()
    if (startOffset <= log.startOffset || log.isPinned) return
    const from = log.startOffset
    await log.moveStart(startOffset)
    this.#options.logger.info(
      { event: 'retention', partition: log.folder, from, to: log.startOffset },
      `${log.folder} now starts at offset ${log.startOffset}${tier ? ' on the local disk' : ''}`,
    )
  }

  async #remove(
    log: PartitionLog,
    directory: LogDirectory,
    candidates: ReadonlySet<LogSegment>,
    urgent: boolean,
  ): Promise<void> {
    const gone = segmentsBelowStart(log)
    while (gone.length > 0 && !candidates.has(gone.at(-1)!)) gone.pop()
    const paths = await markSegmentsDeleted(log, directory.environment, gone)
    this.counters.segments += gone.length
    for (const { sizeBytes } of gone) this.counters.bytes += sizeBytes
    const delayMs = urgent ? 0 : log.settings.fileDeleteDelayMs
    if (delayMs === 0) return this.#removeFiles(paths)
    const removal = {
      paths,
      timer: this.#options.clock.after(
        delayMs,
        () => {
          this.#removals.delete(removal)
          void this.#removeFiles(paths)
        },
        'segment-removal',
      ),
    }
    this.#removals.add(removal)
  }

  async #removeAtOnce(): Promise<void> {
    const removals = [...this.#removals]
    this.#removals.clear()
    for (const { timer, paths } of removals) {
      timer.cancel()
      await this.#removeFiles(paths)
    }
  }

  /**
   * Deletes files. If a file cannot be deleted, the error is ignored: the file is deleted after the next
   * start, or together with its topic.
   */
  async #removeFiles(paths: readonly string[]): Promise<void> {
    const [directory] = this.#options.directories
    await this.#removing.run(async () => {
      for (const path of paths)
        if (!this.#isClosed) await removeIfExists(directory!.environment.disk, path).catch(() => {})
    })
  }

  #firstSeenOf(segment: LogSegment): number {
    // A time from a clock that was ahead would keep the segment, and all after it, until that time has come.
    const since = Math.min(this.#firstSeen.get(segment) ?? Infinity, this.#options.clock.wall())
    this.#firstSeen.set(segment, since)
    return since
  }

  #report(directory: LogDirectory, error: unknown, log?: PartitionLog): void {
    if (this.#isClosed || directory.isOffline) return
    this.#task?.countFailure()
    const { root } = directory
    const fields = {
      event: 'retention-failed',
      directory: root,
      partition: log?.folder,
      error: String(error),
    }
    const level = hasCode(error, 'ENOSPC') ? 'warn' : 'error'
    this.#options.logger.limited(`retention ${root}`, fields, 'retention failed and will be retried', level)
  }
}

/**
 * Closes the active segment of a follower if the log start has moved into it. The leader rolls a segment
 * early to remove it, but its followers hear only of the new start. Theirs would stay until it is full.
 */
async function followRoll(log: PartitionLog): Promise<void> {
  const isChanging = log.isPinned || log.isTruncating || log.replacing || log.committedEnd < log.endOffset
  if (isChanging || !log.isUsable || !(log.settings.isDeleted || log.settings.tier)) return
  if (log.active && log.active.baseOffset < log.startOffset) await log.rollEarly()
}
