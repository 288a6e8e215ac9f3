/**
 * A producer with a transactional id. It speaks either version of the protocol: in the old one, it adds
 * partitions to its transaction itself, and its epoch stays the same; in the new one, the epoch grows with
 * each transaction (KIP-890).
 *
 * Requests are sent again until the timeout of the `KafkaClient`. Any other error means that this producer is
 * fenced, or that its transaction is lost. Its owner should then go on with a new one.
 */
import { ConnectionError } from '../../../src/client/connection-error.ts'
import { errorOf, requireSuccess } from '../../../src/client/error-response.ts'
import type { KafkaClient } from '../../../src/client/kafka-client.ts'
import { sendToLeaders } from '../../../src/client/leader-requests.ts'
import { byTopic, type TopicPartition, topicPartitionKey } from '../../../src/client/topic-partition.ts'
import { KafkaError } from '../../../src/protocol/errors.ts'
import { AddOffsetsToTxn } from '../../../src/protocol/messages/add-offsets-to-txn.ts'
import { AddPartitionsToTxn } from '../../../src/protocol/messages/add-partitions-to-txn.ts'
import { EndTxn } from '../../../src/protocol/messages/end-txn.ts'
import { FindCoordinator } from '../../../src/protocol/messages/find-coordinator.ts'
import { InitProducerId } from '../../../src/protocol/messages/init-producer-id.ts'
import { Produce } from '../../../src/protocol/messages/produce.ts'
import { TxnOffsetCommit } from '../../../src/protocol/messages/txn-offset-commit.ts'
import { buildBatch } from '../../../src/protocol/record.ts'
import {
  NO_PRODUCER_EPOCH,
  NO_PRODUCER_ID,
  type ProducerIdAndEpoch,
} from '../../../src/protocol/record-batch.ts'
import type {
  Api,
  Decoded,
  DecodedResponseOf,
  Encodable,
  Fields,
  RequestOf,
} from '../../../src/protocol/schema.ts'

const TRANSACTION_KEY = 1
/** The newest versions that a producer with the old protocol, or with the new one, uses. */
const versions = {
  old: { init: 4, produce: 11, offsets: 4, end: 4 },
  new: { init: 5, produce: 13, offsets: 5, end: 5 },
} as const
/**
 * Errors that `sendToLeaders` does not retry, but that pass: a broker may hear of a new partition later than
 * the client, and the disk of a partition's only replica may be full for a while.
 */
const passing = new Set(['UNKNOWN_TOPIC_OR_PARTITION', 'KAFKA_STORAGE_ERROR'])

export interface TransactionalClientOptions {
  readonly transactionalId: string
  /** Time after which the coordinator aborts a transaction. */
  readonly transactionTimeoutMs: number
  readonly protocol: keyof typeof versions
  /**
   * Time after which a request without an answer is sent again. The broker may still carry out the first one.
   */
  readonly requestTimeoutMs: number
}

export class TransactionalClient {
  readonly protocol: keyof typeof versions
  /**
   * Whether the producer has sent its last registration more than once. One copy may then fence the other:
   * it may arrive late, or at a new coordinator, which does not know the epoch before the present one.
   */
  mayFenceItself = false
  readonly #client: KafkaClient
  readonly #options: TransactionalClientOptions
  #producer: ProducerIdAndEpoch = { producerId: NO_PRODUCER_ID, producerEpoch: NO_PRODUCER_EPOCH }
  /** The next sequence of each partition. */
  readonly #sequences = new Map<string, number>()
  /** The partitions and groups that the client itself has added to the transaction. */
  readonly #added = new Set<string>()
  #coordinatorId: number | undefined
  /** Whether a request of this epoch was sent again, so that its first copy may arrive at any time. */
  #isDoubtful = false
  #lastEnd: RequestOf<typeof EndTxn> | undefined

  constructor(client: KafkaClient, options: TransactionalClientOptions) {
    this.#client = client
    this.#options = options
    this.protocol = options.protocol
  }

  /**
   * Registers the producer. This fences the earlier ones with its transactional id, and aborts what they
   * left.
   */
  async start(): Promise<void> {
    const { transactionalId, transactionTimeoutMs } = this.#options
    const request = { transactionalId, transactionTimeoutMs, ...this.#producer }
    this.#isDoubtful = false
    const asking = this.#ask(InitProducerId, request, this.#versions.init)
    const { producerId, producerEpoch } = await asking.finally(() => {
      this.mayFenceItself = this.#isDoubtful
    })
    this.#begin({ producerId, producerEpoch })
  }

  /** Writes records to a partition, as part of the transaction. Returns the offset of the first one. */
  async send(
    place: TopicPartition,
    values: readonly Buffer[],
    recordKey: Buffer | null = null,
  ): Promise<number> {
    const key = topicPartitionKey(place)
    if (this.protocol === 'old') await this.#addPartition(place)
    const baseSequence = this.#sequences.get(key) ?? 0
    this.#sequences.set(key, baseSequence + values.length)
    const timestamp = this.#client.clock.wall()
    const records = buildBatch(
      values.map(value => ({ key: recordKey, value, timestamp })),
      { ...this.#producer, baseSequence, isTransactional: true },
    )
    const pauses = this.#client.pauses()
    for (;;) {
      const outcome = await this.#produce(place, records)
      if (typeof outcome === 'number') return outcome
      if (!passing.has(outcome.error) || !(await pauses.next())) throw outcome
    }
  }

  async #produce(place: TopicPartition, records: Buffer): Promise<number | KafkaError> {
    const { transactionalId, requestTimeoutMs: timeoutMs } = this.#options
    const [outcome] = await sendToLeaders<TopicPartition, number>(this.#client, [place], async connection => {
      const { topic: name, partition: index } = place
      const topicId = this.#client.view.topicIdOf(name)
      const topicData = [{ name, topicId, partitionData: [{ index, records }] }]
      const request = { transactionalId, acks: -1, timeoutMs, topicData }
      const sent = connection.request(Produce, request, this.#with(this.#versions.produce))
      const { errorCode, baseOffset } = (await this.#noting(sent)).responses[0]!.partitionResponses[0]!
      if (errorCode !== 0) this.#isDoubtful = true
      return new Map([[topicPartitionKey(place), errorOf(errorCode) ?? baseOffset]])
    })
    return outcome!
  }

  /** Commits offsets of a group. They count when the transaction is committed. */
  async commitOffsets(
    groupId: string,
    offsets: readonly (TopicPartition & { readonly offset: number })[],
  ): Promise<void> {
    const { transactionalId } = this.#options
    const producer = this.#producer
    if (this.protocol === 'old' && !this.#added.has(groupId)) {
      await this.#ask(AddOffsetsToTxn, { transactionalId, groupId, ...producer }, 3)
      this.#added.add(groupId)
    }
    const topics = Array.from(byTopic(offsets), ([name, partitions]) => ({
      name,
      partitions: partitions.map(({ partition, offset }) => {
        return { partitionIndex: partition, committedOffset: offset, committedMetadata: '' }
      }),
    }))
    const request = { transactionalId, groupId, ...producer, topics }
    const errorIn = (answer: DecodedResponseOf<typeof TxnOffsetCommit>) => {
      const codes = answer.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode))
      return errorOf(codes.find(code => code !== 0) ?? 0)
    }
    const options = this.#with(this.#versions.offsets)
    await this.#client.retry(() =>
      this.#noting(this.#client.askCoordinator(groupId, TxnOffsetCommit, request, errorIn, options)),
    )
  }

  /** Commits or aborts the transaction. Nothing else may be on its way. */
  async end(isCommit: boolean): Promise<void> {
    const { transactionalId } = this.#options
    this.#lastEnd = { transactionalId, ...this.#producer, committed: isCommit }
    const { producerId, producerEpoch } = await this.#ask(EndTxn, this.#lastEnd, this.#versions.end)
    this.#added.clear()
    if (this.protocol === 'new') this.#begin({ producerId, producerEpoch })
    // With the old protocol, a late copy of a request would count for the next transaction.
    else if (this.#isDoubtful) await this.start()
  }

  /** Returns a function that sends the last request to end a transaction once more, through any client. */
  get lastEnd(): (client: KafkaClient) => Promise<void> {
    const request = this.#lastEnd!
    return async client => {
      const coordinator = await client.toLeader(await this.#findCoordinator())
      requireSuccess((await coordinator.request(EndTxn, request, this.#with(this.#versions.end))).errorCode)
    }
  }

  get #versions() {
    return versions[this.protocol]
  }

  #with(version: number) {
    return { version, timeoutMs: this.#options.requestTimeoutMs }
  }

  #begin(producer: ProducerIdAndEpoch): void {
    this.#producer = producer
    this.#sequences.clear()
    this.#isDoubtful = false
  }

  async #addPartition({ topic, partition }: TopicPartition): Promise<void> {
    const key = topicPartitionKey({ topic, partition })
    if (this.#added.has(key)) return
    const request = {
      v3AndBelowTransactionalId: this.#options.transactionalId,
      v3AndBelowProducerId: this.#producer.producerId,
      v3AndBelowProducerEpoch: this.#producer.producerEpoch,
      v3AndBelowTopics: [{ name: topic, partitions: [partition] }],
    }
    const pauses = this.#client.pauses()
    for (;;) {
      try {
        await this.#ask(AddPartitionsToTxn, request, 3, ({ resultsByTopicV3AndBelow: results }) => {
          return results[0]!.resultsByPartition[0]!.partitionErrorCode
        })
        this.#added.add(key)
        return
      } catch (error) {
        if (!passing.has((error as KafkaError).error) || !(await pauses.next())) throw error
      }
    }
  }

  /** Sends a request to the coordinator of the transactional id until it succeeds. */
  #ask<Request extends Fields, Response extends Fields & { errorCode: unknown }>(
    api: Api<Request, Response>,
    body: Encodable<Request>,
    version: number,
    codeIn: (answer: Decoded<Response>) => number = ({ errorCode }) => errorCode as number,
  ): Promise<Decoded<Response>> {
    return this.#client.retry(async () => {
      const attempt = async () => {
        const coordinator = await this.#client.toLeader(await this.#findCoordinator())
        const answer = await coordinator.request(api, body, this.#with(version))
        requireSuccess(codeIn(answer))
        return answer
      }
      return this.#noting(attempt())
    })
  }

  /**
   * Notes whether an attempt has failed. If there was no answer in time, the error says that a retry may
   * help.
   */
  async #noting<T>(attempt: Promise<T>): Promise<T> {
    try {
      return await attempt
    } catch (error) {
      this.#isDoubtful = true
      this.#coordinatorId = undefined
      const isLate = error instanceof ConnectionError && error.code === 'ETIMEDOUT'
      throw isLate ? new KafkaError('REQUEST_TIMED_OUT', error.message) : error
    }
  }

  async #findCoordinator(): Promise<number> {
    if (this.#coordinatorId !== undefined) return this.#coordinatorId
    const { transactionalId } = this.#options
    const request = { keyType: TRANSACTION_KEY, coordinatorKeys: [transactionalId] }
    const { coordinators } = await (await this.#client.toAny()).request(FindCoordinator, request)
    const { errorCode, nodeId } = coordinators[0]!
    requireSuccess(errorCode)
    this.#coordinatorId = nodeId
    return nodeId
  }
}
