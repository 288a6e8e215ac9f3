/**
 * Closes a connection if it has been idle for too long, if a request arrives too slowly, or if the client
 * does not read its responses.
 *
 * Delays that the broker causes do not count. If the broker pauses reading from a connection, the unfinished
 * request gets more time. While the client is throttled, no time limit applies.
 */
import type { Clock, Timer } from '../../base/clock.ts'
import type { ConnectionLimits } from './connection-limits.ts'
import type { ConnectionRequests } from './connection-requests.ts'

/**
 * A request for which others wait must arrive in steps of a tenth, each within this time. A slower one would
 * miss the 30 s after which clients give up by default.
 */
const STEP_MS = 3_000
const STEPS = 10
/** The longest time without any byte of a request that occupies memory which is full. */
const SILENT_MS = 10_000
/**
 * The lowest average rate, in bytes per millisecond, at which a large request may arrive. For each 16 bytes
 * that have arrived, the request gets one more millisecond in addition to `receiveMs`.
 */
const BYTES_PER_MS_MIN = 16

/** The number of connections that the broker has closed, by reason. */
export interface CloseCounters {
  refusedRequests: number
  idle: number
  slowRequests: number
  stalled: number
}

export type CloseReason = Exclude<keyof CloseCounters, 'refusedRequests'>

/** The parts of a client connection that `ConnectionMonitor` uses. */
export interface MonitoredConnection {
  /** The number of response bytes that the client has not read yet. */
  readonly pendingBytes: number
  /** A number that changes whenever the client reads from the connection. */
  readonly sendProgress: number
  /** The number of bytes that have arrived for the incomplete request. Zero if there is no such request. */
  readonly unfinishedBytes: number
  /** Whether any request waits to be served or answered. */
  readonly hasRequests: boolean
  /** The size that the incomplete request declares. */
  readonly declaredBytes: number
  readonly requests: Pick<ConnectionRequests, 'holdsScarceMemory' | 'hasOverdraft' | 'holdsUpOthers'>
  /** Whether the broker has stopped reading from the connection because a limit is reached. */
  readonly isPaused: boolean
  /**
   * Whether it is paused or disconnected behind a request that may wait for as long as the client has asked.
   */
  readonly isParked: boolean
  /** Whether the client is throttled. */
  readonly isMuted: boolean
  /** Updates the number of response bytes that the client has not read. Called before each check. */
  measureUnread(): void
  closeFor(reason: CloseReason): void
}

/** Checks at intervals whether a connection must be closed. */
export class ConnectionMonitor {
  readonly #clock: Clock
  readonly #limits: ConnectionLimits
  readonly #connection: MonitoredConnection
  #timer: Timer
  #stalledSince: number
  #sendProgress = 0
  #isHurried = false
  /** How much of the unfinished request had arrived when its current step began, and the time since then. */
  #stepBytes = 0
  #stepMs = 0
  /** The time at which bytes last arrived or a response was last sent. */
  lastActivity: number
  /**
   * The time at which the first byte of the unfinished request arrived. If the broker pauses reading, the
   * length of the pause is added to this time.
   */
  #unfinishedSince: number

  constructor(clock: Clock, limits: ConnectionLimits, connection: MonitoredConnection) {
    this.#clock = clock
    this.#limits = limits
    this.#connection = connection
    const now = clock.mono()
    this.#stalledSince = now
    this.lastActivity = now
    this.#unfinishedSince = now
    this.#timer = this.#schedule()
  }

  cancel(): void {
    this.#timer.cancel()
  }

  /** Starts the time limits for the next request. */
  beginRequest(): void {
    this.#unfinishedSince = this.lastActivity
    this.#stepBytes = 0
    this.#stepMs = 0
  }

  /** Checks the connection more often while its request has an overdraft, for which others may wait. */
  hurry(): void {
    if (this.#isHurried || !this.#connection.requests.hasOverdraft) return
    this.#stepBytes = this.#connection.unfinishedBytes
    this.#isHurried = true
    this.#timer.cancel()
    this.#timer = this.#schedule()
  }

  /**
   * Extends the time limits after a pause of `pausedMs` milliseconds, in which the broker did not read from
   * the connection.
   */
  resumed(pausedMs: number): void {
    this.#unfinishedSince += pausedMs
    this.lastActivity = this.#clock.mono()
  }

  #schedule(): Timer {
    const { idleMs, stalledMs, receiveMs } = this.#limits
    const hurriedMs = this.#isHurried ? STEP_MS / 3 : idleMs
    const delayMs = Math.min(stalledMs / 3, receiveMs / 3, idleMs, hurriedMs)
    return this.#clock.after(delayMs, () => this.#check(delayMs), 'connection-watch')
  }

  #check(elapsedMs: number): void {
    this.#connection.measureUnread()
    const reason = this.#hasMissedStep(elapsedMs)
      ? 'slowRequests'
      : this.#findReasonToClose(this.#clock.mono())
    if (reason) {
      this.#connection.closeFor(reason)
      return
    }
    this.#isHurried = this.#connection.requests.hasOverdraft
    this.#timer = this.#schedule()
  }

  /** Adds up the intervals of the checks, so that time in which the broker itself stood still is left out. */
  #hasMissedStep(elapsedMs: number): boolean {
    const { unfinishedBytes, declaredBytes, requests } = this.#connection
    const isWaitedFor = this.#isHurried && requests.holdsUpOthers
    if (isWaitedFor && unfinishedBytes - this.#stepBytes < declaredBytes / STEPS) {
      this.#stepMs += elapsedMs
    } else {
      this.#stepBytes = unfinishedBytes
      this.#stepMs = 0
    }
    return this.#stepMs >= STEP_MS
  }

  #findReasonToClose(now: number): CloseReason | undefined {
    const { idleMs, stalledMs, receiveMs } = this.#limits
    const { pendingBytes, sendProgress, unfinishedBytes, requests } = this.#connection
    if (pendingBytes === 0 || sendProgress !== this.#sendProgress) this.#stalledSince = now
    this.#sendProgress = sendProgress
    if (this.#connection.isMuted) {
      this.#stalledSince = now
      this.lastActivity = now
      return undefined
    }
    if (now - this.#stalledSince >= stalledMs) return 'stalled'
    if (unfinishedBytes > 0 && !this.#connection.isPaused) {
      const deadline = this.#unfinishedSince + receiveMs + unfinishedBytes / BYTES_PER_MS_MIN
      const isInTheWay = requests.holdsScarceMemory && now - this.lastActivity >= SILENT_MS
      return isInTheWay || now >= deadline ? 'slowRequests' : undefined
    }
    // A paused socket does not report that its client has left, and a Fetch may wait for weeks.
    const mayBeIdle = (!this.#connection.hasRequests && unfinishedBytes === 0) || this.#connection.isParked
    return mayBeIdle && now - this.lastActivity >= idleMs ? 'idle' : undefined
  }
}
