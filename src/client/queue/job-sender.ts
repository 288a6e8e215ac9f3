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
  #prepared: Promise<unknown> | undefined
  #expiresMs = 0

  /** `prepare` must create the topic if it is missing, and make it known to the client. */
  constructor(client: KafkaClient, topic: string, prepare: () => Promise<unknown>) {
    this.#client = client
    this.#topic = topic
    this.#prepare = prepare
    this.#producer = new Producer(client, { batchBytes: BATCH_BYTES })
  }

  /** Resolves when the client knows the topic. */
  ready(): Promise<unknown> {
    const nowMs = this.#client.clock.mono()
    if (this.#prepared && nowMs < this.#expiresMs) return this.#prepared
    this.#expiresMs = nowMs + METADATA_AGE_MS
    const prepared = this.#prepare()
    prepared.catch(() => this.#forget(prepared))
    this.#prepared = prepared
    return prepared
  }

  async send(record: OutgoingRecord): Promise<AddedJob> {
    for (let isRepeated = false; ; isRepeated = true) {
      const prepared = this.ready()
      await prepared
      try {
        const count = this.#client.view.topics.get(this.#topic)!.partitions.length
        const partition = this.#producer.choosePartition(this.#topic, count, record)
        return { partition, offset: await this.#producer.submit(this.#topic, partition, [record]) }
      } catch (error) {
        if (isRepeated || !(error instanceof KafkaError && REPLACED.test(error.error))) throw error
        this.#forget(prepared)
      }
    }
  }

  #forget(prepared: Promise<unknown>): void {
    if (this.#prepared === prepared) this.#prepared = undefined
  }
}
