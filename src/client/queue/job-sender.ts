/**
 * Writes the records of a queue to one topic, with an idempotent producer and acks=all. Each call gets its
 * own result.
 *
 * A program keeps its queue for months, and a test keeps it across resets. So the sender looks for new
 * partitions every few minutes, and prepares the topic again if it was deleted.
 */
import { KafkaError } from '../../protocol/errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { type OutgoingRecord, Producer } from '../producer.ts'
import { BATCH_BYTES, METADATA_AGE_MS } from './job.ts'

/** The position of a job in its topic. */
export interface AddedJob {
  readonly partition: number
  /** The offset, or −1 if the broker had already stored the record and no longer knows its offset. */
  readonly offset: number
}

/** The errors of a topic that was deleted, or created again, since it was prepared. */
const REPLACED =
  /^(UNKNOWN_TOPIC_OR_PARTITION|UNKNOWN_TOPIC_ID|UNKNOWN_PRODUCER_ID|OUT_OF_ORDER_SEQUENCE_NUMBER)$/

export class JobSender {
  readonly #client: KafkaClient
  readonly #topic: string
  readonly #prepare: () => Promise<unknown>
  readonly #producer: Producer
  #prepared: Promise<string | undefined> | undefined
  #expiresMs = 0

  /** `prepare` must create the topic if it is missing, and make it known to the client. */
  constructor(client: KafkaClient, topic: string, prepare: () => Promise<unknown>) {
    this.#client = client
    this.#topic = topic
    this.#prepare = prepare
    this.#producer = new Producer(client, { batchBytes: BATCH_BYTES })
  }

  /** Resolves with the topic's id when the client knows the topic. */
  ready(): Promise<string | undefined> {
    const nowMs = this.#client.clock.mono()
    if (this.#prepared && nowMs < this.#expiresMs) return this.#prepared
    this.#expiresMs = nowMs + METADATA_AGE_MS
    const prepared = this.#prepare().then(() => this.#client.view.topicIdOf(this.#topic))
    prepared.catch(() => this.#forget(prepared))
    this.#prepared = prepared
    return prepared
  }

  async send(record: OutgoingRecord): Promise<AddedJob> {
    for (let isRepeated = false; ; isRepeated = true) {
      const prepared = this.ready()
      const topicId = await prepared
      try {
        const count = this.#client.view.topics.get(this.#topic)!.partitions.length
        const partition = this.#producer.choosePartition(this.#topic, count, record)
        const offset = await this.#producer.submit(this.#topic, partition, [record])
        // The producer may have found a new topic of this name by itself, which would let the job expire.
        if (this.#client.view.topicIdOf(this.#topic) !== topicId) await this.#prepareAgain(prepared)
        return { partition, offset }
      } catch (error) {
        if (isRepeated || !(error instanceof KafkaError && REPLACED.test(error.error))) throw error
        this.#forget(prepared)
      }
    }
  }

  /** The job is stored, so a failure must not make the caller add it again. The next call tries once more. */
  async #prepareAgain(prepared: Promise<unknown>): Promise<void> {
    this.#forget(prepared)
    await this.ready().catch(() => {})
  }

  #forget(prepared: Promise<unknown>): void {
    if (this.#prepared === prepared) this.#prepared = undefined
  }
}
