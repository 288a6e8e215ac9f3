/**
 * Decides what becomes of a job whose attempt has not succeeded, and reports the jobs that are given up.
 *
 * On Loggerhead, that is one acknowledgement. Where the worker must provide the backoff (`RetryPolicy`), it
 * keeps the job's lock for that time, but not its place. Where it must write the dead letters, the broker's
 * last delivery is reserved for that: a crash in it would drop the job. So the last attempt runs under the
 * lock of the one before.
 *
 * Invariants:
 *
 * - A job is given up only after the worker's own dead letter is stored.
 * - A job is reported as given up when the broker has confirmed that, and not before.
 */
import { backoffMs } from '../../base/backoff.ts'
import { pause, type Timer } from '../../base/clock.ts'
import type { BatchRecord } from '../../protocol/record.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { PartitionFetcher } from '../partition-fetcher.ts'
import { decodedBytesOf } from '../share/acquired-records.ts'
import { type GroupSetup, readGroupSetup } from '../share/group-defaults.ts'
import type { ShareDelivery } from '../share/held-records.ts'
import { RetryBackoff } from '../share/retry-backoff.ts'
import { DEFAULT_POLICY, type RetryPolicy, readRetryPolicy } from '../share/retry-policy.ts'
import type { ShareConsumer } from '../share/share-consumer.ts'
import type { AbandonedRecord } from '../share/share-session-handler.ts'
import type { ShareSettings } from '../share/share-settings.ts'
import { DeadLetterWriter } from './dead-letter-writer.ts'
import { BATCH_BYTES, JobError, RunningJob } from './job.ts'

interface FailedJobsOptions extends ShareSettings {
  onError(error: Error): void
  hasPlace(): boolean
  run(delivery: ShareDelivery, attempt: number): void
}

type Outcome = 'release' | 'reject'

/** The memory of the jobs that the worker holds without a place, above which it fetches no others. */
const HELD_BYTES_MAX = 64 << 20
/** The age from which a failure makes the worker read the group's settings again. */
const POLICY_AGE_MS = 10_000
const CRASHED = 'its worker crashed or lost the lock in the last attempt'

export class FailedJobs {
  readonly #client: KafkaClient
  readonly #consumer: ShareConsumer
  readonly #options: FailedJobsOptions
  /** The jobs that wait for their next attempt, with the timer of their backoff. */
  readonly #waiting = new Map<ShareDelivery, Timer>()
  /** The waiting jobs that need only a place, with the number of their next attempt. */
  readonly #due = new Map<ShareDelivery, number>()
  /** The jobs that are being given up, with their report. */
  readonly #ending = new Map<ShareDelivery, JobError>()
  readonly #tasks = new Set<Promise<void>>()
  readonly #letterPauses: RetryBackoff
  #policy = DEFAULT_POLICY
  #policyReadMs = 0
  #letters: DeadLetterWriter | undefined
  /** The limit that Loggerhead sends with each fetch. It needs no right, and is always current. */
  #leaderLimit: number | undefined
  #heldBytes = 0
  #isClosing = false

  constructor(client: KafkaClient, consumer: ShareConsumer, options: FailedJobsOptions) {
    this.#client = client
    this.#consumer = consumer
    this.#options = options
    this.#letterPauses = new RetryBackoff(client.clock, client.timeoutMs, error =>
      options.onError(new Error(`cannot write a dead letter: ${error.message}`, { cause: error })),
    )
  }

  async readPolicy(setup?: GroupSetup): Promise<RetryPolicy> {
    this.#policyReadMs = this.#client.clock.mono()
    setup ??= await readGroupSetup(this.#client, this.#options.group)
    const policy = await readRetryPolicy(this.#client, this.#options, setup)
    // The writer creates its topic again after a reset, which would otherwise look like an older group.
    if (this.#letters) this.#policy = { ...this.#policy, deliveryLimit: policy.deliveryLimit }
    else {
      this.#policy = policy
      this.#letters = DeadLetterWriter.ifNeeded(this.#client, this.#options, policy)
    }
    return policy
  }

  setLimit(deliveryLimit: number): void {
    this.#leaderLimit = deliveryLimit
  }

  /** Takes a delivery that is reserved for the dead letter, and returns whether it is one. */
  takeReserved(delivery: ShareDelivery): boolean {
    if (!this.#letters || delivery.deliveryCount < this.#limit) return false
    this.#giveUp(delivery, new RunningJob(delivery, delivery.deliveryCount - 1), 'release', CRASHED)
    return true
  }

  /** Takes a job whose attempt has ended without success. The worker still has its lock. */
  add(delivery: ShareDelivery, job: RunningJob, outcome: Outcome = 'release', cause?: unknown): void {
    const { memberBackoff, memberRetriesForever } = this.#policy
    if (outcome === 'reject') this.#giveUp(delivery, job, outcome, 'the handler rejected it', cause)
    else if (job.attempt >= this.#limit && !memberRetriesForever)
      this.#giveUp(delivery, job, outcome, 'this was its last attempt', cause)
    else if (this.#isClosing || !(memberBackoff || this.#mustKeep(delivery))) delivery.acknowledge('release')
    else this.#wait(delivery, job.attempt + 1, memberBackoff ? backoffMs(job.attempt - 1, memberBackoff) : 0)
    const isOld = this.#client.clock.mono() - this.#policyReadMs > POLICY_AGE_MS
    // The consumer reports a broker that cannot be reached.
    if (isOld && this.#leaderLimit === undefined) this.readPolicy().catch(() => {})
  }

  /** Starts the jobs that wait for a place. The caller first finishes the job that has left one. */
  offerPlace(): void {
    if (this.#due.size > 0) this.#client.clock.soon(() => this.#startDue())
  }

  /** Takes the news that the broker has stored a release or a rejection. */
  confirmed(delivery: ShareDelivery): void {
    const report = this.#ending.get(delivery)
    if (this.#ending.delete(delivery)) this.#options.onError(report!)
  }

  /** Drops a job whose lock is lost. The broker delivers it again. */
  forget(delivery: ShareDelivery): void {
    this.#ending.delete(delivery)
    if (this.#due.delete(delivery)) this.#consumer.request(1)
    this.#stopWaiting(delivery)
  }

  /** Reports a job that another worker could not. Its record is read again, to identify it. */
  reportAbandoned({ source, offset, deliveryCount }: AbandonedRecord): void {
    const bare = { offset, timestamp: -1, key: null, value: null, headers: [] }
    const report = (record: BatchRecord = bare) =>
      this.#options.onError(this.#reportOf(new RunningJob({ source, record }, deliveryCount), CRASHED))
    this.#track(this.#read({ ...source, offset }).then(report, () => report()))
  }

  /** Releases the waiting jobs, and those that fail from now on, so that other workers get them. */
  stopRetrying(): void {
    this.#isClosing = true
    for (const delivery of this.#waiting.keys()) {
      this.forget(delivery)
      delivery.acknowledge('release')
    }
  }

  /** Waits for the dead letters and the reports that are under way. */
  async close(): Promise<void> {
    await Promise.all(this.#tasks)
  }

  get #limit(): number {
    return this.#leaderLimit ?? this.#policy.deliveryLimit
  }

  /** Returns whether a release would leave the job no delivery to run in. */
  #mustKeep({ deliveryCount }: ShareDelivery): boolean {
    return deliveryCount + (this.#letters ? 1 : 0) >= this.#limit
  }

  #wait(delivery: ShareDelivery, attempt: number, delayMs: number): void {
    const retry = async () => {
      if (!this.#mustKeep(delivery)) {
        this.#stopWaiting(delivery)
        return delivery.acknowledge('release')
      }
      await this.#consumer.withdraw(1)
      if (!this.#waiting.has(delivery)) return this.#consumer.request(1)
      this.#due.set(delivery, attempt)
      this.#startDue()
    }
    this.#waiting.set(delivery, this.#client.clock.after(delayMs, retry, 'job-backoff'))
    this.#hold(delivery, 1)
  }

  #startDue(): void {
    for (const [delivery, attempt] of this.#due) {
      if (!this.#options.hasPlace()) return
      this.#due.delete(delivery)
      this.#stopWaiting(delivery)
      this.#options.run(delivery, attempt)
    }
  }

  #stopWaiting(delivery: ShareDelivery): void {
    this.#waiting.get(delivery)?.cancel()
    if (this.#waiting.delete(delivery)) this.#hold(delivery, -1)
  }

  /** A record keeps its batch in memory. */
  #hold({ record }: ShareDelivery, sign: 1 | -1): void {
    this.#heldBytes += sign * Math.max(decodedBytesOf(record), BATCH_BYTES)
    this.#consumer.setPaused(this.#heldBytes > HELD_BYTES_MAX)
  }

  #giveUp(delivery: ShareDelivery, job: RunningJob, outcome: Outcome, why: string, cause?: unknown): void {
    this.#ending.set(delivery, this.#reportOf(job, why, cause))
    if (this.#letters) this.#track(this.#writeLetter(this.#letters, delivery, job.attempt, outcome))
    else delivery.acknowledge(outcome)
  }

  /** Keeps the job's lock until its letter is stored, or the worker closes. */
  async #writeLetter(letters: DeadLetterWriter, delivery: ShareDelivery, attempt: number, outcome: Outcome) {
    this.#hold(delivery, 1)
    while (this.#ending.has(delivery)) {
      try {
        await letters.write(delivery, attempt, outcome)
        delivery.acknowledge('reject')
        break
      } catch (error) {
        const pauseMs = this.#letterPauses.failed(error as Error)
        if (this.#isClosing) this.#releaseUnwritten(delivery, error)
        else await pause(this.#client.clock, pauseMs, 'dead-letter-pause')
      }
    }
    this.#hold(delivery, -1)
  }

  #releaseUnwritten(delivery: ShareDelivery, cause: unknown): void {
    const report = this.#ending.get(delivery)
    this.#ending.delete(delivery)
    delivery.acknowledge('release')
    const what = 'given up without a dead letter, because the worker closed before it could write one'
    if (report && delivery.deliveryCount >= this.#limit)
      this.#options.onError(new JobError('given-up', report.job, what, { cause }))
  }

  #reportOf(job: RunningJob, why: string, cause?: unknown): JobError {
    const { deadLetterTopic } = this.#policy
    const what = `given up, because ${why}${deadLetterTopic ? `; see ${deadLetterTopic}` : ''}`
    return new JobError('given-up', job, what, cause === undefined ? undefined : { cause })
  }

  async #read(place: { topic: string; partition: number; offset: number }) {
    const { offset } = place
    for await (const { records } of new PartitionFetcher(this.#client, [
      { ...place, endOffset: offset + 1 },
    ]).batches())
      return records.find(record => record.offset === offset)
    return undefined
  }

  #track(task: Promise<void>): void {
    this.#tasks.add(task)
    void task.then(() => this.#tasks.delete(task))
  }
}
