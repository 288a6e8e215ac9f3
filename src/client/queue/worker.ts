/**
 * Runs a handler for the records of a share consumer, a limited number at a time.
 *
 * Invariants:
 *
 * - A job takes one place from its fetch until its handler ends, even after its lock is lost. Only a handler
 *   that exceeds the job timeout loses its place, because nothing can stop it. It could still crash the
 *   process, so suspects wait for it.
 * - Once a job's signal is aborted, the result of its handler is ignored.
 * - Each job that goes wrong is reported. `FailedJobs` decides what becomes of it.
 */
import { isObject, rejectArgument, requireInteger } from '../../base/arguments.ts'
import { isPromise } from '../../base/built-ins.ts'
import type { Clock, Timer } from '../../base/clock.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { isFinalResponse } from '../retry.ts'
import { isNewGroup, setUpShareGroup } from '../share/group-defaults.ts'
import type { AcknowledgeOutcome, ShareDelivery } from '../share/held-records.ts'
import { ShareConsumer } from '../share/share-consumer.ts'
import { configureShareGroup, ISOLATION } from '../share/share-settings.ts'
import { requireShareTopics } from '../share/share-start.ts'
import { FailedJobs } from './failed-jobs.ts'
import { type Job, JobError, RunningJob } from './job.ts'
import { JobScheduler } from './schedules/job-scheduler.ts'

/** Processes a job. Return to accept it, or throw to release it for another attempt. */
export type Handler = (job: Job) => unknown

/** Options for `work`. */
export interface WorkerOptions {
  /** The share group. Each job is delivered to one worker in each group. */
  group: string
  /** The topics to take jobs from. Missing topics are created, if the broker's settings allow that. */
  topics: readonly string[]
  /** The maximum number of jobs to run concurrently. The default is 1. */
  concurrency?: number
  /**
   * Where the group starts in a topic that it has not read before. By default, a new group starts at the
   * oldest job. The worker updates the group's `share.auto.offset.reset` setting if it differs, which
   * requires ALTER_CONFIGS on the group. On Loggerhead, a topic that is recreated while the worker is running
   * is always read from the start.
   */
  from?: 'start' | 'end' | undefined
  /**
   * Group settings, such as `{ 'share.delivery.count.limit': 10 }`. As with `from`, the worker updates those
   * that differ. They apply to every worker in the group, and persist after this worker stops. Durations can
   * have a unit, as in `'30s'`. Unless you choose otherwise, a new group gets a backoff that starts at one
   * second, and keeps the jobs that it gives up in the topic `dlq.GROUP`.
   */
  config?: Readonly<Record<string, string | number | boolean>>
  /**
   * Whether this worker helps to move delayed and repeating jobs into its topics when they are due. The
   * default is true. At least one worker per topic must do this, or scheduled jobs will not run.
   */
  schedules?: boolean
  /**
   * How long a job can run before it is aborted and released, in milliseconds. The default is five minutes.
   * With `Infinity`, the lock is renewed for as long as the handler runs.
   */
  jobTimeoutMs?: number
  /** How long `close` waits for running jobs, in milliseconds. The default is 30 seconds. */
  closeTimeoutMs?: number
  /**
   * Called with a `JobError` for each attempt that fails and each job that is given up, and with other errors
   * while the brokers are unreachable or refuse the worker. The worker keeps running. By default, errors are
   * printed to stderr.
   */
  onError?: (error: Error) => void
}

/** A running worker. */
export interface Worker extends AsyncDisposable {
  /**
   * Stops fetching, waits for running jobs, sends their results and leaves the group. Jobs still running
   * after `closeTimeoutMs` are aborted and released. This never rejects; errors go to `onError`.
   *
   * @example
   * ```ts
   * import { work } from 'loggerhead/queue'
   *
   * const worker = await work({ brokers: ['localhost:9092'], group: 'mailer', topics: ['mails'] }, () => {})
   * process.once('SIGTERM', () => worker.close())
   * ```
   */
  close(): Promise<void>
}

const JOB_TIMEOUT_MS = 300_000
const CLOSE_TIMEOUT_MS = 30_000
/** Suspects wait this long for a handler that has timed out. It may never end. */
const OVERDUE_MS = 300_000

/**
 * Starts a worker, which then owns the client. `onError` must not throw. `confirmed` is called when the
 * broker has stored the outcome of a job.
 */
export async function startWorker(client: KafkaClient, options: Settings, handler: Handler): Promise<Worker> {
  check(options, handler)
  const worker = new JobRunner(client, options, handler)
  await worker.start()
  return worker
}

type Settings = WorkerOptions & {
  onError: (error: Error) => void
  confirmed?: (delivery: ShareDelivery, outcome: AcknowledgeOutcome) => void
}

function check(options: WorkerOptions, handler: Handler): void {
  const { group, topics, concurrency = 1, from, config = {}, jobTimeoutMs = 1, closeTimeoutMs = 0 } = options
  if (typeof group !== 'string' || group === '') rejectArgument('group', group, 'the name of a share group')
  if (!Array.isArray(topics) || topics.length === 0 || topics.some(topic => typeof topic !== 'string'))
    rejectArgument('topics', topics, "a list with at least one name, such as ['mails']")
  requireInteger('concurrency', concurrency, 1, 0x7fffffff)
  if (from !== undefined && from !== 'start' && from !== 'end') rejectArgument('from', from, 'start or end')
  if (!isObject(config)) rejectArgument('config', config, 'an object with group settings')
  if (typeof (options.schedules ?? true) !== 'boolean')
    rejectArgument('schedules', options.schedules, 'true or false')
  if (jobTimeoutMs !== Number.POSITIVE_INFINITY) requireInteger('jobTimeoutMs', jobTimeoutMs, 1)
  if (closeTimeoutMs !== Number.POSITIVE_INFINITY) requireInteger('closeTimeoutMs', closeTimeoutMs)
  if (typeof handler !== 'function') rejectArgument('the handler', handler, 'a function')
}

class JobRunner implements Worker {
  readonly #client: KafkaClient
  readonly #clock: Clock
  readonly #options: Settings
  readonly #handler: Handler
  readonly #consumer: ShareConsumer
  readonly #failed: FailedJobs
  readonly #jobTimeoutMs: number
  /** The jobs that have a place, oldest first. So one timer serves all their timeouts. */
  readonly #running = new Map<ShareDelivery, { job: RunningJob; deadlineMs: number }>()
  /** The handlers that have timed out and not ended. Each timer ends the wait for one. */
  readonly #overdue = new Map<RunningJob, Timer>()
  #scheduler: JobScheduler | undefined
  /** Whether the group is known to have an isolation level. */
  #isIsolated = false
  /** Whether the group had the defaults of a new one when the worker started. A reset erases them. */
  #hadDefaults = false
  #timeout: Timer | undefined
  #closing: Promise<void> | undefined
  #onIdle = () => {}
  /** Whether `close` has stopped waiting for jobs. */
  #isOver = false

  constructor(client: KafkaClient, options: Settings, handler: Handler) {
    const { group, topics, onError, confirmed, jobTimeoutMs = JOB_TIMEOUT_MS } = options
    this.#client = client
    this.#clock = client.clock
    this.#options = options
    this.#handler = handler
    this.#jobTimeoutMs = jobTimeoutMs
    this.#consumer = new ShareConsumer(client, {
      group,
      topics: [...new Set(topics)],
      deliver: delivery => this.#deliver(delivery),
      lost: (delivery, reason, outcome) => this.#lost(delivery, reason, outcome),
      isWorking: () => this.#running.size + this.#overdue.size > 0,
      restoring: () => this.#restoreSettings(),
      failed: onError,
      confirmed: (delivery, outcome) => {
        if (outcome !== 'accept') this.#failed.confirmed(delivery)
        confirmed?.(delivery, outcome)
      },
      limited: deliveryLimit => this.#failed.setLimit(deliveryLimit),
      abandoned: record => this.#failed.reportAbandoned(record),
    })
    this.#failed = new FailedJobs(client, this.#consumer, {
      ...options,
      hasPlace: () => this.#running.size < (options.concurrency ?? 1),
      run: (delivery, attempt) => this.#run(delivery, attempt),
    })
  }

  async start(): Promise<void> {
    const { group, topics, concurrency = 1, schedules = true, onError } = this.#options
    try {
      const topicIds = await requireShareTopics(this.#client, { topics, allowCreate: true })
      const isNew = await isNewGroup(this.#client, group)
      const setup = await setUpShareGroup(this.#client, this.#options, isNew)
      this.#isIsolated = isNew
      // The worker of an existing group can run jobs although it does not reach the controller.
      const [policy] = await Promise.all([this.#failed.readPolicy(setup), this.#ensureIsolation()])
      this.#hadDefaults = isNew || policy.deadLetterTopic !== undefined
      await this.#consumer.start(topicIds)
    } catch (error) {
      await this.close()
      throw error
    }
    this.#consumer.request(concurrency)
    // Only now does a new group have its start offsets. It would skip jobs that were delivered before.
    if (schedules)
      this.#scheduler = new JobScheduler(this.#client, {
        topics: [...new Set(topics)],
        ensureIsolation: () => this.#ensureIsolation(),
        onError,
      })
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  /**
   * By default, a share group also gets the jobs of aborted transactions, and so would run scheduled ones
   * twice. Resolves with the error, if any: only scheduled jobs make it worth a report.
   */
  async #ensureIsolation(): Promise<Error | undefined> {
    const { group, topics, config = {} } = this.#options
    if (this.#isIsolated || ISOLATION in config) return undefined
    try {
      await configureShareGroup(this.#client, { group, topics, defaults: { [ISOLATION]: 'read_committed' } })
      this.#isIsolated = true
      return undefined
    } catch (error) {
      return error as Error
    }
  }

  /** After a reset, the options count as they do at the start. */
  async #restoreSettings(): Promise<void> {
    this.#isIsolated = false
    await this.#client.refresh(this.#options.topics)
    const refusal = await refusalOf(setUpShareGroup(this.#client, this.#options, this.#hadDefaults))
    const isolationError = await this.#ensureIsolation()
    if (isolationError && !isFinalResponse(isolationError)) throw isolationError
    if (refusal && !this.#closing) this.#options.onError(refusal)
  }

  async #close(): Promise<void> {
    const { closeTimeoutMs = CLOSE_TIMEOUT_MS } = this.#options
    const schedulerClosed = this.#scheduler?.close()
    this.#failed.stopRetrying()
    const waited = Promise.withResolvers<void>()
    const timer = Number.isFinite(closeTimeoutMs)
      ? this.#clock.after(closeTimeoutMs, waited.resolve, 'worker-close')
      : undefined
    void this.#consumer.stopFetching().then(() => {
      this.#onIdle = waited.resolve
      if (this.#running.size === 0) waited.resolve()
    })
    await waited.promise
    this.#isOver = true
    timer?.cancel()
    this.#timeout?.cancel()
    for (const wait of this.#overdue.values()) wait.cancel()
    const what = `still running ${closeTimeoutMs} ms after the worker started closing (closeTimeoutMs)`
    for (const [delivery, { job }] of this.#running)
      this.#abandon(delivery, new JobError('closed', job, what))
    await Promise.all([this.#failed.close().then(() => this.#consumer.close()), schedulerClosed])
    await this.#client.close()
  }

  #deliver(delivery: ShareDelivery): void {
    if (this.#failed.takeReserved(delivery)) this.#consumer.request(1)
    else if (this.#isOver) this.#failed.add(delivery, new RunningJob(delivery, delivery.deliveryCount))
    else this.#run(delivery, delivery.deliveryCount)
  }

  #run(delivery: ShareDelivery, attempt: number): void {
    const job = new RunningJob(delivery, attempt)
    this.#running.set(delivery, { job, deadlineMs: this.#clock.mono() + this.#jobTimeoutMs })
    if (!this.#timeout) this.#watchTimeouts()
    try {
      const result = this.#handler(job)
      const returned = () => this.#returned(delivery, job)
      if (isPromise(result)) result.then(returned, (error: unknown) => this.#threw(delivery, job, error))
      else returned()
    } catch (error) {
      this.#threw(delivery, job, error)
    }
  }

  #returned(delivery: ShareDelivery, job: RunningJob): void {
    if (!job.isAborted) {
      if (job.chosen) this.#failed.add(delivery, job, job.chosen)
      else delivery.acknowledge('accept')
    }
    this.#free(delivery, job)
  }

  #threw(delivery: ShareDelivery, job: RunningJob, cause: unknown): void {
    if (!job.isAborted) this.#failed.add(delivery, job, job.chosen, cause)
    this.#free(delivery, job)
    // A handler usually throws because of its signal, and that reason was reported already.
    if (job.isAborted) return
    const message: unknown = Error.isError(cause) ? cause.message : cause
    const what = typeof message === 'string' ? message : 'the handler threw'
    this.#options.onError(new JobError('failed', job, what, { cause }))
  }

  #free(delivery: ShareDelivery, job: RunningJob): void {
    this.#overdue.get(job)?.cancel()
    this.#overdue.delete(job)
    // After a timeout, the same delivery may be running its next attempt.
    if (this.#running.get(delivery)?.job !== job) return
    this.#running.delete(delivery)
    this.#consumer.request(1)
    this.#failed.offerPlace()
    if (this.#running.size === 0) this.#onIdle()
  }

  #lost(delivery: ShareDelivery, cause: Error, outcome: AcknowledgeOutcome | undefined): void {
    this.#failed.forget(delivery)
    const job = this.#running.get(delivery)?.job
    if (job) {
      this.#abort(job, new JobError('lock-lost', job, `the lock was lost: ${cause.message}`, { cause }))
    } else if (outcome) {
      const what = `the broker did not confirm the ${outcome}, so the job may run again: ${cause.message}`
      const finished = new RunningJob(delivery, delivery.deliveryCount)
      this.#options.onError(new JobError('unconfirmed', finished, what, { cause }))
    }
  }

  /** Stops waiting for a handler, and releases its record. */
  #abandon(delivery: ShareDelivery, error: JobError): void {
    const { job } = this.#running.get(delivery)!
    // A job that was aborted before has lost its lock.
    if (!job.isAborted) this.#failed.add(delivery, job, 'release', error)
    this.#free(delivery, job)
    this.#abort(job, error)
  }

  #abort(job: RunningJob, error: JobError): void {
    job.abort(error)
    this.#options.onError(error)
  }

  #watchTimeouts(): void {
    const [oldest] = this.#running.values()
    if (!oldest || !Number.isFinite(oldest.deadlineMs)) return
    const expire = () => {
      const what = `timed out after ${this.#jobTimeoutMs} ms (jobTimeoutMs)`
      for (const [delivery, { job, deadlineMs }] of this.#running) {
        if (deadlineMs > this.#clock.mono()) break
        this.#abandon(delivery, new JobError('timed-out', job, what))
        const forget = () => this.#free(delivery, job)
        this.#overdue.set(job, this.#clock.after(OVERDUE_MS, forget, 'job-overdue'))
      }
      this.#timeout = undefined
      this.#watchTimeouts()
    }
    this.#timeout = this.#clock.after(
      Math.ceil(oldest.deadlineMs - this.#clock.mono()),
      expire,
      'job-timeout',
    )
  }
}

/** Returns the error with which a broker refuses a change. Rejects if another attempt may succeed. */
function refusalOf(change: Promise<unknown>): Promise<Error | undefined> {
  return change.then(
    () => undefined,
    error => (isFinalResponse(error) ? error : Promise.reject(error)),
  )
}
