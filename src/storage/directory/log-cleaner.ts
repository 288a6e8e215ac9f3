/**
 * Compacts logs in the background, one at a time. Each round searches all log directories, and cleans the log
 * with the largest share of uncleaned bytes. If no log needs cleaning, the next round begins after
 * `log.cleaner.backoff.ms`.
 *
 * - Only segments before the position of the last checkpoint are rewritten. The active segment is never
 *   rewritten.
 * - A blob log knows itself which records are garbage, and its `LogCollector` rewrites it in the cleaner's
 *   turn.
 * - Other logs also lose the records below their start that share a segment with later ones.
 * - Later rounds pass over a segment in which a round has found damage. If a log cannot be cleaned even then,
 *   the cleaner logs this once, and skips the log until it is repaired, or until the next start.
 * - A log with the broker's own state is also compacted when its `CompactionDeadline` says so.
 * - On a full disk, a compacted log does not wait for its dirty ratio, nor for the end of its active segment.
 * - The cleaner works for `SLICE_MS` milliseconds at a time, and then rests twice as long. It therefore never
 *   takes more than a third of the event loop's time, except in `cleanNow`, for which a test waits.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import { hasCode } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import type { RetentionClock } from '../../base/retention-clock.ts'
import { SchedulingGroup } from '../../base/scheduling/scheduling-group.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { BATCH_HEADER_BYTES, baseOffsetOf, isControl, maxTimestampOf } from '../../protocol/record-batch.ts'
import { isPastDeleteHorizon, type KeptTombstones } from '../log/compaction/cleaner-batch.ts'
import { type CleaningOptions, type CleaningResult, cleanLog } from '../log/compaction/cleaner-run.ts'
import {
  type CleaningPlan,
  isDueForCleaning,
  pickDirtiest,
  planCleaning,
} from '../log/compaction/compaction.ts'
import { CompactionDeadline } from '../log/compaction/compaction-deadline.ts'
import { OffsetMap } from '../log/compaction/offset-map.ts'
import { CleaningStoppedError, NoRoomError, type RewriteOptions } from '../log/compaction/segment-rewriter.ts'
import { StartEraser } from '../log/compaction/start-eraser.ts'
import type { LogEnvironment } from '../log/log-environment.ts'
import { type LogSegment, SegmentGoneError } from '../log/log-segment.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { readLargestTimestamp } from '../log/retention.ts'
import type { LogDirectory } from './log-directory.ts'

export interface LogCleanerOptions {
  directories: readonly LogDirectory[]
  clock: Clock
  time: RetentionClock
  logger: Logger
  backoffMs: number
  keyBytesMax: number
  /**
   * Returns the offset up to which every replica has stored the log. Tombstones from this offset on must be
   * kept. By default, this is the end of the durable records, which is correct for a partition with one
   * replica.
   */
  floorOf?: (log: PartitionLog) => number
  /** Returns true while topics must not be compacted. Blob logs still lose their garbage. */
  isPaused?: () => boolean
  /** Returns whether a log directory refuses producers for lack of space. */
  isFull?: (root: string) => boolean
}

/** Rewrites segments by other rules than those of compaction, such as the index of a blob log. */
export interface LogCollector {
  /**
   * Returns the work that is due now, if any. `untouchableFrom` is the base offset of the first segment that
   * must stay as it is. The work runs after a checkpoint, or not at all.
   */
  prepare(log: PartitionLog, untouchableFrom: number): Promise<CollectGarbage | undefined>
}

export type CollectGarbage = (
  environment: LogEnvironment,
  options: RewriteOptions & { floor: number },
) => Promise<CleaningResult>

/** On a full disk, an active segment with records is closed this often. */
const URGENT_ROLL_MS = 30_000
/** In a smaller log, the files of a new segment may take more space than compaction frees. */
const URGENT_BYTES_MIN = 256 << 10
const SLICE_MS = 1
const REST_RATIO = 2
/** A slice can seem very long, because the process was paused. Other work on the log waits for the round. */
const REST_MS_MAX = 200
/**
 * Number of bytes after which the cleaner rests, even if `SLICE_MS` has not passed on the clock. The clock
 * may be too coarse, and in tests it may not advance.
 */
const SLICE_BYTES = 1 << 20

/**
 * Thrown if the checkpoint before a cleaning fails. A checkpoint covers all logs of the directory, so the
 * failure does not mean that the log itself cannot be cleaned.
 */
class NoCheckpointError extends Error {
  override name = 'NoCheckpointError'

  constructor(cause: Error) {
    super(cause.message, { cause })
  }
}

interface Place {
  log: PartitionLog
  directory: LogDirectory
}

export class LogCleaner {
  readonly #options: LogCleanerOptions
  /** The setting `log.cleaner.backoff.ms`. A new value does not change a wait that has already begun. */
  backoffMs: number
  /**
   * The setting `log.cleaner.dedupe.buffer.size`. A new value does not change a compaction that has already
   * begun.
   */
  keyBytesMax: number
  /** The collectors of the logs with `isIndexed`, by the name of the log's folder. */
  readonly collectors = new Map<string, LogCollector>()
  readonly #startErasers = new WeakMap<PartitionLog, StartEraser>()
  readonly #deadlines = new WeakMap<PartitionLog, CompactionDeadline>()
  readonly #uncleanable = new WeakSet<PartitionLog>()
  /** How far the rounds have come in a log whose `cleanedTo` waits at a damaged segment. */
  readonly #pastDamage = new WeakMap<PartitionLog, number>()
  readonly #failedOn = new WeakSet<LogSegment>()
  readonly #rolledAt = new WeakMap<PartitionLog, number>()
  readonly #firstTimestamps = new WeakMap<LogSegment, number>()
  /** The directories in which a log was cleaned since the task last began. */
  #cleanedIn = new Set<LogDirectory>()
  #task: BackgroundTask | undefined
  /** A plan holds only until another round merges the segments. */
  readonly #rounds = new Semaphore(1)
  #running: Promise<boolean> | undefined
  #isClosed = false
  #endRest = () => {}
  #sliceStart = 0
  #sliceBytes = 0
  readonly counters = { rounds: 0, bytesBefore: 0, bytesAfter: 0, uncleanable: 0 }

  constructor(options: LogCleanerOptions) {
    this.#options = options
    this.backoffMs = options.backoffMs
    this.keyBytesMax = options.keyBytesMax
  }

  start(tasks: BackgroundTasks): void {
    this.#task = tasks.start('log-cleaner', { everyMs: () => Math.max(1, this.backoffMs) }, async () => {
      const earlier = this.#cleanedIn
      this.#cleanedIn = new Set()
      while (await this.run());
      // Only a checkpoint records the new guards, and an idle directory would write none.
      for (const directory of earlier.difference(this.#cleanedIn))
        if (!this.#isClosed && !directory.isOffline) await directory.checkpoint().catch(() => {})
    })
  }

  /** Begins the next round now, if the cleaner is started and waits for it. */
  wake(): void {
    if (!this.#running) this.#task?.schedule(0)
  }

  /**
   * Cleans the log that most needs cleaning. Returns true if the next round can follow immediately. Returns
   * false if no log needs cleaning, or if the cleaning has failed and must be tried again later.
   */
  run(): Promise<boolean> {
    if (this.#isClosed) return Promise.resolve(false)
    this.#running ??= this.#rounds
      .run(() => this.#runOnce())
      .finally(() => {
        this.#running = undefined
      })
    return this.#running
  }

  /**
   * Compacts the closed segments of a log without rests, whatever its dirty ratio, and also removes the
   * tombstones that are due. It ends at `endOffset`, which must not be above the last stable offset, or at
   * the first batch that is too young. `floor` takes the place of `floorOf`. Waits while the log is being
   * copied, and rejects if it cannot be compacted.
   */
  async cleanNow(
    log: PartitionLog,
    { endOffset, floor }: { endOffset: number; floor: number },
  ): Promise<void> {
    const { directories, clock, time } = this.#options
    const { minCompactionLagMs } = log.settings
    const isYoung = (buffer: Buffer, at: number) =>
      minCompactionLagMs > 0 &&
      !isControl(buffer, at) &&
      time.ageOf(maxTimestampOf(buffer, at)) < minCompactionLagMs
    const endsBefore = (buffer: Buffer, at: number) =>
      baseOffsetOf(buffer, at) >= endOffset || isYoung(buffer, at)
    const work = new SchedulingGroup(clock, 'background')
    const cleanUnlessPinned = async () => {
      // The last round finds no new keys. With `delete.retention.ms` of 0, it still removes tombstones.
      for (let before = -1; log.cleanedTo > before && log.segments.length > 1;) {
        before = log.cleanedTo
        log.requireUsable()
        const directory = directories.find(({ root }) => root === log.root)!
        const plan = {
          dirtyFrom: Math.max(log.startOffset, log.cleanedTo),
          dirtyTo: log.committedPlace.segment,
        }
        time.read()
        await log.takeTurn(() =>
          this.#clean({ log, directory }, (environment, options) =>
            this.#compact(log, environment, {
              ...options,
              plan,
              floor,
              endsBefore,
              pause: () => work.pause(),
            }),
          ),
        )
      }
      return !log.isPinned
    }
    do await log.whenUnpinned()
    while (!(await this.#rounds.run(cleanUnlessPinned)))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#task?.stop()
    this.#endRest() // its timer does not keep the process alive
    await this.#rounds.run(async () => {})
  }

  async #runOnce(): Promise<boolean> {
    const now = this.#options.time.read()
    const due: (CleaningPlan & Place)[] = []
    let hasCollected = false
    this.#beginSlice()
    for (const directory of this.#options.directories) {
      if (directory.isOffline) continue
      for (const log of [...directory.logs]) {
        if (this.#isClosed) return false
        const collector = this.#collectorOf(log)
        if (collector && (await this.#collect({ log, directory }, collector))) hasCollected = true
        const isFull = this.#options.isFull?.(directory.root) ?? false
        await this.#rollIfDue(log, isFull).catch(error => this.#report(log, directory, error))
        const plan = await this.#planFor(log, now).catch(error => this.#report(log, directory, error))
        if (plan && (isFull ? plan.dirtyBytes > 0 : this.#isDue(log, plan)))
          due.push({ ...plan, log, directory })
        await this.#pause(0)
      }
    }
    const candidate = pickDirtiest(due)
    if (!candidate) return hasCollected
    return this.#try(candidate, (environment, options) =>
      this.#compact(candidate.log, environment, { ...options, plan: candidate }),
    )
  }

  #isDue(log: PartitionLog, plan: CleaningPlan): boolean {
    const { settings } = log
    const ages = { ageOf: this.#options.time.ageOf, deleteRetentionMs: settings.deleteRetentionMs }
    const mayRemove = ({ lastOffset, horizonMs }: KeptTombstones) =>
      !this.#pastDamage.has(log) && lastOffset < this.#floorOf(log) && isPastDeleteHorizon(horizonMs, ages)
    return isDueForCleaning(plan, settings) || (this.#deadlines.get(log)?.isDue(plan, mayRemove) ?? false)
  }

  #floorOf(log: PartitionLog): number {
    return this.#options.floorOf?.(log) ?? log.committedEnd
  }

  async #compact(
    log: PartitionLog,
    environment: LogEnvironment,
    options: Omit<CleaningOptions, 'keys' | 'nowMs' | 'ageOf'>,
  ): Promise<CleaningResult> {
    const { clock, time } = this.#options
    const repaired = log.damagedSegments.whenRepaired()
    let first: KeptTombstones | undefined
    const cleaned = await cleanLog(log, environment, {
      ...options,
      keys: new OffsetMap(this.keyBytesMax),
      // Timestamps in the log come from the wall clock, even if this clock may be wrong. `ageOf` corrects
      // the error when it computes the age of a timestamp.
      nowMs: clock.wall(),
      ageOf: time.ageOf,
      onKept: tombstones => {
        if (!first || tombstones.horizonMs < first.horizonMs) first = tombstones
      },
    })
    this.#deadlines.get(log)?.recordCompaction(first, cleaned.cleanedTo >= options.plan.dirtyTo)
    if (repaired) {
      this.#pastDamage.set(log, cleaned.cleanedTo)
      void repaired.then(() => this.#pastDamage.delete(log))
    }
    return cleaned
  }

  async #rollIfDue(log: PartitionLog, isFull: boolean): Promise<void> {
    const { isCompacted, isIndexed, hasDeadline, tier } = log.settings
    const now = this.#options.clock.mono()
    if (!isCompacted || isIndexed || tier || !this.#isCleanable(log) || log.replacing) return
    if (hasDeadline)
      await this.#deadlines.getOrInsertComputed(log, () => new CompactionDeadline(log, now)).advance(now)
    // A full disk refuses producers, so the active segment would never end, nor its tombstones take effect.
    if (!isFull || log.active!.sizeBytes === 0 || log.committedEnd < log.endOffset) return
    if (log.sizeBytes < URGENT_BYTES_MIN || now < (this.#rolledAt.get(log) ?? -Infinity) + URGENT_ROLL_MS)
      return
    this.#rolledAt.set(log, now)
    await log.rollEarly()
  }

  #collectorOf(log: PartitionLog): LogCollector | undefined {
    const { isIndexed, isBackground, tier } = log.settings
    if (isIndexed) return this.collectors.get(log.folder)
    // These move their start because the bucket, or a later part of the log, has the same data.
    if (tier || isBackground || log.startOffset === 0) return undefined
    return this.#startErasers.getOrInsertComputed(log, () => new StartEraser(log, this.#options.clock))
  }

  async #collect({ log, directory }: Place, collector: LogCollector): Promise<boolean> {
    if (!this.#isCleanable(log)) return false
    const collect = await collector
      .prepare(log, untouchableFrom(log))
      .catch(error => this.#report(log, directory, error))
    return collect ? this.#try({ log, directory }, collect) : false
  }

  #isCleanable(log: PartitionLog): boolean {
    const isOpen = !log.damage && !log.isClosed && !log.isPinned && !log.isTruncating
    return isOpen && log.active !== undefined && !this.#uncleanable.has(log)
  }

  /** Cleans a log in its turn. Returns whether the next round can follow immediately. */
  async #try({ log, directory }: Place, collect: CollectGarbage): Promise<boolean> {
    try {
      await log.takeTurn(() => this.#clean({ log, directory }, collect))
      return true
    } catch (error) {
      this.#report(log, directory, error)
      return !isPassing(error)
    }
  }

  /** Returns what a round would do with a log now, or undefined if it would pass it over. */
  planFor(log: PartitionLog): Promise<CleaningPlan | undefined> {
    return this.#planFor(log, this.#options.time.read())
  }

  async #planFor(log: PartitionLog, now: number): Promise<CleaningPlan | undefined> {
    const { settings } = log
    if (!settings.isCompacted || settings.isIndexed || log.segments.length < 2) return undefined
    // With two cleaners, a consumer could read an old value in the bucket, and miss its tombstone here.
    if (settings.tier || !this.#isCleanable(log)) return undefined
    if (this.#options.isPaused?.()) return undefined
    const sealed = log.segments.slice(0, -1)
    const { ageOf } = this.#options.time
    const needsTimes = settings.minCompactionLagMs > 0
    const needsFirstTimes = Number.isFinite(settings.maxCompactionLagMs)
    const segments: {
      baseOffset: number
      bytes: number
      largestTimestamp: number
      firstTimestamp: number
    }[] = []
    for (const segment of sealed) {
      const isKnownDamaged = log.damagedSegments.has(segment)
      const timestamp = needsTimes && !isKnownDamaged ? await readLargestTimestamp(log, segment) : undefined
      const isWhole = !log.damagedSegments.has(segment)
      segments.push({
        baseOffset: segment.baseOffset,
        bytes: segment.sizeBytes,
        largestTimestamp: timestamp === undefined ? -1 : now - ageOf(timestamp),
        firstTimestamp: needsFirstTimes && isWhole ? await this.#firstTimestampOf(log, segment) : -1,
      })
    }
    const deadline = this.#options.isFull?.(log.root) ? undefined : this.#deadlines.get(log)
    return planCleaning(
      {
        startOffset: log.startOffset,
        cleanedTo: this.#pastDamage.get(log) ?? log.cleanedTo,
        untouchableFrom: Math.min(untouchableFrom(log), deadline?.heldFrom ?? Infinity),
        segments,
        settings,
      },
      now,
    )
  }

  async #firstTimestampOf(log: PartitionLog, segment: LogSegment): Promise<number> {
    const known = this.#firstTimestamps.get(segment)
    if (known !== undefined) return known
    await log.writeOut() // a segment that was just closed may have no file yet
    const header = await segment.read(0, BATCH_HEADER_BYTES)
    const timestamp = header.length === BATCH_HEADER_BYTES ? maxTimestampOf(header, 0) : -1
    this.#firstTimestamps.set(segment, timestamp)
    return timestamp
  }

  /**
   * Writes a checkpoint, and then cleans one log. Without this checkpoint, the next start might look for
   * batches at the positions that they had before the compaction.
   */
  async #clean({ log, directory }: Place, collect: CollectGarbage): Promise<void> {
    const { logger, clock } = this.#options
    if (log.isClosed || log.isPinned || this.#isClosed) return
    log.isCleaning = true
    using cleanup = new DisposableStack()
    cleanup.defer(() => {
      log.isCleaning = false
    })
    const begun = clock.mono()
    log.markDirty()
    await directory.checkpoint().catch(error => {
      throw new NoCheckpointError(error)
    })
    this.#cleanedIn.add(directory)
    const cleaned = await collect(directory.environment, {
      floor: this.#floorOf(log),
      pause: bytes => this.#pause(bytes),
      isStopped: () => this.#isClosed,
    })
    this.#count(cleaned)
    logger.info(
      { event: 'compaction', partition: log.folder, ...cleaned, ms: Math.round(clock.mono() - begun) },
      `compacted ${log.folder} up to offset ${cleaned.cleanedTo}`,
    )
  }

  #count({ bytesBefore, bytesAfter }: CleaningResult): void {
    this.counters.rounds++
    this.counters.bytesBefore += bytesBefore
    this.counters.bytesAfter += bytesAfter
  }

  #beginSlice(): void {
    this.#sliceStart = this.#options.clock.mono()
    this.#sliceBytes = 0
  }

  #pause(bytes: number): Promise<void> | undefined {
    const { clock } = this.#options
    this.#sliceBytes += bytes
    const elapsed = clock.mono() - this.#sliceStart
    if (this.#sliceBytes < SLICE_BYTES && elapsed < SLICE_MS) return undefined
    return new Promise(resolve => {
      const proceed = () => {
        this.#beginSlice()
        resolve()
      }
      if (elapsed <= 0 || this.#isClosed) return clock.soon(proceed)
      const timer = clock.after(Math.min(elapsed * REST_RATIO, REST_MS_MAX), proceed, 'cleaner-rest')
      this.#endRest = () => {
        timer.cancel()
        resolve()
      }
    })
  }

  #report(log: PartitionLog, directory: LogDirectory, error: unknown): undefined {
    // Retention may remove a segment while a round is planned.
    const isOvertaken = error instanceof CleaningStoppedError || error instanceof SegmentGoneError
    const isExpected = isOvertaken || log.isClosed || this.#isClosed
    if (isExpected || directory.isOffline) return
    this.#task?.countFailure()
    const damaged = log.damagedSegments.report(error)
    const mayPass = damaged ? !this.#failedOn.has(damaged) : isPassing(error)
    if (damaged) this.#failedOn.add(damaged)
    if (!mayPass) {
      this.#uncleanable.add(log)
      this.counters.uncleanable++
      void log.damagedSegments.whenRepaired()?.then(() => {
        this.#uncleanable.delete(log)
        this.counters.uncleanable--
      })
    }
    const fields = { event: 'compaction-failed', partition: log.folder, error: String(error) }
    const { logger } = this.#options
    if (mayPass)
      logger.limited(`compaction ${directory.root}`, fields, 'compaction failed and will be retried')
    else logger.error(fields, `stopped compacting ${log.folder}: ${String(error)}`)
  }
}

/**
 * Returns whether the error has a temporary cause outside the log, such as a full disk. If so, the log is
 * cleaned in a later round.
 */
function isPassing(error: unknown): boolean {
  return error instanceof NoCheckpointError || error instanceof NoRoomError || hasCode(error, 'ENOSPC')
}

/**
 * Returns the base offset of the first segment that must not be compacted. Compaction must not touch the
 * active segment, records that are not durable yet, records of open transactions, or the segment in which the
 * next checkpoint will end.
 */
function untouchableFrom(log: PartitionLog): number {
  const { segments, committedEnd, committedPlace } = log
  const stable = log.producers.lastStableOffset(committedEnd)
  const bound = Math.min(log.active!.baseOffset, committedPlace.segment)
  let from = 0
  for (let i = 1; i < segments.length; i++) {
    const { baseOffset } = segments[i]!
    if (baseOffset <= bound && baseOffset <= stable) from = baseOffset
  }
  return from
}
