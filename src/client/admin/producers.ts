/**
 * Asks the leaders of partitions about their producers, and finds and aborts hanging transactions (KIP-664).
 *
 * A transaction hangs if it is open in a partition, but no coordinator will ever end it there.
 */
import { KafkaError } from '../../protocol/errors.ts'
import { TRANSACTION_TOPIC } from '../../protocol/internal/topic-names.ts'
import { DescribeProducers } from '../../protocol/messages/describe-producers.ts'
import { WriteTxnMarkers } from '../../protocol/messages/write-txn-markers.ts'
import { errorOf } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { type LeaderOutcome, sendToLeaders } from '../leader-requests.ts'
import { numbersByTopic, type TopicPartition, topicPartitionKey } from '../topic-partition.ts'
import {
  type DescribedTransaction,
  describeTransaction,
  listTransactions,
  requireAllTransactionsVisible,
} from './transactions.ts'

/** The state of an idempotent or transactional producer in one partition. */
export interface DescribedProducer extends TopicPartition {
  readonly producerId: number
  readonly producerEpoch: number
  readonly lastSequence: number | null
  readonly lastTimestamp: number | null
  /** The epoch of the coordinator that has written the producer's latest marker, or null if none has. */
  readonly coordinatorEpoch: number | null
  /** The first offset of the producer's open transaction, or null if none is open. */
  readonly startOffset: number | null
}

export interface FoundProducers {
  readonly producers: readonly DescribedProducer[]
  /** The partitions whose leaders have not answered. */
  readonly failures: readonly (TopicPartition & { readonly error: KafkaError })[]
}

/** Returns the producers of partitions, in the order of the partitions and then of the producer ids. */
export async function describeProducers(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
): Promise<FoundProducers> {
  const known = (value: number) => (value < 0 ? null : value)
  const outcomes = await sendToLeaders<TopicPartition, DescribedProducer[]>(
    client,
    partitions,
    async (leader, led) => {
      const answer = await leader.request(DescribeProducers, {
        topics: numbersByTopic(led).map(([name, partitionIndexes]) => ({ name, partitionIndexes })),
      })
      const found = new Map<string, LeaderOutcome<DescribedProducer[]>>()
      for (const { name: topic, partitions } of answer.topics)
        for (const { partitionIndex: partition, errorCode, errorMessage, activeProducers } of partitions) {
          const states = activeProducers.map(one => ({
            topic,
            partition,
            producerId: one.producerId,
            producerEpoch: one.producerEpoch,
            lastSequence: known(one.lastSequence),
            lastTimestamp: known(one.lastTimestamp),
            coordinatorEpoch: known(one.coordinatorEpoch),
            startOffset: known(one.currentTxnStartOffset),
          }))
          states.sort((a, b) => a.producerId - b.producerId)
          found.set(topicPartitionKey({ topic, partition }), errorOf(errorCode, errorMessage) ?? states)
        }
      return found
    },
  )
  return {
    producers: outcomes.flatMap(outcome => (outcome instanceof KafkaError ? [] : outcome)),
    failures: partitions.flatMap(({ topic, partition }, at) => {
      const error = outcomes[at]
      return error instanceof KafkaError ? [{ topic, partition, error }] : []
    }),
  }
}

/**
 * Returns the producers whose transactions hang in these partitions.
 *
 * It reads the partitions before and after it asks the coordinators. So a transaction that ends meanwhile is
 * not mistaken for a hanging one, and no transaction has to reach a certain age first.
 */
export async function findHangingTransactions(
  client: KafkaClient,
  partitions: readonly TopicPartition[],
): Promise<FoundProducers> {
  const before = await describeProducers(client, partitions)
  const open = before.producers.filter(({ startOffset }) => startOffset !== null)
  const owners = await findOwners(client, open)
  const suspects = open.filter(one => !owners.has(one))
  const places = new Map(
    suspects.map(({ topic, partition }) => [topicPartitionKey({ topic, partition }), { topic, partition }]),
  )
  const after = await describeProducers(client, [...places.values()])
  const identityOf = (one: DescribedProducer) =>
    `${topicPartitionKey(one)} ${one.producerId} ${one.startOffset}`
  const suspected = new Set(suspects.map(identityOf))
  return {
    producers: after.producers.filter(one => suspected.has(identityOf(one))),
    failures: [...before.failures, ...after.failures],
  }
}

/**
 * Returns, for each open transaction that a coordinator will end, the description from this coordinator.
 * Throws if a coordinator is missing or may hide an id from this user, because those transactions would seem
 * to hang.
 */
export async function findOwners(
  client: KafkaClient,
  open: readonly DescribedProducer[],
): Promise<Map<DescribedProducer, DescribedTransaction>> {
  const owners = new Map<DescribedProducer, DescribedTransaction>()
  if (open.length === 0) return owners
  await client.retry(() => requireCoordinators(client))
  const byProducer = Map.groupBy(open, ({ producerId }) => producerId)
  for (const listed of await listTransactions(client, { producerIds: [...byProducer.keys()] })) {
    const transaction = await describeTransaction(client, listed.transactionalId)
    const included = new Set(transaction.partitions.map(topicPartitionKey))
    for (const one of byProducer.get(listed.producerId) ?? [])
      if (included.has(topicPartitionKey(one))) owners.set(one, transaction)
  }
  if (owners.size < open.length) await requireAllTransactionsVisible(client)
  return owners
}

async function requireCoordinators(client: KafkaClient): Promise<void> {
  const [topic] = await client.refresh([TRANSACTION_TOPIC])
  const missing = topic?.partitions.find(({ leader }) => leader < 0)
  if (!missing) return
  const text = `${TRANSACTION_TOPIC}-${missing.partition} has no leader, so its transactions are unknown`
  throw new KafkaError('COORDINATOR_NOT_AVAILABLE', text)
}

/** Aborts the open transaction of a producer in one partition, without its coordinator. */
export async function abortTransaction(
  client: KafkaClient,
  open: DescribedProducer,
): Promise<KafkaError | undefined> {
  const [outcome] = await sendToLeaders<DescribedProducer, 'aborted'>(client, [open], async leader => {
    const { topic: name, partition, producerId, producerEpoch } = open
    const topics = [{ name, partitionIndexes: [partition], leaderEpochs: [] }]
    // The leader refuses an epoch below that of the latest marker.
    const coordinatorEpoch = open.coordinatorEpoch ?? 0
    const { markers } = await leader.request(WriteTxnMarkers, {
      markers: [{ producerId, producerEpoch, transactionResult: false, topics, coordinatorEpoch }],
    })
    const { errorCode } = markers[0]!.topics[0]!.partitions[0]!
    return new Map([[topicPartitionKey(open), errorOf(errorCode) ?? ('aborted' as const)]])
  })
  return outcome instanceof KafkaError ? outcome : undefined
}
