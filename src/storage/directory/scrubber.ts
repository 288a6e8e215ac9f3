/**
 * Reads all segments in the background, to find damage before the last good copy is lost. Nobody else reads
 * the old records of a follower.
 *
 * A pass over a log directory takes its logs in the order of their names, one segment at a time. How far it
 * has come is stored in a file, so a restart repeats at most ten seconds and one segment.
 * The scrubber only reports damage (`DamagedSegments`).
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { Logger } from '../../base/logger.ts'
import type { LogSegment } from '../log/log-segment.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { scrubSegment } from '../log/segment-verification.ts'
import type { LogDirectory } from './log-directory.ts'
import { readScrubProgress, type ScrubProgress, writeScrubProgress } from './scrub-progress.ts'

export interface ScrubberOptions {
  directories: readonly LogDirectory[]
  clock: Clock
  logger: Logger
  /** Time from the beginning of one pass to that of the next. With 0, there are no passes. */
  intervalMs: number
  bytesPerSecond: number
}

/** Time from the start to the first look for work, and between two looks. */
const IDLE_MS = 30_000
const SAVE_MS = 10_000
/** An urgent scrub vouches for a log this long after its end, or after the last question about it. */
const VOUCH_MS = 60_000
/** A smaller read counts as this many bytes, so that the throttle also limits the number of seeks. */
const READ_BYTES_MIN = 64 << 10
/** Tiny batches cost much time for few bytes. So the scrubber also rests four times as long as it works. */
const REST_RATIO = 4
const REST_MS_MAX = 100

export class Scrubber {
  readonly #options: ScrubberOptions
  /** Logs that do not wait for their turn. */
  readonly #urgent = new Map<PartitionLog, LogDirectory>()
  /** The logs that were urgent, and until when their scrub counts. */
  readonly #vouchedUntil = new WeakMap<PartitionLog, number>()
  #running: Promise<void> | undefined
  #sleep: { timer: Timer; end: () => void; isIdle: boolean } | undefined
  readonly #progress = new Map<LogDirectory, ScrubProgress>()
  #wokeAt = 0
  #upgradesGuard = false
  #isClosed = false
  /** Number of bytes that were read since the start. */
  bytes = 0

  constructor(options: ScrubberOptions) {
    this.#options = options
  }

  /** The passes over each directory, from the first look for work on. */
  get progress(): ReadonlyMap<LogDirectory, ScrubProgress> {
    return this.#progress
  }

  start(): void {
    this.#running = this.#run()
  }

  /** Scrubs a log next. Called when one of its replicas is damaged, because the others must then be good. */
  prioritize(log: PartitionLog): void {
    const directory = this.#options.directories.find(({ root }) => root === log.root)
    if (!directory || !this.#running) return
    this.#urgent.set(log, directory)
    this.#vouchedUntil.delete(log)
    if (this.#sleep?.isIdle) this.#wake()
  }

  /**
   * Returns whether a log has just been read whole, and otherwise prioritizes it. A caller that keeps asking,
   * because it waits for other brokers too, does not cause another read.
   */
  ensureScrubbed(log: PartitionLog): boolean {
    const now = this.#options.clock.mono()
    const isScrubbed = now < (this.#vouchedUntil.get(log) ?? -Infinity)
    if (isScrubbed) this.#vouchedUntil.set(log, now + VOUCH_MS)
    else this.prioritize(log)
    return isScrubbed
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#wake()
    await this.#running
  }

  async #run(): Promise<void> {
    const { directories, intervalMs } = this.#options
    const isOn = intervalMs > 0
    const idleMs = isOn ? Math.min(intervalMs, IDLE_MS) : IDLE_MS
    while (!this.#isClosed) {
      await this.#pause(this.#urgent.size > 0 ? 0 : idleMs, true)
      await this.#scrubUrgent()
      if (!this.#upgradesGuard) await this.#upgradeGuards()
      for (const directory of directories)
        if (isOn && this.#mayScrub(directory)) await this.#continuePass(directory)
    }
  }

  /** Does not wait for a pass, because the loss of a segment after a guard of version 1 goes unnoticed. */
  async #upgradeGuards(): Promise<void> {
    this.#upgradesGuard = true
    for (const directory of this.#options.directories)
      for (const log of directory.logs)
        for (const segment of log.segments.slice(0, -1))
          if (this.#mayScrub(directory) && (await segment.hasOpenEnd().catch(() => true)))
            await this.#scrubSegment(directory, log, segment)
  }

  #mayScrub({ isOffline }: LogDirectory): boolean {
    return !this.#isClosed && !isOffline
  }

  /** Ends the pass that was interrupted, or makes a new one if it is due. */
  async #continuePass(directory: LogDirectory): Promise<void> {
    const { clock, intervalMs } = this.#options
    const before = this.#progress.get(directory) ?? (await this.#load(directory))
    const age = clock.wall() - before.startedAt
    // A negative age means that the clock was set back.
    if (!before.next && age >= 0 && age < intervalMs) return
    const startedAt = before.next ? before.startedAt : clock.wall()
    const first = before.next ?? { folder: '', offset: 0 }
    const logs = [...directory.logs].filter(({ folder }) => folder >= first.folder)
    let savedAt = clock.mono()
    for (const log of logs.sort((a, b) => (a.folder < b.folder ? -1 : 1))) {
      for (const segment of [...log.segments]) {
        const next = { folder: log.folder, offset: segment.baseOffset }
        if (next.folder === first.folder && next.offset < first.offset) continue
        if (clock.mono() - savedAt >= SAVE_MS) {
          await this.#save(directory, { ...before, startedAt, next })
          savedAt = clock.mono()
        }
        await this.#scrubUrgent()
        await this.#scrubSegment(directory, log, segment)
        if (!this.#mayScrub(directory)) return
      }
    }
    await this.#save(directory, { startedAt, completedAt: clock.wall() })
  }

  async #load(directory: LogDirectory): Promise<ScrubProgress> {
    const stored = await readScrubProgress(directory.environment.disk, directory.root)
    if (stored) this.#progress.set(directory, stored)
    else await this.#save(directory, { startedAt: this.#options.clock.wall() })
    return this.#progress.get(directory)!
  }

  async #save(directory: LogDirectory, progress: ScrubProgress): Promise<void> {
    this.#progress.set(directory, progress)
    // If the disk is full, a restart repeats more of the pass.
    await writeScrubProgress(directory.environment.disk, directory.root, progress).catch(() => {})
  }

  async #scrubUrgent(): Promise<void> {
    for (const [log, directory] of this.#urgent) {
      let isRead = true
      for (const segment of [...log.segments])
        isRead = (await this.#scrubSegment(directory, log, segment)) && isRead
      this.#urgent.delete(log)
      if (isRead) this.#vouchedUntil.set(log, this.#options.clock.mono() + VOUCH_MS)
    }
  }

  /** Returns false if it is unknown whether the segment is intact. */
  async #scrubSegment(directory: LogDirectory, log: PartitionLog, segment: LogSegment): Promise<boolean> {
    if (this.#isClosed) return false
    try {
      const pace = (bytes: number) => this.#throttle(bytes)
      await scrubSegment(log, directory.environment, segment, pace, { upgradesGuard: this.#upgradesGuard })
      return true
    } catch (error) {
      if (this.#isClosed || !log.isUsable) return false
      const fields = { event: 'scrub-failed', segment: segment.path, error: String(error) }
      this.#options.logger.limited('scrub', fields, `could not scrub ${segment.path}: ${String(error)}`)
      return false
    }
  }

  async #throttle(bytes: number): Promise<void> {
    const { clock, bytesPerSecond } = this.#options
    const restMs = Math.min((clock.mono() - this.#wokeAt) * REST_RATIO, REST_MS_MAX)
    await this.#pause(Math.max((Math.max(bytes, READ_BYTES_MIN) / bytesPerSecond) * 1_000, restMs), false)
    if (this.#isClosed) throw new Error('the broker is shutting down')
    this.bytes += bytes
  }

  #pause(delayMs: number, isIdle: boolean): Promise<void> | undefined {
    if (this.#isClosed) return undefined
    return new Promise(end => {
      this.#sleep = { timer: this.#options.clock.after(delayMs, () => this.#wake(), 'scrubber'), end, isIdle }
    })
  }

  #wake(): void {
    this.#sleep?.timer.cancel()
    this.#sleep?.end()
    this.#sleep = undefined
    this.#wokeAt = this.#options.clock.mono()
  }
}
