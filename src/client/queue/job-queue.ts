/** The queue that `openQueue` returns. It checks arguments, and writes to the topic or its schedules. */
import { isObject, rejectArgument, requireInteger, requireOptions } from '../../base/arguments.ts'
import { Semaphore } from '../../base/semaphore.ts'
import { encodeRecord, listHeaders, type NewRecord, RECORD_FIELDS } from '../../protocol/new-record.ts'
import { newUuid } from '../../protocol/uuid.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { type OutgoingRecord, requirePartition } from '../producer.ts'
import { requireNamedTopic } from '../share/share-start.ts'
import type { ScheduledRun } from './job.ts'
import { type AddedJob, JobSender } from './job-sender.ts'
import { cancelRecord, jobRecord, newVersion } from './schedules/schedule-record.ts'
import { ensureScheduleTopic, schedulePartitionOf, scheduleTopicOf } from './schedules/schedule-topic.ts'
import {
  type JobSelection,
  listScheduledJobs,
  promoteScheduledJobs,
  type ScheduledJob,
} from './schedules/scheduled-jobs.ts'
import {
  dueTimeOf,
  requireId,
  requireTime,
  TIMING_OPTIONS,
  type Timing,
  type TimingOptions,
} from './schedules/timing.ts'

/** Selects scheduled jobs. An empty filter selects all of them. */
export interface ScheduleFilter {
  /** Only the job with this ID. */
  id?: string
  /** Only jobs due at or before this time: a `Date`, or milliseconds since the Unix epoch. */
  until?: Date | number
  /** The maximum number of jobs to return, earliest first. */
  limit?: number
}

/** A topic that you can add jobs to. `openQueue` returns it. */
export interface Queue extends AsyncDisposable {
  /**
   * Adds a job, and resolves once the broker has stored it.
   *
   * An ordinary job resolves to its partition and offset. Concurrent calls share a request, so use
   * `Promise.all` to add many. If the broker refuses a job, only that call rejects. If the broker does not
   * respond within `timeoutMs`, the job may still have been stored.
   *
   * With `delayMs`, `at` or `cron`, the job is scheduled, and the call resolves to its ID and due time. The
   * job is stored in the topic `TOPIC.schedules`, which is created on first use, and a worker moves it to the
   * queue when it is due. It replaces any scheduled job with the same ID. If both have the same pattern and
   * time zone, the next run keeps its time, so `scheduled` may report a different time than this call.
   *
   * Rejects with a `TypeError` if the record, time, pattern or time zone is invalid.
   *
   * @example
   * ```ts
   * import { openQueue } from 'loggerhead/queue'
   *
   * await using mails = await openQueue({ brokers: ['localhost:9092'], topic: 'mails' })
   * await mails.add({ value: { to: 'bob@example.com' } }) // { partition: 0, offset: 0 }
   * const { id } = await mails.add({ value: { to: 'ada@example.com' }, delayMs: 60_000 })
   * await mails.add({ id: 'digest', value: 'weekly', cron: '0 9 * * MON', timeZone: 'Europe/Berlin' })
   * ```
   */
  add(job: Omit<NewRecord, 'timestamp'> & Timing): Promise<ScheduledRun>
  /**
   * Adds a job, and resolves to its partition and offset once the broker has stored it. Concurrent calls
   * share a request, so use `Promise.all` to add many.
   *
   * Rejects with a `TypeError` if the record is invalid. If the broker refuses a job, only that call rejects.
   * If the broker does not respond within `timeoutMs`, the job may still have been stored.
   *
   * @example
   * ```ts
   * import { openQueue } from 'loggerhead/queue'
   *
   * await using mails = await openQueue({ brokers: ['localhost:9092'], topic: 'mails' })
   * await mails.add({ value: { to: 'ada@example.com' }, headers: { language: 'en' } })
   * ```
   */
  add(record: NewRecord): Promise<AddedJob>
  /**
   * Cancels a delayed or repeating job. If the call resolves before the job is due, the job will not run. A
   * job that is already in the queue stays there. An unknown ID is ignored.
   *
   * @example
   * ```ts
   * import { openQueue } from 'loggerhead/queue'
   *
   * await using mails = await openQueue({ brokers: ['localhost:9092'], topic: 'mails' })
   * await mails.cancel('digest')
   * ```
   */
  cancel(id: string): Promise<void>
  /**
   * Returns the delayed and repeating jobs, ordered by due time. This reads the schedule topic, so the cost
   * grows with the number of scheduled jobs.
   *
   * @example
   * ```ts
   * import { openQueue } from 'loggerhead/queue'
   *
   * await using mails = await openQueue({ brokers: ['localhost:9092'], topic: 'mails' })
   * for (const { id, at } of await mails.scheduled({ limit: 10 })) console.log(id, new Date(at))
   * ```
   */
  scheduled(filter?: ScheduleFilter): Promise<ScheduledJob[]>
  /**
   * Moves a scheduled job to the queue immediately, even if no worker is running. For a repeating job, this
   * replaces its next run. Resolves to false if no job with this ID is scheduled.
   *
   * @example
   * ```ts
   * import { openQueue } from 'loggerhead/queue'
   *
   * await using mails = await openQueue({ brokers: ['localhost:9092'], topic: 'mails' })
   * await mails.promote('digest')
   * ```
   */
  promote(id: string): Promise<boolean>
  /**
   * Promotes all scheduled jobs, or those due by `until`, so that a test does not have to wait for them.
   * Resolves to the number of jobs once they are in the queue.
   *
   * @example
   * ```ts
   * import { openQueue } from 'loggerhead/queue'
   *
   * await using mails = await openQueue({ brokers: ['localhost:9092'], topic: 'mails' })
   * await mails.promoteAll({ until: Date.now() + 24 * 3_600_000 })
   * ```
   */
  promoteAll(filter?: Pick<ScheduleFilter, 'until'>): Promise<number>
  /**
   * Waits for pending calls, then closes the connections.
   *
   * @example
   * ```ts
   * import { openQueue } from 'loggerhead/queue'
   *
   * const mails = await openQueue({ brokers: ['localhost:9092'], topic: 'mails' })
   * await mails.close()
   * ```
   */
  close(): Promise<void>
}

const JOB_OPTIONS = [...RECORD_FIELDS, ...TIMING_OPTIONS]

/** Opens a queue, which then owns the client. */
export async function startQueue(client: KafkaClient, topic: string): Promise<Queue> {
  const jobs = new JobSender(client, topic, () => requireNamedTopic(client, topic, true, { addsJobs: true }))
  try {
    await jobs.ready()
  } catch (error) {
    await client.close()
    throw error
  }
  return new JobQueue(client, topic, jobs)
}

class JobQueue implements Queue {
  readonly #client: KafkaClient
  readonly #topic: string
  readonly #jobs: JobSender
  readonly #schedules: JobSender
  readonly #calls = new Set<Promise<unknown>>()
  /** Promotions would fence each other. */
  readonly #promotions = new Semaphore(1)
  #isClosed = false

  constructor(client: KafkaClient, topic: string, jobs: JobSender) {
    this.#client = client
    this.#topic = topic
    this.#jobs = jobs
    this.#schedules = new JobSender(client, scheduleTopicOf(topic), () => ensureScheduleTopic(client, topic))
  }

  add(job: Omit<NewRecord, 'timestamp'> & Timing): Promise<ScheduledRun>
  add(record: NewRecord): Promise<AddedJob>
  add(job: NewRecord & TimingOptions, ...more: unknown[]): Promise<AddedJob | ScheduledRun> {
    return this.#call(async () => {
      // Other queues take options as a further argument.
      if (more.slice(0, 2).some(isObject))
        throw new TypeError(
          'add takes a single object, such as { value, delayMs }. Retries are configured on the group',
        )
      if (!isObject(job)) rejectArgument('a job', job, "an object such as { value: 'tea' }")
      requireOptions(job, JOB_OPTIONS, 'a job')
      const nowMs = this.#client.clock.wall()
      const { id: givenId, delayMs, at, cron, timeZone, ...given } = job
      const { key, value, headers, timestamp, partition } = encodeRecord(given)
      if (partition !== undefined) requireInteger('partition', partition)
      const record = { key, value, headers: listHeaders(headers), timestamp: timestamp ?? nowMs, partition }
      const due = dueTimeOf(job, nowMs)
      if (!due) return this.#jobs.send(record)
      if (timestamp !== undefined)
        throw new TypeError('a scheduled job cannot have a timestamp: it gets one when it is due')
      const { random, view } = this.#client
      if (partition !== undefined)
        requirePartition(this.#topic, view.topics.get(this.#topic)!.partitions.length, partition)
      const id = givenId ?? newUuid(random)
      await this.#schedule(id, jobRecord({ id, version: newVersion(random) }, due, record, nowMs))
      return { id, at: due.at }
    })
  }

  cancel(id: string): Promise<void> {
    return this.#call(async () => {
      const { random, clock } = this.#client
      requireId(id)
      await this.#schedule(id, cancelRecord({ id, version: newVersion(random) }, clock.wall()))
    })
  }

  scheduled(filter: ScheduleFilter = {}): Promise<ScheduledJob[]> {
    return this.#withOwnClient(client => {
      requireOptions(filter, ['id', 'until', 'limit'], 'scheduled')
      const { limit = Number.MAX_SAFE_INTEGER } = filter
      requireInteger('limit', limit)
      const selection = selectionOf(filter)
      return client.retry(() => listScheduledJobs(client, this.#topic, selection, limit))
    })
  }

  async promote(id: string): Promise<boolean> {
    requireId(id)
    return (await this.#promote({ id, untilMs: Number.POSITIVE_INFINITY })) > 0
  }

  async promoteAll(filter: Pick<ScheduleFilter, 'until'> = {}): Promise<number> {
    requireOptions(filter, ['until'], 'promoteAll')
    return this.#promote(selectionOf(filter))
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.allSettled(this.#calls)
    await this.#client.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #promote(selection: JobSelection): Promise<number> {
    return this.#withOwnClient(client =>
      this.#promotions.run(() => promoteScheduledJobs(client, this.#topic, selection)),
    )
  }

  #schedule(id: string, record: OutgoingRecord): Promise<unknown> {
    return this.#schedules.send({ ...record, partition: schedulePartitionOf(id) })
  }

  async #call<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new Error(`the queue ${this.#topic} is closed`)
    const call = work()
    this.#calls.add(call)
    try {
      return await call
    } finally {
      this.#calls.delete(call)
    }
  }

  /** A fetch that waits for a transaction would hold up the jobs that are added meanwhile. */
  #withOwnClient<T>(work: (client: KafkaClient) => Promise<T>): Promise<T> {
    return this.#call(async () => {
      const client = this.#client.clone()
      try {
        return await work(client)
      } finally {
        await client.close()
      }
    })
  }
}

function selectionOf({ id, until }: ScheduleFilter): JobSelection {
  if (id !== undefined) requireId(id)
  return { id, untilMs: until === undefined ? Number.POSITIVE_INFINITY : requireTime('until', until) }
}
