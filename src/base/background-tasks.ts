/**
 * Runs the periodic and deferred work of a broker, and logs, counts and retries its failures.
 *
 * Invariants:
 * - The runs of a task never overlap, and none begins after it was stopped.
 * - A task that is not due has no timer.
 * - An `InvariantError` stops the broker, even if it comes after the task was stopped. No other error ends a
 *   task.
 */

import { InvariantError } from './assert.ts'
import { type BackoffRange, backoffMs } from './backoff.ts'
import type { Clock, Timer } from './clock.ts'
import { onAbort } from './connection-fault.ts'
import { type Logger, logBug } from './logger.ts'
import type { Metrics } from './metrics.ts'

const DEFAULT_BACKOFF = { minMs: 1_000, maxMs: 30_000 }
const BUGS = new Set(['AssertionError', 'RangeError', 'ReferenceError', 'TypeError'])

export interface BackgroundTaskOptions {
  /** The pause after each run. Without it, the task rests until it is scheduled. */
  readonly everyMs?: number | (() => number)
  /** The pauses after failures. By default, a periodic task keeps its pace, and others wait 1 to 30 s. */
  readonly backoff?: BackoffRange
  /** Stops the task. */
  readonly signal?: AbortSignal
  /** Reports a failure in place of the event `task-failed`. `failures` counts failed runs in a row. */
  readonly onFailure?: (error: unknown, failures: number) => void
}

/** One run of a task. It may return the milliseconds until the next one, which override `everyMs`. */
type Work = (task: BackgroundTask) => number | undefined | Promise<number | undefined> | Promise<void> | void

export interface BackgroundTask {
  /** Long runs check this between their steps. */
  readonly isStopped: boolean
  /** Asks for a run after `delayMs`, or else after `everyMs`. It never postpones a run that is due sooner. */
  schedule(delayMs?: number): void
  /** Treats the error of one part of the work like that of a run, but lets the other parts go on. */
  reportFailure(error: unknown): void
  /** Only counts such a failure, for a caller that has dealt with the error. */
  countFailure(): void
  /** Does not wait for a run in progress, whose failure no longer counts. */
  stop(): void
}

/** Names are labels of metrics, so they must be literals. Tasks of the same kind share their name. */
type Literal<Name> = string extends Name ? never : Name

export class BackgroundTasks {
  readonly #clock: Clock
  readonly #logger: Logger
  readonly #onBroken: (error: InvariantError) => void
  readonly #stats = new Map<string, { failures: number; lastSuccessSeconds: number }>()

  constructor(clock: Clock, logger: Logger, onBroken: (error: InvariantError) => void) {
    this.#clock = clock
    this.#logger = logger
    this.#onBroken = onBroken
  }

  /** Returns a task whose first run is due after `everyMs`, or at once if it is not periodic. */
  start<Name extends string>(
    name: Literal<Name>,
    options: BackgroundTaskOptions,
    work: Work,
  ): BackgroundTask {
    const task = this.create<Name>(name, options, work)
    task.schedule()
    return task
  }

  /** Returns a task that rests until it is scheduled. */
  create<Name extends string>(
    name: Literal<Name>,
    options: BackgroundTaskOptions,
    work: Work,
  ): BackgroundTask {
    const clock = this.#clock
    const { everyMs, backoff, signal, onFailure } = options
    const periodMs = typeof everyMs === 'function' ? everyMs : () => everyMs
    const stats = this.#stats.get(name) ?? { failures: 0, lastSuccessSeconds: 0 }
    this.#stats.set(name, stats)
    let timer: Timer | undefined
    let dueAt = Infinity
    let isRunning = false
    let failures = 0
    let hasFailed = false

    const schedule = (delayMs = periodMs() ?? 0) => {
      if (task.isStopped || clock.mono() + delayMs >= dueAt) return
      dueAt = clock.mono() + delayMs
      timer?.cancel()
      if (!isRunning) timer = clock.after(delayMs, () => void run(), name)
    }
    const stop = () => {
      task.isStopped = true
      timer?.cancel()
      stopListening?.()
    }
    const countFailure = () => {
      if (task.isStopped) return
      hasFailed = true
      stats.failures++
    }
    const reportFailure = (error: unknown) => {
      if (error instanceof InvariantError) {
        stop()
        this.#onBroken(error)
      }
      if (task.isStopped) return
      countFailure()
      if (Error.isError(error) && BUGS.has(error.name)) logBug(this.#logger, `the task ${name}`, error)
      else if (!onFailure) this.#logFailure(name, error, failures + 1)
      onFailure?.(error, failures + 1)
    }
    const run = async () => {
      isRunning = true
      dueAt = Infinity
      let pauseMs: number
      try {
        pauseMs = (await work(task)) ?? periodMs() ?? Infinity
      } catch (error) {
        reportFailure(error)
        pauseMs = backoff
          ? backoffMs(failures, backoff)
          : (periodMs() ?? backoffMs(failures, DEFAULT_BACKOFF))
      }
      if (task.isStopped) return
      failures = hasFailed ? failures + 1 : 0
      if (!hasFailed) stats.lastSuccessSeconds = clock.wall() / 1_000
      hasFailed = false
      const requestedMs = dueAt - clock.mono()
      isRunning = false
      dueAt = Infinity
      schedule(Math.max(0, Math.min(pauseMs, requestedMs)))
    }

    const task = { isStopped: signal?.aborted ?? false, schedule, reportFailure, countFailure, stop }
    const stopListening = signal && onAbort(signal, stop)
    return task
  }

  registerMetrics(metrics: Metrics): void {
    metrics.counter(
      'loggerhead_task_failures_total',
      'Failures of a background task or of one of its steps.',
      () => Array.from(this.#stats, ([task, { failures }]) => ({ labels: { task }, value: failures })),
    )
    metrics.gauge(
      'loggerhead_task_last_success_timestamp_seconds',
      'When a background task last succeeded, or 0 if it never has. Some tasks run only when they have ' +
        'work.',
      () =>
        Array.from(this.#stats, ([task, stats]) => ({ labels: { task }, value: stats.lastSuccessSeconds })),
    )
  }

  #logFailure(task: string, error: unknown, failures: number): void {
    const fields = { event: 'task-failed', task, failures, error: String(error) }
    const text = `background task ${task} failed and will be retried: ${fields.error}`
    // A single failure is normal while a leader changes.
    this.#logger.limited(`task ${task}`, fields, text, failures > 1 ? 'warn' : 'info')
  }
}
