/**
 * Creates, deletes, extends and trims topics. If one topic has an error, the error is in the outcome of this
 * topic. If the whole request has an error, the error is thrown.
 */
import type { KafkaError } from '../protocol/errors.ts'
import { CreatePartitions } from '../protocol/messages/create-partitions.ts'
import { CreateTopics } from '../protocol/messages/create-topics.ts'
import { DeleteRecords } from '../protocol/messages/delete-records.ts'
import { DeleteTopics } from '../protocol/messages/delete-topics.ts'
import { ZERO_UUID } from '../protocol/schema.ts'
import type { KnownTopic } from './cluster-view.ts'
import { errorOf } from './error-response.ts'
import type { KafkaClient } from './kafka-client.ts'
import { type LeaderOutcome, sendToLeaders } from './leader-requests.ts'
import { byTopic, type TopicPartition, topicPartitionKey } from './topic-partition.ts'

export interface AdminNewTopic {
  readonly name: string
  /** The number of partitions, or −1 for the broker's default. The same is true for `replicationFactor`. */
  readonly partitions: number
  readonly replicationFactor: number
  readonly configs: ReadonlyMap<string, string>
}

export interface TopicOutcome {
  readonly topic: string
  readonly error: KafkaError | undefined
}

export interface CreatedTopic extends TopicOutcome {
  /**
   * The number of partitions, or −1 if the broker does not return it. The same is true for
   * `replicationFactor`.
   */
  readonly partitions: number
  readonly replicationFactor: number
  /** All settings in effect, including defaults. Empty if the user may not describe them. */
  readonly configs: ReadonlyMap<string, string | null>
}

export async function createTopics(
  client: KafkaClient,
  topics: readonly AdminNewTopic[],
  { validateOnly = false }: { validateOnly?: boolean } = {},
): Promise<CreatedTopic[]> {
  const controller = await client.toController()
  const answer = await controller.request(CreateTopics, {
    topics: topics.map(({ name, partitions, replicationFactor, configs }) => ({
      name,
      numPartitions: partitions,
      replicationFactor,
      assignments: [],
      configs: [...configs].map(([name, value]) => ({ name, value })),
    })),
    timeoutMs: client.timeoutMs,
    validateOnly,
  })
  return answer.topics.map(
    ({ name, errorCode, errorMessage, numPartitions, replicationFactor, configs }) => ({
      topic: name,
      error: errorOf(errorCode, errorMessage),
      partitions: numPartitions,
      replicationFactor,
      configs: new Map(configs?.map(({ name, value }) => [name, value])),
    }),
  )
}

/**
 * Returns the replication factor for a topic that takes after another one with `original` replicas. The
 * original may come from a single broker, and a broker may be down now, so the result is −1 wherever the
 * default of the cluster is as large. The topic then also grows with the cluster. `name` is the new topic,
 * because the user may have rights on no other. Even with fewer running brokers, it gets `least` replicas.
 */
export async function inheritedFactorOf(
  client: KafkaClient,
  name: string,
  original: number,
  least = 1,
): Promise<number> {
  const { error, replicationFactor } = await probeDefaults(client, name)
  const wanted = Math.max(least, Math.min(original, client.view.brokers.size))
  // The broker withholds its default while brokers are joining, or if the user may not describe settings.
  const isWithheld = error ? error.isRetriable : replicationFactor === -1
  const suffices = isWithheld ? wanted < 3 && least === 1 : replicationFactor >= wanted
  return suffices ? -1 : wanted
}

/** Returns what a topic would get without a replication factor, and does not create it. */
export async function probeDefaults(client: KafkaClient, name: string): Promise<CreatedTopic> {
  const probe = { name, partitions: 1, replicationFactor: -1, configs: new Map() }
  return (await createTopics(client, [probe], { validateOnly: true }))[0]!
}

/** `isConfirmed` also deletes `_schemas`, and the log of a service that cannot open it. */
export async function deleteTopics(
  client: KafkaClient,
  names: readonly string[],
  { isConfirmed = false } = {},
): Promise<TopicOutcome[]> {
  const controller = await client.toController()
  const answer = await controller.request(DeleteTopics, {
    topics: names.map(name => ({ name, topicId: ZERO_UUID })),
    topicNames: names,
    isConfirmed,
    timeoutMs: client.timeoutMs,
  })
  return answer.responses.map(({ name, topicId, errorCode, errorMessage }) => ({
    topic: name ?? topicId,
    error: errorOf(errorCode, errorMessage),
  }))
}

/** Increases the number of partitions of topics to the given counts. */
export async function growTopics(
  client: KafkaClient,
  counts: ReadonlyMap<string, number>,
  { validateOnly = false }: { validateOnly?: boolean } = {},
): Promise<TopicOutcome[]> {
  const controller = await client.toController()
  const answer = await controller.request(CreatePartitions, {
    topics: [...counts].map(([name, count]) => ({ name, count, assignments: null })),
    timeoutMs: client.timeoutMs,
    validateOnly,
  })
  return answer.results.map(({ name, errorCode, errorMessage }) => ({
    topic: name,
    error: errorOf(errorCode, errorMessage),
  }))
}

/**
 * Waits until the client's metadata shows a change that was made to topics, and returns true. Waiting is
 * necessary because the controller responds before all brokers know the change. Returns false if the client's
 * timeout passes first.
 */
export async function waitForMetadata(
  client: KafkaClient,
  names: readonly string[],
  isSettled: (topic: KnownTopic) => boolean,
): Promise<boolean> {
  const pauses = client.pauses()
  for (;;) {
    const topics = await client.refresh(names)
    if (topics.every(isSettled)) return true
    if (!(await pauses.next())) return false
  }
}

export interface PartitionTrim extends TopicPartition {
  /** The first offset to keep, or −1 to delete all records. */
  readonly offset: number
}

/** Deletes the oldest records of partitions, and returns their new start offsets. */
export function trimPartitions(
  client: KafkaClient,
  trims: readonly PartitionTrim[],
): Promise<LeaderOutcome<number>[]> {
  return sendToLeaders<PartitionTrim, number>(client, trims, async (connection, part) => {
    const answer = await connection.request(DeleteRecords, {
      topics: [...byTopic(part)].map(([name, partitions]) => ({
        name,
        partitions: partitions.map(({ partition, offset }) => ({ partitionIndex: partition, offset })),
      })),
      timeoutMs: client.timeoutMs,
    })
    const outcomes = new Map<string, LeaderOutcome<number>>()
    for (const { name, partitions } of answer.topics)
      for (const { partitionIndex, errorCode, lowWatermark } of partitions)
        outcomes.set(
          topicPartitionKey({ topic: name, partition: partitionIndex }),
          errorOf(errorCode) ?? lowWatermark,
        )
    return outcomes
  })
}
