/** A job as the handler of a worker sees it: one delivery of one record. */
import { headersByName } from '../../protocol/new-record.ts'
import type { AcknowledgeOutcome, ShareDelivery } from '../share/held-records.ts'

/** The header that a scheduled job has in its schedule topic, and with other fields in its queue. */
export const SCHEDULE_HEADER = 'loggerhead.schedule'
/** Small, because a worker gets a whole batch with each fetch, however few of its records it takes. */
export const BATCH_BYTES = 16 << 10
/** The default of `metadata.max.age.ms` in Kafka's clients. */
export const METADATA_AGE_MS = 300_000

/** One run of a scheduled job. */
export interface ScheduledRun {
  readonly id: string
  /** The time at which the run is due, in milliseconds since 1970. */
  readonly at: number
}

/** One attempt to process a record. */
export interface Job {
  readonly topic: string
  readonly partition: number
  /** The place of the record in its partition. With `topic` and `partition`, it identifies the job. */
  readonly offset: number
  /** The timestamp of the record, in milliseconds since 1970. */
  readonly timestamp: number
  readonly key: Buffer | null
  /** The bytes of the value. They share their memory with other records, so copy what you keep for long. */
  readonly value: Buffer | null
  /** The header values by name. If several headers have the same name, their values are in a list. */
  readonly headers: Readonly<Record<string, Buffer | null | readonly (Buffer | null)[]>>
  /** The id and the due time, if the job was delayed or repeats. */
  readonly schedule: ScheduledRun | undefined
  /** The delivery count: 1 for the first attempt. */
  readonly attempt: number
  /**
   * A signal that is aborted when the result of the handler no longer counts: the lock is lost, the job has
   * timed out, or `close` has stopped waiting. Its reason is a `JobError`.
   */
  readonly signal: AbortSignal
  /**
   * Gives the job up for good when the handler ends, even if it throws. The record goes to the dead-letter
   * topic, if the group has one.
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
   * Has the job delivered again when the handler ends, as throwing does, but without an error to report. The
   * attempt counts.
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
 * The ways in which a job can go wrong.
 *
 * - `failed`: the handler has thrown. The record is released, unless the handler has rejected it.
 * - `timed-out`: the handler has run for `jobTimeoutMs`. The record is released.
 * - `closed`: the handler was still running after `closeTimeoutMs`. The record is released.
 * - `lock-lost`: the lock ended while the handler was running. Another worker may have the record.
 * - `unconfirmed`: the handler has ended, but the broker has not confirmed the result. The job may run again.
 */
export type JobErrorCode = 'failed' | 'timed-out' | 'closed' | 'lock-lost' | 'unconfirmed'

/**
 * An error about one job. Its `cause` is what the handler has thrown, or what has ended the lock.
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
  readonly #delivery: ShareDelivery
  #headers: Job['headers'] | undefined
  #controller: AbortController | undefined
  #chosen: AcknowledgeOutcome | undefined

  constructor(delivery: ShareDelivery) {
    const { source, record } = delivery
    this.topic = source.topic
    this.partition = source.partition
    this.offset = record.offset
    this.timestamp = record.timestamp
    this.key = record.key
    this.value = record.value
    this.attempt = delivery.deliveryCount
    this.#delivery = delivery
  }

  get headers(): Job['headers'] {
    this.#headers ??= headersByName(
      this.#delivery.record.headers.filter(header => !isScheduleHeader(header)),
      bytes => bytes,
    )
    return this.#headers
  }

  get schedule(): Job['schedule'] {
    const text = this.#delivery.record.headers.findLast(isScheduleHeader)?.value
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

  /** Acknowledges the record with the outcome that the handler has chosen, or else with this one. */
  finish(outcome: AcknowledgeOutcome): void {
    this.#delivery.acknowledge(this.#chosen ?? outcome)
  }

  abort(reason: JobError): void {
    this.#controller ??= new AbortController()
    this.#controller.abort(reason)
  }
}
