/**
 * Adds jobs to a topic, with an idempotent producer and acks=all. Each call gets its own result.
 *
 * A `Producer` stops at its first lasting error, and never looks for new partitions. A program keeps its
 * queue for months. So the queue replaces its producer after an error, and every few minutes. The new one
 * begins when the old one has ended, so the jobs of a partition stay in order.
 */
import { isObject, requireInteger } from '../../base/arguments.ts'
import { encodeRecord, listHeaders, type NewRecord } from '../../protocol/new-record.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { type DeliveredBatch, type OutgoingRecord, Producer } from '../producer.ts'
import { requireNamedTopic } from '../share/share-start.ts'

/** The place of a job in its topic. */
export interface AddedJob {
  readonly partition: number
  /** The offset, or −1 if the broker had stored the record already and no longer knows where. */
  readonly offset: number
}

/** A topic to which a program adds jobs. */
export interface Queue extends AsyncDisposable {
  /**
   * Adds a job, and resolves when the broker has stored it. Jobs that are added together share a request, so
   * add many with `Promise.all`.
   *
   * Rejects with a `TypeError` if the record is invalid. If the broker refuses a batch, or does not answer
   * within `timeoutMs`, all jobs that are under way are rejected, and some may have been stored. The queue
   * can still be used.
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
   * Waits for the jobs that are under way, and closes the connections.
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

/** Small, because a worker gets a whole batch with each fetch, however few of its records it takes. */
const BATCH_BYTES = 16 << 10
/** The default of `metadata.max.age.ms` in Kafka's clients. */
const PRODUCER_AGE_MS = 300_000

/** Opens a queue, which then owns the client. */
export async function startQueue(client: KafkaClient, topic: string): Promise<Queue> {
  const queue = new JobQueue(client, topic)
  try {
    await requireNamedTopic(client, topic, true)
  } catch (error) {
    await client.close()
    throw error
  }
  return queue
}

class JobQueue implements Queue {
  readonly #client: KafkaClient
  readonly #topic: string
  #sender: Sender
  #isClosed = false

  constructor(client: KafkaClient, topic: string) {
    this.#client = client
    this.#topic = topic
    this.#sender = new Sender(client, topic, Promise.resolve())
  }

  async add(given: NewRecord, ...more: unknown[]): Promise<AddedJob> {
    // Other queues take options here, such as a delay.
    if (isObject(more[0]))
      throw new TypeError(
        'add takes only a record. Jobs have no delay, and retries are settings of the group',
      )
    if (this.#isClosed) throw new Error(`the queue ${this.#topic} is closed`)
    const { key, value, headers, timestamp = this.#client.clock.wall(), partition } = encodeRecord(given)
    if (partition !== undefined) requireInteger('partition', partition)
    if (!this.#sender.isUsable) {
      const ready = this.#sender.settled().then(() => requireNamedTopic(this.#client, this.#topic, true))
      this.#sender = new Sender(this.#client, this.#topic, ready)
    }
    const record = { key, value, headers: listHeaders(headers), timestamp }
    return this.#sender.send(partition === undefined ? record : { ...record, partition })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await this.#sender.settled()
    await this.#client.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/** One producer, with the calls that wait for it. */
class Sender {
  readonly #client: KafkaClient
  readonly #topic: string
  readonly #producer: Producer
  readonly #ready: Promise<void>
  readonly #retiresMs: number
  readonly #waiting = new Map<OutgoingRecord, PromiseWithResolvers<AddedJob>>()
  #hasFailed = false

  constructor(client: KafkaClient, topic: string, ready: Promise<void>) {
    this.#client = client
    this.#topic = topic
    this.#ready = ready
    this.#retiresMs = client.clock.mono() + PRODUCER_AGE_MS
    const delivered = (batch: DeliveredBatch) => this.#delivered(batch)
    // Callers wait for their own records, so the producer need not hold them back.
    const sizes = { batchBytes: BATCH_BYTES, bufferBytes: Number.POSITIVE_INFINITY }
    this.#producer = new Producer(client, { ...sizes, delivered, failed: this.#failed })
  }

  get isUsable(): boolean {
    return !this.#hasFailed && this.#client.clock.mono() < this.#retiresMs
  }

  send(record: OutgoingRecord): Promise<AddedJob> {
    const result = Promise.withResolvers<AddedJob>()
    this.#waiting.set(record, result)
    const refused = (error: unknown) => {
      this.#waiting.delete(record)
      result.reject(error)
    }
    this.#ready.then(() => this.#producer.send(this.#topic, record), this.#failed).catch(refused)
    return result.promise
  }

  async settled(): Promise<void> {
    await Promise.allSettled(Array.from(this.#waiting.values(), ({ promise }) => promise))
  }

  #delivered({ partition, baseOffset, records }: DeliveredBatch): void {
    for (const [index, record] of records.entries()) {
      this.#waiting.get(record)?.resolve({ partition, offset: baseOffset < 0 ? -1 : baseOffset + index })
      this.#waiting.delete(record)
    }
  }

  readonly #failed = (error: unknown): void => {
    this.#hasFailed = true
    for (const { reject } of this.#waiting.values()) reject(error)
    this.#waiting.clear()
  }
}
