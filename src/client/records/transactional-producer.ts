/**
 * Writes records and offsets in one transaction after another (KIP-98). The broker adds the partitions
 * itself, and each transaction gets a new epoch (KIP-890).
 *
 * `open` fences all earlier producers with the same transactional id, and aborts their open transaction.
 * After an error, the caller may only `abort`. If that fails too, it must open a new producer.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { EndTxn } from '../../protocol/messages/end-txn.ts'
import { InitProducerId } from '../../protocol/messages/init-producer-id.ts'
import { TxnOffsetCommit } from '../../protocol/messages/txn-offset-commit.ts'
import { errorOf } from '../error-response.ts'
import type { PartitionOffset } from '../group-offsets.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { type OutgoingRecord, Producer, type ProducerOptions } from '../producer.ts'

export interface TransactionalProducerOptions extends Pick<ProducerOptions, 'batchBytes' | 'bufferBytes'> {
  readonly transactionalId: string
  /** The time after which the coordinator aborts a transaction. */
  readonly timeoutMs: number
}

type Identity = NonNullable<ProducerOptions['transaction']>

/** The first version of EndTxn whose response has the next epoch. */
const END_TXN_WITH_EPOCH = 5
const errorIn = ({ errorCode }: { errorCode: number }) => errorOf(errorCode)

export class TransactionalProducer {
  readonly #client: KafkaClient
  readonly #options: TransactionalProducerOptions
  #identity: Identity
  /** Exists while a transaction is open. */
  #producer: Producer | undefined

  static async open(
    client: KafkaClient,
    options: TransactionalProducerOptions,
  ): Promise<TransactionalProducer> {
    const { transactionalId, timeoutMs: transactionTimeoutMs } = options
    if ((await client.retry(() => client.toAny())).versionFor(EndTxn) < END_TXN_WITH_EPOCH)
      throw new KafkaError('UNSUPPORTED_VERSION', 'these transactions require Kafka 4.0 or later (KIP-890)')
    const request = { transactionalId, transactionTimeoutMs }
    const response = await client.askCoordinator({ transactionalId }, InitProducerId, request, errorIn)
    const { producerId, producerEpoch } = response
    return new TransactionalProducer(client, options, { transactionalId, producerId, producerEpoch })
  }

  private constructor(client: KafkaClient, options: TransactionalProducerOptions, identity: Identity) {
    this.#client = client
    this.#options = options
    this.#identity = identity
  }

  /** Adds a record to the transaction, as `Producer.send` does. */
  send(topic: string, record: OutgoingRecord): Promise<void> {
    return this.#begin().send(topic, record)
  }

  /** Resolves when the leaders have all records. They are not committed yet. */
  async flush(): Promise<void> {
    await this.#producer?.flush()
  }

  /** Adds an offset of a group without members to the transaction. */
  async sendOffset(groupId: string, at: PartitionOffset, committedMetadata: string): Promise<void> {
    this.#begin()
    const partitions = [{ partitionIndex: at.partition, committedOffset: at.offset, committedMetadata }]
    const topics = [{ name: at.topic, topicId: this.#client.view.topicIdOf(at.topic), partitions }]
    await this.#client.askCoordinator(groupId, TxnOffsetCommit, { ...this.#identity, groupId, topics }, one =>
      errorIn(one.topics[0]!.partitions[0]!),
    )
  }

  async commit(): Promise<void> {
    await this.flush()
    await this.#end(true)
  }

  abort(): Promise<void> {
    return this.#end(false)
  }

  #begin(): Producer {
    this.#producer ??= new Producer(this.#client, { ...this.#options, transaction: this.#identity })
    return this.#producer
  }

  async #end(committed: boolean): Promise<void> {
    if (!this.#producer) return
    const { transactionalId } = this.#identity
    const request = { ...this.#identity, committed }
    const next = await this.#client.askCoordinator({ transactionalId }, EndTxn, request, errorIn)
    this.#identity = { transactionalId, producerId: next.producerId, producerEpoch: next.producerEpoch }
    this.#producer = undefined
  }
}
