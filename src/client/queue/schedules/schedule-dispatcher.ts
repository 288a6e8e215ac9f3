/**
 * Moves the due jobs of one schedule partition into their queue. One transaction writes the jobs, and the
 * marks that say so.
 *
 * Invariants:
 *
 * - The partition has one transactional id. `open` fences the previous dispatcher before it reads. So each
 *   run of a job is committed once, even if two workers both believe that they own the partition.
 * - Each round first reads the clock, and then the partition to its end. So no job is early, and a `cancel`
 *   or an `add` that was acknowledged before a job's time takes effect.
 * - A job that the queue's topic refuses stays scheduled, and holds up no other job.
 *
 * After a method has rejected, the caller must open a new dispatcher, which can have the same log.
 */
import { errorMessageOf } from '../../../base/built-ins.ts'
import { KafkaError } from '../../../protocol/errors.ts'
import type { BatchRecord } from '../../../protocol/record.ts'
import type { KafkaClient } from '../../kafka-client.ts'
import { isRecordError, type OutgoingRecord, sizeOfAll } from '../../producer.ts'
import { TransactionalProducer } from '../../records/transactional-producer.ts'
import { requireNamedTopic } from '../../share/share-start.ts'
import { BATCH_BYTES, METADATA_AGE_MS, SCHEDULE_HEADER } from '../job.ts'
import { type ScheduleLog, TRANSACTION_TIMEOUT_MS } from './schedule-log.ts'
import { contentOf } from './schedule-record.ts'
import type { WaitingJob } from './schedule-table.ts'
import { findScheduleTopic } from './schedule-topic.ts'
import { findNextRun } from './timing.ts'

/** The limits of one transaction. An id with more `versions` is tidied in several, before its job is due. */
export const ROUND = { jobs: 500, bytes: 1 << 20, versions: 500 }
/** The approximate size of a mark, without its id. */
const MARK_BYTES = 40
/** A quota or a slow link must not let transactions expire. So they grow only while they are quick. */
const FIRST_ROUND_BYTES = 32 << 10
const QUICK_MS = TRANSACTION_TIMEOUT_MS / 30
/** The longest wait for records. A wall clock that jumps forward is noticed after this time. */
const WAIT_MS_MAX = 5_000

/** A job that cannot be delivered as it is. Its transaction is aborted. */
class RefusedJob extends Error {}

/** Returns whether another dispatcher has taken over, or the coordinator has given up on this one. */
export function isFenced(error: unknown): boolean {
  const names =
    /^(PRODUCER_FENCED|INVALID_PRODUCER_(EPOCH|ID_MAPPING)|INVALID_TXN_STATE|TRANSACTION_ABORTABLE)$/
  return error instanceof KafkaError && names.test(error.error)
}

export class ScheduleDispatcher {
  readonly #client: KafkaClient
  readonly #log: ScheduleLog
  readonly #producer: TransactionalProducer
  /** Halved after a refusal, until the refused job is alone. */
  #jobsMax = ROUND.jobs
  #bytesMax = FIRST_ROUND_BYTES
  #refreshesMs = 0
  /** Whether the last transaction was committed. */
  #hasCommitted = false
  #transaction: Promise<unknown> = Promise.resolve()

  /** Takes the partition over, and reads it. The log must have the same client. */
  static async open(client: KafkaClient, log: ScheduleLog): Promise<ScheduleDispatcher> {
    if (!(await findScheduleTopic(client, log.queue)))
      throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${log.topic}`)
    const producer = await TransactionalProducer.open(client, {
      transactionalId: `${log.topic}-${log.partition}`,
      timeoutMs: TRANSACTION_TIMEOUT_MS,
      batchBytes: BATCH_BYTES,
    })
    await log.catchUp()
    return new ScheduleDispatcher(client, log, producer)
  }

  private constructor(client: KafkaClient, log: ScheduleLog, producer: TransactionalProducer) {
    this.#client = client
    this.#log = log
    this.#producer = producer
  }

  /** Resolves when the transaction that is under way has ended, in whatever way. */
  async idle(): Promise<void> {
    await this.#transaction.catch(() => {})
  }

  /**
   * Delivers some jobs that are due. If there are none, waits for the next one or for new records. Calls
   * `report` for a job that cannot be delivered.
   */
  async step(report: (error: Error) => void): Promise<void> {
    const { table } = this.#log
    const nowMs = this.#client.clock.wall()
    if (table.readyAt > nowMs) {
      await this.#log.poll(Math.min(Math.ceil(table.readyAt - nowMs), WAIT_MS_MAX))
      return
    }
    await this.#log.catchUp()
    const ids = this.#fillRound(table.ready(nowMs))
    if (ids.length === 0) return
    try {
      await this.#settle(ids, job => job.at <= nowMs && table.countVersions(job.id) <= ROUND.versions)
      this.#jobsMax = Math.min(2 * this.#jobsMax, ROUND.jobs)
    } catch (error) {
      if (!(error instanceof RefusedJob)) throw error
      this.#jobsMax = Math.ceil(ids.length / 2)
      if (ids.length > 1) return
      const pauseMs = table.postpone(ids[0]!, this.#client.clock.wall())
      report(this.#refusal(ids[0]!, error, `the next attempt is in ${pauseMs / 1_000} s`))
    }
  }

  /**
   * Delivers jobs before their time, and calls `promoted` with the number of those in each transaction. Skips
   * those that have run, or have changed, since they were listed.
   */
  async promote(jobs: readonly WaitingJob[], promoted: (count: number) => void): Promise<void> {
    const isWaiting = ({ id, offset, at }: WaitingJob) => {
      const job = this.#log.table.find(id)
      return job?.offset === offset && job.at === at
    }
    const left = jobs.values()
    // An array's iterator goes on where the last round has stopped.
    const next = () => this.#fillRound(left.filter(isWaiting).map(({ id }) => id))
    for (let ids = next(); ids.length > 0; ids = next()) {
      await this.#settle(ids, () => true).catch(error => {
        const name = ids.length === 1 ? ids[0]! : `${ids[0]} or one of ${ids.length - 1} others`
        throw error instanceof RefusedJob ? this.#refusal(name, error, 'it stays scheduled') : error
      })
      promoted(ids.length)
    }
  }

  #fillRound(candidates: Iterable<string>): string[] {
    const { table } = this.#log
    const ids: string[] = []
    let bytes = 0
    for (const id of candidates) {
      ids.push(id)
      bytes += (table.find(id)?.bytes ?? 0) + (table.findPredecessor(id)?.bytes ?? 0)
      bytes += table.countVersions(id) * (id.length + MARK_BYTES)
      if (ids.length >= this.#jobsMax || bytes >= this.#bytesMax) break
    }
    return ids
  }

  /** Delivers the due jobs of these ids, and removes the versions that are done. */
  async #settle(ids: readonly string[], isDue: (job: WaitingJob) => boolean): Promise<void> {
    const { table } = this.#log
    const due = ids.flatMap(id => table.find(id) ?? []).filter(isDue)
    await this.#refreshQueue()
    // After a long outage, the table can have versions whose tombstones were compacted away unseen.
    const predecessors = ids.flatMap(id => table.findPredecessor(id) ?? [])
    const records = await this.#log.read([...due, ...predecessors])
    if (predecessors.some(({ offset }) => !records.has(offset)))
      throw this.#log.startOver('a replaced job is missing')
    const nowMs = this.#client.clock.wall()
    const deliveries = due.map(job => this.#deliveryOf(job, records.get(job.offset), nowMs))
    const marks = ids.flatMap(id => {
      const job = table.find(id)
      if (job && isDue(job)) return table.marksFor(id, nextRunAfter(job, nowMs), nowMs)
      return table.marksFor(id, job?.at, nowMs, ROUND.versions)
    })
    const beganMs = this.#client.clock.mono()
    this.#transaction = this.#transact(deliveries, marks)
    await this.#transaction
    const bytes = sizeOfAll(deliveries) + sizeOfAll(marks)
    const isQuick = this.#client.clock.mono() - beganMs < QUICK_MS
    const wanted = isQuick ? Math.max(this.#bytesMax, 2 * bytes) : Math.max(bytes / 2, FIRST_ROUND_BYTES)
    this.#bytesMax = Math.min(wanted, ROUND.bytes)
  }

  async #refreshQueue(): Promise<void> {
    if (this.#client.clock.mono() < this.#refreshesMs) return
    await requireNamedTopic(this.#client, this.#log.queue, false)
    this.#refreshesMs = this.#client.clock.mono() + METADATA_AGE_MS
  }

  #deliveryOf({ id, at }: WaitingJob, record: BatchRecord | undefined, timestamp: number): OutgoingRecord {
    if (!record) throw this.#log.startOver(`job ${id} is missing`)
    const { key, value, headers, partition = -1 } = contentOf(record)
    return {
      key,
      value,
      headers: [...headers, { key: SCHEDULE_HEADER, value: JSON.stringify({ id, at }) }],
      timestamp,
      partition: this.#client.view.findPartition(this.#log.queue, partition)?.partition,
    }
  }

  async #transact(deliveries: readonly OutgoingRecord[], marks: readonly OutgoingRecord[]): Promise<void> {
    const { topic, partition } = this.#log
    const producer = this.#producer
    try {
      for (const record of marks) await producer.send(topic, { ...record, partition })
      // Some groups read aborted transactions. They would get the jobs again at each attempt of a dispatcher
      // that cannot write its marks, as without the right to.
      if (!this.#hasCommitted) await producer.flush()
      for (const record of deliveries) await producer.send(this.#log.queue, record)
      await producer.flush()
    } catch (error) {
      this.#hasCommitted = false
      // An open transaction would hold back all later jobs of the queue.
      const aborted = producer.abort()
      await (isRecordError(error) ? aborted : aborted.catch(() => {}))
      throw isRecordError(error) ? new RefusedJob(errorMessageOf(error), { cause: error }) : error
    }
    await producer.commit()
    this.#hasCommitted = true
  }

  #refusal(name: string, { message, cause }: RefusedJob, outcome: string): Error {
    const text = `cannot deliver the scheduled job ${name} to ${this.#log.queue}: ${message}; ${outcome}`
    return new Error(text, { cause })
  }
}

/** Missed runs are not made up for, and a promoted run takes the place of the one that was next. */
function nextRunAfter({ at, repetition }: WaitingJob, nowMs: number): number | undefined {
  try {
    return repetition && findNextRun(repetition, Math.max(at, nowMs))
  } catch (error) {
    // The process that added the job may know a time zone that this one lacks.
    throw new RefusedJob(errorMessageOf(error), { cause: error })
  }
}
