/**
 * Connects the coordinators of transactions with the partitions in which the transactions write. Both can be
 * on any broker.
 *
 *     a producer's first batch ─► leader of the partition ─► coordinator: add this partition (KIP-890)
 *     commit or abort ─► coordinator ─► leaders of all partitions of the transaction: write the marker
 *
 * A marker names the leader epoch for which it is meant. With the old protocol, nothing else tells it from
 * the marker of the producer's next transaction. Within an epoch, a repetition never overtakes its marker.
 */
import { type Clock, withTimeout } from '../../base/clock.ts'
import { addToList, addToSet } from '../../base/collections/maps.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { askBroker } from '../../cluster/inter-broker-client.ts'
import type { Partition } from '../../cluster/partitions/partition.ts'
import type { CoordinatorLogger } from '../../coordinator/coordinator-logger.ts'
import { coordinatorPartition, type GroupCoordinator } from '../../coordinator/group-coordinator.ts'
import type { TransactionCoordinator } from '../../coordinator/transaction-coordinator.ts'
import type { TopicPartitions } from '../../coordinator/transactions/transaction.ts'
import { errorCodeOf } from '../../protocol/error-code-of.ts'
import { ErrorCode, errorFromCode, KafkaError } from '../../protocol/errors.ts'
import { GROUP_TOPIC, TRANSACTION_TOPIC } from '../../protocol/internal/topic-names.ts'
import { AddPartitionsToTxn } from '../../protocol/messages/add-partitions-to-txn.ts'
import { WriteTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import type { ProducerIdAndEpoch } from '../../protocol/record-batch.ts'
import type { TransactionEnd } from '../../protocol/record-control.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import type { ProducerEntry } from '../../storage/log/producers/producer-snapshot.ts'

const TIMEOUT_MS = 5_000
const INT16_MAX = 0x7fff

/** Errors of a partition that no longer needs the marker, because a later one has replaced it. */
const REPLACED = new Set<number>([ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.TRANSACTION_COORDINATOR_FENCED])

/** A partition that gets a marker, and the leader epoch for which this is meant. */
interface Target {
  readonly topic: string
  readonly index: number
  readonly leaderEpoch: number
}

/** The targets in one topic, as WriteTxnMarkers has them. An administrator names no epochs. */
interface MarkedTopic {
  readonly name: string
  readonly partitionIndexes: readonly number[]
  readonly leaderEpochs: readonly number[]
}

export interface TransactionParticipantsOptions {
  readonly cluster: Cluster
  readonly clock: Clock
  readonly groups: GroupCoordinator
  readonly logger: CoordinatorLogger
  /** Resolves when this broker knows all topics that exist. */
  readonly confirmMetadata: () => Promise<void>
}

export class TransactionParticipants {
  readonly #options: TransactionParticipantsOptions
  /** The coordinator of this broker. */
  coordinator: TransactionCoordinator | undefined

  constructor(options: TransactionParticipantsOptions) {
    this.#options = options
  }

  /**
   * Returns a promise if a producer must wait before it can write to its transaction in a partition. With
   * `isAdded`, the coordinator adds the partition. Otherwise the client has to do that itself, and the
   * coordinator is only asked whether it has. `sequence` is that of the batch.
   */
  admit(
    partition: Partition,
    transactionalId: string,
    producer: ProducerIdAndEpoch,
    isAdded: boolean,
    sequence = 0,
  ): Promise<void> | undefined {
    const ask = async () => {
      await this.#ask(partition, transactionalId, producer, isAdded)
      await this.#abortEarlier(partition, producer)
    }
    // Producers whose partitions are added have an epoch for each transaction, which begins with sequence 0.
    return partition.admit(producer, ask, isAdded ? 0 : sequence)
  }

  /**
   * Aborts what an admitted producer has left open in an earlier epoch. Its coordinator has ended all that it
   * knew, so this is a hanging transaction. It would be committed with the new one.
   */
  async #abortEarlier(
    partition: Partition,
    { producerId, producerEpoch }: ProducerIdAndEpoch,
  ): Promise<void> {
    for (;;) {
      const open = partition.log.producers.findInTransaction(producerId)
      if (!open || open.producerEpoch >= producerEpoch) return
      await this.abortHanging(partition, open)
    }
  }

  async #ask(
    { topic, index }: Partition,
    transactionalId: string,
    { producerId, producerEpoch }: ProducerIdAndEpoch,
    isAdded: boolean,
  ): Promise<void> {
    const topics = [{ name: topic, partitions: [index] }]
    const verifyOnly = !isAdded
    const request = { transactions: [{ transactionalId, producerId, producerEpoch, verifyOnly, topics }] }
    const answer = await this.#askCoordinator(transactionalId, request)
    const [result] = answer.resultsByTransaction?.[0]?.topicResults ?? []
    const code = answer.errorCode || (result?.resultsByPartition[0]?.partitionErrorCode ?? ErrorCode.NONE)
    if (code !== ErrorCode.NONE) throw errorFromCode(code)
  }

  #askCoordinator(
    transactionalId: string,
    request: Pick<RequestOf<typeof AddPartitionsToTxn>, 'transactions'>,
  ) {
    const { cluster } = this.#options
    const topic = cluster.metadata.findTopic(TRANSACTION_TOPIC)
    if (!topic) throw new KafkaError('COORDINATOR_NOT_AVAILABLE')
    const index = coordinatorPartition(transactionalId, topic.partitions.length)
    const { leaderId } = cluster.leadershipOf(topic, index)
    if (leaderId < 0) throw new KafkaError('COORDINATOR_NOT_AVAILABLE')
    const version = 5
    if (leaderId === cluster.nodeId)
      return this.coordinator!.addPartitions({ ...NO_CLIENT, ...request }, { version })
    return askBroker(cluster, leaderId, { api: AddPartitionsToTxn, version, timeoutMs: TIMEOUT_MS }, request)
  }

  /**
   * Ends a transaction in partitions that this broker leads. Resolves with their error codes, in the same
   * order.
   */
  #endHere(end: TransactionEnd, { name, partitionIndexes, leaderEpochs }: MarkedTopic): Promise<number[]> {
    return Promise.all(
      partitionIndexes.map((index, at) => this.endInPartition(end, name, index, leaderEpochs[at])),
    )
  }

  /** Ends a transaction in a partition that this broker leads. Returns the error code. */
  async endInPartition(
    end: TransactionEnd,
    topic: string,
    index: number,
    leaderEpoch: number | undefined,
  ): Promise<number> {
    try {
      await this.#endIn(this.#options.cluster.partitions.require(topic, index), end, leaderEpoch)
      return ErrorCode.NONE
    } catch (error) {
      if (error instanceof KafkaError) return errorCodeOf(error)
      throw error
    }
  }

  /**
   * Aborts a transaction that no coordinator knows. `open` is the state of its producer before they were
   * asked. Does nothing if that has changed. The marker has the next epoch, so that a
   * producer that still runs gets an error, and does not commit the rest of its transaction.
   */
  async abortHanging(partition: Partition, open: ProducerEntry, leaderEpoch?: number): Promise<void> {
    const { producerId, coordinatorEpoch, lastOffset, currentTxnFirstOffset: offset } = open
    const producerEpoch = Math.min(open.producerEpoch + 1, INT16_MAX)
    const hasNewEpoch = producerEpoch > open.producerEpoch
    const end = { producerId, producerEpoch, coordinatorEpoch, isCommit: false, hasNewEpoch, lastOffset }
    try {
      await this.#endIn(partition, end, leaderEpoch)
    } catch (error) {
      if (errorCodeOf(error) === ErrorCode.INVALID_TXN_STATE) return
      throw error
    }
    const { topic, index } = partition
    const fields = { event: 'hanging-transaction-aborted', topic, partition: index, producerId, offset }
    const text = `aborted a transaction that no coordinator knows about, starting at offset ${offset} of ${topic}-${index}. Its producer may have committed it`
    this.#options.logger.limited('hanging', fields, text)
  }

  /** Ends a transaction in a partition. Rejects unless this broker leads it, and does so in `leaderEpoch`. */
  async #endIn(
    partition: Partition,
    end: TransactionEnd,
    leaderEpoch = partition.leaderEpoch,
  ): Promise<void> {
    if (partition.topic === GROUP_TOPIC) {
      partition.requireEpoch(leaderEpoch) // the coordinator of the groups appends only in the present one
      await this.#options.groups.endTransaction(partition.index, end)
    } else await partition.endTransaction(end, leaderEpoch)
  }

  /** Ends a transaction in all its partitions. Resolves with those in which this has not succeeded yet. */
  async writeMarkers(end: TransactionEnd, partitions: TopicPartitions): Promise<TopicPartitions> {
    const { cluster } = this.#options
    const { metadata } = cluster
    const left = new Map<string, Set<number>>()
    const unknown = new Map<string, Set<number>>()
    const byLeader = new Map<number, Target[]>()
    for (const [topic, indexes] of partitions) {
      const image = metadata.findTopic(topic)
      for (const index of indexes) {
        if (!image?.partitions[index]) {
          addToSet(unknown, topic, index)
          continue
        }
        const { leaderId, leaderEpoch } = cluster.leadershipOf(image, index)
        const target = { topic, index, leaderEpoch }
        if (leaderId < 0) addToSet(left, topic, index)
        else addToList(byLeader, leaderId, target)
      }
    }
    const write = async ([leaderId, targets]: [number, Target[]]) => {
      const topics = topicsOf(targets)
      const codes = await this.#writeAt(leaderId, end, topics).catch(() => undefined)
      for (const { name, partitionIndexes } of topics)
        for (const [i, index] of partitionIndexes.entries()) {
          const code = codes?.get(name)?.[i] ?? ErrorCode.UNKNOWN_SERVER_ERROR
          if (code !== ErrorCode.NONE && !REPLACED.has(code)) addToSet(left, name, index)
        }
    }
    await Promise.all([this.#recordUnknown(unknown, left), ...Array.from(byLeader, write)])
    return left
  }

  /**
   * Notes in `left` which of the unknown partitions may need a marker. Those of a deleted topic need none.
   * But this broker may only not have heard of the topic yet, or of a new partition. As long as there is no
   * controller, nobody can tell.
   */
  async #recordUnknown(unknown: TopicPartitions, left: Map<string, Set<number>>): Promise<void> {
    if (unknown.size === 0) return
    const { cluster, confirmMetadata } = this.#options
    const isConfirmed = await succeeds(this.#inTime(confirmMetadata()))
    for (const [topic, indexes] of unknown)
      for (const index of indexes) {
        const isThere = cluster.metadata.findTopic(topic)?.partitions[index] !== undefined
        if (isThere || !isConfirmed) addToSet(left, topic, index)
      }
  }

  /** Ends a transaction in the partitions of one leader. Returns the error codes by topic. */
  async #writeAt(
    leaderId: number,
    end: TransactionEnd,
    topics: readonly MarkedTopic[],
  ): Promise<ReadonlyMap<string, readonly number[]>> {
    const { cluster } = this.#options
    if (leaderId === cluster.nodeId) {
      const results = topics.map(async topic => [topic.name, await this.#endHere(end, topic)] as const)
      return new Map(await this.#inTime(Promise.all(results)))
    }
    const marker = {
      producerId: end.producerId,
      producerEpoch: end.producerEpoch,
      transactionResult: end.isCommit,
      coordinatorEpoch: end.coordinatorEpoch,
      transactionVersion: end.hasNewEpoch ? 2 : 0,
      topics,
    }
    const asked = { api: WriteTxnMarkers, version: 2, timeoutMs: TIMEOUT_MS }
    const answer = await askBroker(cluster, leaderId, asked, { markers: [marker] })
    return new Map(
      answer.markers[0]!.topics.map(({ name, partitions }) => [
        name,
        partitions.map(({ errorCode }) => errorCode),
      ]),
    )
  }

  /**
   * Rejects after some time, as a request to another broker does. A partition that waits for its replicas or
   * its disk would otherwise hold up the markers that others still need, and so would a lost controller.
   */
  #inTime<T>(work: Promise<T>): Promise<T> {
    const lateError = () => new KafkaError('REQUEST_TIMED_OUT')
    return withTimeout(this.#options.clock, TIMEOUT_MS, work, lateError, 'transaction markers')
  }
}

/** The fields of AddPartitionsToTxn that only clients use. */
const NO_CLIENT = {
  v3AndBelowTransactionalId: '',
  v3AndBelowProducerId: 0,
  v3AndBelowProducerEpoch: 0,
  v3AndBelowTopics: [],
}

function succeeds(attempt: Promise<void>): Promise<boolean> {
  return attempt.then(
    () => true,
    () => false,
  )
}

function topicsOf(targets: readonly Target[]): MarkedTopic[] {
  const byTopic = Map.groupBy(targets, ({ topic }) => topic)
  return Array.from(byTopic, ([name, some]) => ({
    name,
    partitionIndexes: some.map(({ index }) => index),
    leaderEpochs: some.map(({ leaderEpoch }) => leaderEpoch),
  }))
}
