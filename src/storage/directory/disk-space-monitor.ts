/**
 * Watches the free space of the log directories, and decides whether producers may write.
 *
 *   free space   what happens
 *   < 20 %, and  a warning is logged once (loggerhead.disk.alert.ratio and loggerhead.disk.alert.bytes)
 *   < 20 GiB
 *   < 2 R        producers are slowed down: the less space is left, the longer they wait
 *   < R          producers get KAFKA_STORAGE_ERROR, and retention runs immediately and then every five
 *                seconds; fetches and deletions continue
 *   < R / 8      committed offsets are refused too. The remaining space is kept for the metadata log and for
 *                checkpoints. Deletions write to both, so without this space nothing could be deleted
 *
 * R is the reserve: the smaller of loggerhead.disk.reserve.bytes and the part of the disk that
 * loggerhead.disk.reserve.ratio defines. Writes are allowed again when free space is 10 % above the threshold
 * that stopped them. Until the free space of a directory has been read for the first time, writes to it are
 * not limited. If the free space cannot be read later, its last known value remains in effect.
 *
 * The broker checks the free space every second. A fast disk can write more than the reserve in one second.
 * So the broker also counts the bytes that producers write, and runs an additional check whenever they have
 * written a sixteenth of the reserve.
 */
import type { BackgroundTask, BackgroundTasks } from '../../base/background-tasks.ts'
import type { Clock } from '../../base/clock.ts'
import type { Disk } from '../../base/disk.ts'
import type { Logger } from '../../base/logger.ts'
import { Subscribers } from '../../base/subscribers.ts'
import type { LogDirectory } from './log-directory.ts'

export interface DiskSpaceMonitorOptions {
  disk: Disk
  clock: Clock
  logger: Logger
  directories: readonly LogDirectory[]
  reserveBytes: number
  reserveRatio: number
  alertRatio: number
  /** While more than this is free, there is no alert, however large the used share is. */
  alertBytes: number
}

/** The free space of one log directory. */
export interface DirectorySpace {
  readonly root: string
  readonly availableBytes: number
  readonly totalBytes: number
  readonly reserveBytes: number
  readonly isAlerting: boolean
  /** Whether requests from producers are refused. */
  readonly isRefusing: boolean
}

const GIB = 2 ** 30
const POLL_MS = 1_000
/** Producers are slowed down while the free space is less than the reserve multiplied by this number. */
const THROTTLE_FROM = 2
/**
 * The broker checks the free space regularly, and also each time producers have written this fraction of the
 * reserve.
 */
const CHECK_SHARE = 1 / 16
/**
 * The smallest number of bytes that producers must write before an additional check of the free space runs.
 * If the reserve is small, such checks would otherwise run too often.
 */
const CHECK_BYTES_MIN = 256 << 10
const FREE_EVERY_MS = 5_000
/** If the free space is below this fraction of the reserve, committed offsets are refused too. */
const OWN_SHARE = 1 / 8
const RESUME_RATIO = 1.1
const THROTTLE_MS_MAX = 1_000
/**
 * An alert ends when the used part has fallen
 * below `alertRatio` by more than this margin. 0.02 means 2 % of the disk.
 */
const ALERT_MARGIN = 0.02

type State = { -readonly [K in keyof DirectorySpace]: DirectorySpace[K] } & {
  directory: LogDirectory
  isRefusingOwn: boolean
  isUnknown: boolean
  /** The number of bytes that producers have written since the last check. */
  writtenBytes: number
  /** The time at which `onFull` was last notified for this directory. */
  askedAt: number
}

/** Checks the free space of all log directories at intervals, and stores the results. */
export class DiskSpaceMonitor {
  /**
   * Notified when the free space of a directory falls below its reserve, and then every five seconds until
   * producers may write again. Subscribers should free space.
   */
  readonly onFull = new Subscribers<[root: string]>()
  readonly #options: DiskSpaceMonitorOptions
  readonly #states = new Map<string, State>()
  #task: BackgroundTask | undefined
  #polling: Promise<void> | undefined
  #throttleMs = 0
  #isClosed = false

  constructor(options: DiskSpaceMonitorOptions) {
    this.#options = options
    for (const directory of options.directories) {
      this.#states.set(directory.root, {
        directory,
        root: directory.root,
        availableBytes: Number.POSITIVE_INFINITY,
        totalBytes: Number.POSITIVE_INFINITY,
        reserveBytes: 0,
        isAlerting: false,
        isRefusing: false,
        isRefusingOwn: false,
        isUnknown: false,
        writtenBytes: 0,
        askedAt: Number.NEGATIVE_INFINITY,
      })
    }
  }

  get directories(): Iterable<DirectorySpace> {
    return this.#states.values()
  }

  /** Checks the free space of every directory, and then starts the regular checks. */
  async start(tasks: BackgroundTasks): Promise<void> {
    await this.poll()
    if (!this.#isClosed) this.#task = tasks.start('disk-space', { everyMs: POLL_MS }, () => this.poll())
  }

  close(): void {
    this.#isClosed = true
    this.#task?.stop()
  }

  /** Returns the reserve of a disk with this size. */
  reserveOf(totalBytes: number): number {
    const { reserveBytes, reserveRatio } = this.#options
    return Math.min(reserveBytes, Math.floor(totalBytes * reserveRatio))
  }

  /** Returns the free bytes beyond half of those that are kept for the metadata log and for checkpoints. */
  spareBytesOf(root: string): number {
    const { availableBytes = Infinity, reserveBytes = 0 } = this.#states.get(root) ?? {}
    return Math.max(0, availableBytes - (reserveBytes * OWN_SHARE) / 2)
  }

  find(root: string): DirectorySpace | undefined {
    return this.#states.get(root)
  }

  /**
   * Returns the reason why producers may not write to a log directory at the moment, or undefined if they
   * may.
   */
  refusalOf(root: string): string | undefined {
    const state = this.#states.get(root)
    return state?.isRefusing ? refusal(state) : undefined
  }

  /**
   * Counts bytes that a producer has written to a log directory. After a certain number of bytes, checks the
   * free space again.
   */
  wrote(root: string, bytes: number): void {
    const state = this.#states.get(root)
    if (!state) return
    state.writtenBytes += bytes
    const checkBytes = Math.max(CHECK_BYTES_MIN, state.reserveBytes * CHECK_SHARE)
    if (state.reserveBytes > 0 && state.writtenBytes >= checkBytes && !this.#polling) void this.poll()
  }

  /**
   * The time in milliseconds that producers must wait before their next request. It depends on the log
   * directory with the least space in relation to its reserve.
   */
  get throttleMs(): number {
    return this.#throttleMs
  }

  /**
   * Checks the free space of every directory now. If a check is already running, waits for that check
   * instead.
   */
  poll(): Promise<void> {
    this.#polling ??= this.#poll().finally(() => {
      this.#polling = undefined
    })
    return this.#polling
  }

  async #poll(): Promise<void> {
    for (const state of this.#states.values()) {
      try {
        state.writtenBytes = 0
        const { availableBytes, totalBytes } = await this.#options.disk.space(state.root)
        if (this.#isClosed) return
        this.#update(state, availableBytes, totalBytes)
      } catch (error) {
        this.#task?.countFailure()
        if (!state.isUnknown && !this.#isClosed) this.#reportUnknown(state, error)
      }
    }
    this.#throttleMs = Math.max(0, ...Array.from(this.#states.values(), throttleMsOf))
  }

  #update(state: State, availableBytes: number, totalBytes: number): void {
    state.isUnknown = false
    state.availableBytes = availableBytes
    state.totalBytes = totalBytes
    state.reserveBytes = this.reserveOf(totalBytes)
    this.#updateAlert(state)
    const wasRefusing = state.isRefusing
    state.isRefusing = isBelow(availableBytes, state.reserveBytes, wasRefusing)
    state.isRefusingOwn = isBelow(availableBytes, state.reserveBytes * OWN_SHARE, state.isRefusingOwn)
    state.directory.environment.full = state.isRefusingOwn ? refusal(state) : undefined
    if (state.isRefusing && !wasRefusing) this.#reportReserve(state)
    if (state.isRefusing) this.#askForSpace(state, !wasRefusing)
    if (!state.isRefusing && wasRefusing) {
      const fields = { event: 'disk-space-back', directory: state.root, availableBytes }
      this.#options.logger.info(fields, `producers can write to ${state.root} again`)
    }
  }

  #updateAlert(state: State): void {
    const used = state.totalBytes === 0 ? 0 : 1 - state.availableBytes / state.totalBytes
    const { alertRatio, alertBytes } = this.#options
    const wasAlerting = state.isAlerting
    const line = alertRatio - (wasAlerting ? ALERT_MARGIN : 0)
    // Producers must not be slowed down without a warning, even if the reserve is large.
    const bytes = Math.max(alertBytes, state.reserveBytes * THROTTLE_FROM)
    state.isAlerting = used >= line && isBelow(state.availableBytes, bytes, wasAlerting)
    if (!state.isAlerting || wasAlerting) return
    const { root, availableBytes, totalBytes } = state
    this.#options.logger.warn(
      { event: 'disk-nearly-full', directory: root, availableBytes, totalBytes },
      `the disk of ${root} is ${Math.round(used * 100)} % full: ${(availableBytes / GIB).toFixed(1)} GiB free`,
    )
  }

  #reportReserve(state: State): void {
    const { root, availableBytes, reserveBytes } = state
    this.#options.logger.error(
      { event: 'disk-reserve-reached', directory: root, availableBytes, reserveBytes },
      `${refusal(state)}: produce requests are rejected until space is freed`,
    )
  }

  /**
   * Notifies `onFull`, but at most every five seconds while the free space stays below the reserve. The call
   * is repeated because more records might have expired or been deleted since the last call.
   */
  #askForSpace(state: State, isNews: boolean): void {
    const now = this.#options.clock.mono()
    if (!isNews && now - state.askedAt < FREE_EVERY_MS) return
    state.askedAt = now
    this.onFull.notify(state.root)
  }

  #reportUnknown(state: State, error: unknown): void {
    state.isUnknown = true
    this.#options.logger.warn(
      { event: 'disk-space-unknown', directory: state.root, error: String(error) },
      `cannot determine the free space in ${state.root}; the limits on producers stay as they were`,
    )
  }
}

/**
 * Returns the delay in milliseconds. It grows from zero, when twice the reserve is free, to one second, when
 * only the reserve is free.
 */
function throttleMsOf({ availableBytes, reserveBytes }: State): number {
  if (reserveBytes === 0) return 0
  const missing = (THROTTLE_FROM * reserveBytes - availableBytes) / ((THROTTLE_FROM - 1) * reserveBytes)
  return Math.ceil(THROTTLE_MS_MAX * Math.max(0, Math.min(1, missing)))
}

function isBelow(availableBytes: number, line: number, wasBelow: boolean): boolean {
  return availableBytes < (wasBelow ? line * RESUME_RATIO : line)
}

function refusal({ root, availableBytes, reserveBytes }: State): string {
  return `${root} has ${availableBytes} bytes free, and its reserve is ${reserveBytes}`
}
