/**
 * Sends each request of a transaction itself, in any version. A test can therefore leave out a request, send
 * it twice, or send it as a producer that was replaced.
 *
 * All answers are names of errors, because producer ids differ from run to run.
 */
import { errorName } from '../../src/protocol/errors.ts'
import { AddOffsetsToTxn } from '../../src/protocol/messages/add-offsets-to-txn.ts'
import { AddPartitionsToTxn } from '../../src/protocol/messages/add-partitions-to-txn.ts'
import { EndTxn } from '../../src/protocol/messages/end-txn.ts'
import { Fetch } from '../../src/protocol/messages/fetch.ts'
import { FindCoordinator } from '../../src/protocol/messages/find-coordinator.ts'
import { InitProducerId } from '../../src/protocol/messages/init-producer-id.ts'
import { ListOffsets } from '../../src/protocol/messages/list-offsets.ts'
import { Metadata } from '../../src/protocol/messages/metadata.ts'
import { Produce } from '../../src/protocol/messages/produce.ts'
import { TxnOffsetCommit } from '../../src/protocol/messages/txn-offset-commit.ts'
import { RawClient } from '../../test/support/clients/raw-client.ts'
import { createTopic as createTopicOn } from '../../test/support/clients/requests.ts'
import {
  Connection,
  type ProducerIdentity,
  readBatches,
  recordBatch,
} from '../../test/support/clients/wire.ts'
import { until } from '../../test/support/harness/process.ts'
import type { Scene } from '../support/scenario.ts'

/** Versions of the requests of a transaction. */
export interface Versions {
  initProducerId: number
  addPartitions: number
  addOffsets: number
  produce: number
  commitOffsets: number
  endTxn: number
}

/** The last versions before KIP-890, and the last ones after it. */
export const protocols = {
  old: { initProducerId: 4, addPartitions: 3, addOffsets: 3, produce: 11, commitOffsets: 4, endTxn: 4 },
  new: { initProducerId: 5, addPartitions: 3, addOffsets: 4, produce: 12, commitOffsets: 5, endTxn: 5 },
} as const satisfies Record<string, Versions>

/** Errors after which a client sends its request again. The brokers answer with them at other moments. */
const passing = new Set([
  'COORDINATOR_NOT_AVAILABLE',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'NOT_COORDINATOR',
  'CONCURRENT_TRANSACTIONS',
  'NOT_ENOUGH_REPLICAS',
])

/** Sends a request until the answer is no passing error, and returns its error. */
async function lasting<T>(ask: () => Promise<T>, errorOf: (answer: T) => string): Promise<T> {
  return until('a lasting answer', async () => {
    const answer = await ask()
    return passing.has(errorOf(answer)) ? undefined : { answer }
  }).then(({ answer }) => answer)
}

const nameOf = (code: number): string => errorName(code) ?? String(code)

const READ_UNCOMMITTED = 0
const READ_COMMITTED = 1
const TRANSACTIONAL = 0x10
const UNKNOWN_TOPIC_ID = 'dW5rbm93bi10b3BpYy1pZA'

export interface ProducerOptions {
  versions?: Versions
  timeoutMs?: number
}

/** The group for which a producer commits offsets. */
export interface GroupMember {
  group: string
  generationId?: number
  memberId?: string
  groupInstanceId?: string | null
}

export class RawProducer implements ProducerIdentity {
  readonly id: string
  readonly client: RawClient
  readonly versions: Versions
  readonly #timeoutMs: number
  readonly #sequences = new Map<string, number>()
  producerId = -1
  producerEpoch = -1

  constructor(client: RawClient, id: string, options: ProducerOptions = {}) {
    this.client = client
    this.id = id
    this.versions = options.versions ?? protocols.new
    this.#timeoutMs = options.timeoutMs ?? 60_000
  }

  /** Returns a producer with the same identity, which knows nothing of what this one does from now on. */
  copy(versions = this.versions): RawProducer {
    const copy = new RawProducer(this.client, this.id, { versions, timeoutMs: this.#timeoutMs })
    copy.#become(this)
    for (const [topic, next] of this.#sequences) copy.#sequences.set(topic, next)
    return copy
  }

  #become({ producerId, producerEpoch }: ProducerIdentity): void {
    if (producerId !== this.producerId || producerEpoch !== this.producerEpoch) this.#sequences.clear()
    this.producerId = producerId
    this.producerEpoch = producerEpoch
  }

  /**
   * Registers the producer. With `isKnown`, it says who it was before, as clients do to continue after an
   * error.
   */
  async init({ isKnown = false, timeoutMs = this.#timeoutMs } = {}): Promise<string> {
    const body = {
      transactionalId: this.id,
      transactionTimeoutMs: timeoutMs,
      producerId: isKnown ? this.producerId : -1,
      producerEpoch: isKnown ? this.producerEpoch : -1,
    }
    const answer = await lasting(
      () => this.client.request(InitProducerId, this.versions.initProducerId, body),
      ({ errorCode }) => nameOf(errorCode),
    )
    if (answer.errorCode === 0) this.#become(answer)
    return nameOf(answer.errorCode)
  }

  async add(topic: string, ...partitions: readonly number[]): Promise<string> {
    const { producerId, producerEpoch, id } = this
    const body = {
      v3AndBelowTransactionalId: id,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: topic, partitions: partitions.length > 0 ? [...partitions] : [0] }],
    }
    const ask = async () => {
      const answer = await this.client.request(AddPartitionsToTxn, this.versions.addPartitions, body)
      const results = answer.resultsByTopicV3AndBelow![0]!.resultsByPartition
      return results.map(({ partitionErrorCode }) => nameOf(partitionErrorCode)).join(' ')
    }
    return lasting(ask, errors => errors.split(' ')[0]!)
  }

  /** Writes one record to the first partition of a topic. */
  async write(topic: string, value: string, timestamp = Date.now()): Promise<string> {
    const baseSequence = this.#sequences.get(topic) ?? 0
    const { producerId, producerEpoch } = this
    const attributes = TRANSACTIONAL
    const records = recordBatch([{ value: Buffer.from(value) }], {
      producerId,
      producerEpoch,
      baseSequence,
      attributes,
      timestamp,
    })
    const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
    const body = { transactionalId: this.id, acks: -1, timeoutMs: 30_000, topicData }
    const ask = async () => {
      const { responses } = await this.client.request(Produce, this.versions.produce, body)
      return nameOf(responses[0]!.partitionResponses[0]!.errorCode)
    }
    const error = await lasting(ask, name => name)
    if (error === 'NONE') this.#sequences.set(topic, baseSequence + 1)
    return error
  }

  async addOffsets(group: string): Promise<string> {
    const { producerId, producerEpoch, id: transactionalId } = this
    const body = { transactionalId, producerId, producerEpoch, groupId: group }
    const ask = async () => {
      return nameOf((await this.client.request(AddOffsetsToTxn, this.versions.addOffsets, body)).errorCode)
    }
    return lasting(ask, name => name)
  }

  /** Returns the id of a topic. For an unknown topic, it returns an id that no topic has. */
  async #idOf(name: string): Promise<string> {
    const body = { topics: [{ name }], allowAutoTopicCreation: false }
    const { errorCode, topicId } = (await this.client.request(Metadata, 12, body)).topics[0]!
    return errorCode === 0 ? topicId : UNKNOWN_TOPIC_ID
  }

  /** Commits an offset of the first partition of a topic as part of the transaction. */
  async commitOffset(committer: GroupMember, topic: string, offset: number): Promise<string> {
    const { group, generationId: generationIdOrMemberEpoch = -1, ...names } = committer
    const member = { ...names, generationIdOrMemberEpoch }
    const { producerId, producerEpoch, id: transactionalId } = this
    const partition = { partitionIndex: 0, committedOffset: offset, committedMetadata: 'note' }
    const topics = [{ name: topic, topicId: await this.#idOf(topic), partitions: [partition] }]
    const body = { transactionalId, groupId: group, producerId, producerEpoch, ...member, topics }
    const ask = async () => {
      const answer = await this.client.request(TxnOffsetCommit, this.versions.commitOffsets, body)
      return nameOf(answer.topics[0]!.partitions[0]!.errorCode)
    }
    return lasting(ask, name => name)
  }

  /** Ends the transaction. From version 5 of EndTxn on, the broker returns the identity for the next one. */
  async end(committed: boolean): Promise<string> {
    const { producerId, producerEpoch, id: transactionalId } = this
    const body = { transactionalId, producerId, producerEpoch, committed }
    const answer = await lasting(
      () => this.client.request(EndTxn, this.versions.endTxn, body),
      ({ errorCode }) => nameOf(errorCode),
    )
    if (answer.errorCode === 0 && answer.producerEpoch! >= 0)
      this.#become({ producerId: answer.producerId!, producerEpoch: answer.producerEpoch! })
    return nameOf(answer.errorCode)
  }

  commit = () => this.end(true)
  abort = () => this.end(false)
}

/** The connection, topic and producers of a scenario with raw requests. */
export interface Stage {
  client: RawClient
  /** The name of a topic with two partitions. */
  topic: string
  /** Returns a producer. It has a transactional id of its own unless it gets one. */
  producer(options?: ProducerOptions & { id?: string }): RawProducer
}

/** Creates a topic, and calls `play` with a connection. The scenario must need only one broker. */
export async function onStage<T>(fixture: Scene, play: (stage: Stage) => Promise<T>): Promise<T> {
  const topic = fixture.name()
  await createTopic(fixture, topic)
  const client = await RawClient.connect(fixture.port, fixture.host)
  let producers = 0
  const producer: Stage['producer'] = ({ id = fixture.name(`producer-${++producers}`), ...options } = {}) =>
    new RawProducer(client, id, options)
  try {
    await lasting(
      async () => (await client.request(FindCoordinator, 3, { key: topic, keyType: 1 })).errorCode!,
      nameOf,
    )
    return await play({ client, topic, producer })
  } finally {
    await client.close()
  }
}

export async function createTopic({ host, port }: Scene, topic: string): Promise<void> {
  const connection = await Connection.open(host, port)
  await createTopicOn(connection, topic, 2).finally(() => connection.close())
}

/** Returns the end of the first partition of a topic for both kinds of consumers. */
export async function endsOf(client: RawClient, topic: string): Promise<{ all: number; stable: number }> {
  const ask = async (isolationLevel: number) => {
    const topics = [{ name: topic, partitions: [{ partitionIndex: 0, timestamp: -1 }] }]
    const answer = await client.request(ListOffsets, 5, { replicaId: -1, isolationLevel, topics })
    return answer.topics[0]!.partitions[0]!.offset!
  }
  return { all: await ask(READ_UNCOMMITTED), stable: await ask(READ_COMMITTED) }
}

/** Waits until no transaction is open in the first partition of a topic, and returns its end. */
export async function settledEnd(client: RawClient, topic: string): Promise<number> {
  const { all } = await until('all transactions to end', async () => {
    const ends = await endsOf(client, topic)
    return ends.all === ends.stable && ends
  })
  return all
}

/** Fetches the first partition of a topic, as a consumer with this isolation level does. */
export async function fetched(client: RawClient, topic: string, isCommitted: boolean) {
  const partition = { partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000_000 }
  const answer = await client.request(Fetch, 11, {
    maxWaitMs: 0,
    minBytes: 0,
    isolationLevel: isCommitted ? READ_COMMITTED : READ_UNCOMMITTED,
    topics: [{ topic, partitions: [partition] }],
  })
  const result = answer.responses[0]!.partitions[0]!
  const { errorCode, highWatermark, lastStableOffset, abortedTransactions, records } = result
  return {
    error: nameOf(errorCode),
    highWatermark,
    lastStableOffset,
    aborted: abortedTransactions?.map(({ firstOffset }) => firstOffset),
    offsets: readBatches(records ?? Buffer.alloc(0)).map(({ offset }) => offset),
  }
}
