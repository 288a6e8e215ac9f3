/** A job as the handler of a worker sees it: one delivery of one record. */
import { headersByName } from '../../protocol/new-record.ts'
import type { ShareDelivery } from '../share/held-records.ts'

/** The header that a scheduled job has in its schedule topic, and with other fields in its queue. */
export const SCHEDULE_HEADER = 'loggerhead.schedule'
/** Small, because a worker gets a whole batch with each fetch, however few of its records it takes. */
export const BATCH_BYTES = 16 << 10
/** The default of `metadata.max.age.ms` in Kafka's clients. */
export const METADATA_AGE_MS = 300_000

/** One run of a scheduled job. */
export interface ScheduledRun {
  readonly id: string
  /** When the run is due, in milliseconds since the Unix epoch. */
  readonly at: number
}

/** One attempt to process a record. */
export interface Job {
  readonly topic: string
  readonly partition: number
  /** The record's offset. Together with `topic` and `partition`, it identifies the job. */
  readonly offset: number
  /** The record's timestamp, in milliseconds since the Unix epoch. */
  readonly timestamp: number
  readonly key: Buffer | null
  /** The value. The buffer shares memory with other records, so copy it if you keep it for long. */
  readonly value: Buffer | null
  /** The header values by name. Repeated headers have an array of values. */
  readonly headers: Readonly<Record<string, Buffer | null | readonly (Buffer | null)[]>>
  /** The ID and due time, if this is a delayed or repeating job. */
  readonly schedule: ScheduledRun | undefined
  /** The number of this attempt. The first is 1. */
  readonly attempt: number
  /**
   * Aborted when the handler's result will be ignored: the lock was lost, the job timed out, or `close`
   * stopped waiting. The abort reason is a `JobError`.
   */
  readonly signal: AbortSignal
  /**
   * Gives the job up once the handler finishes, even if it throws. The job goes to the group's dead-letter
   * topic, and `onError` is called.
   *
   * @example
   * ```ts
   * import type { Job } from 'loggerhead/queue'
   *
   * function handle(job: Job) {
   *   if (job.value === null) return job.reject()
   * }
   * ```
   */
  reject(): void
  /**
   * Releases the job once the handler finishes, so that it runs again after the group's backoff. This works
   * like throwing, but `onError` is called only if it was the last attempt, and the job is given up.
   *
   * @example
   * ```ts
   * import type { Job } from 'loggerhead/queue'
   *
   * async function handle(job: Job) {
   *   const response = await fetch('http://localhost:8025/send', { method: 'POST', body: String(job.value) })
   *   if (response.status === 429) job.release()
   * }
   * ```
   */
  release(): void
}

/**
 * The ways in which a job can fail.
 *
 * - `failed`: the handler threw. The record is released, unless the handler rejected it.
 * - `timed-out`: the handler exceeded `jobTimeoutMs`. The record is released.
 * - `closed`: the handler was still running after `closeTimeoutMs`. The record is released.
 * - `lock-lost`: the lock was lost while the handler was running. Another worker may have the record.
 * - `unconfirmed`: the handler finished, but the broker did not confirm the result. The job may run again.
 * - `given-up`: the job will not run again, because it was rejected or its last attempt did not succeed. If
 *   that attempt had an error of its own, this one follows it.
 */
export type JobErrorCode = 'failed' | 'timed-out' | 'closed' | 'lock-lost' | 'unconfirmed' | 'given-up'

/**
 * An error that affects one job. Its `cause` is what the handler threw, or why the attempt was aborted.
 *
 * @example
 * ```ts
 * import { JobError } from 'loggerhead/queue'
 *
 * function onError(error: Error) {
 *   if (error instanceof JobError) console.warn(error.code, error.job.offset, error.cause)
 *   else console.error(error)
 * }
 * ```
 */
export class JobError extends Error {
  override name = 'JobError'
  readonly code: JobErrorCode
  readonly job: Job

  constructor(code: JobErrorCode, job: Job, what: string, options?: { cause?: unknown }) {
    super(`job ${job.topic}-${job.partition}@${job.offset}, attempt ${job.attempt}: ${what}`, options)
    this.code = code
    this.job = job
  }
}

const isScheduleHeader = ({ key }: { key: Buffer }) => String(key) === SCHEDULE_HEADER

/** Hot path: most handlers use neither the signal nor the headers, so both are created on first use. */
export class RunningJob implements Job {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly attempt: number
  readonly #record: ShareDelivery['record']
  #headers: Job['headers'] | undefined
  #controller: AbortController | undefined
  #chosen: 'release' | 'reject' | undefined

  constructor({ source, record }: Pick<ShareDelivery, 'source' | 'record'>, attempt: number) {
    this.topic = source.topic
    this.partition = source.partition
    this.offset = record.offset
    this.timestamp = record.timestamp
    this.key = record.key
    this.value = record.value
    this.attempt = attempt
    this.#record = record
  }

  get headers(): Job['headers'] {
    this.#headers ??= headersByName(
      this.#record.headers.filter(header => !isScheduleHeader(header)),
      bytes => bytes,
    )
    return this.#headers
  }

  get schedule(): Job['schedule'] {
    const text = this.#record.headers.findLast(isScheduleHeader)?.value
    if (!text) return undefined
    // Any producer can write such a header.
    try {
      const { id, at } = JSON.parse(String(text))
      return typeof id === 'string' && typeof at === 'number' ? { id, at } : undefined
    } catch {
      return undefined
    }
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    return this.#controller.signal
  }

  get isAborted(): boolean {
    return this.#controller?.signal.aborted ?? false
  }

  // Handlers may destructure the job.
  readonly reject = (): void => {
    this.#chosen = 'reject'
  }

  readonly release = (): void => {
    this.#chosen = 'release'
  }

  /** The outcome that the handler has asked for, if any. */
  get chosen(): 'release' | 'reject' | undefined {
    return this.#chosen
  }

  abort(reason: JobError): void {
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }
}
