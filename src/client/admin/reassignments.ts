/** Moves partitions to other brokers. */
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { ListPartitionReassignments } from '../../protocol/messages/list-partition-reassignments.ts'
import { Metadata } from '../../protocol/messages/metadata.ts'
import { type KnownTopic, partitionsOf } from '../cluster-view.ts'
import { errorOf, requireSuccess } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { type PartitionOutcome, type TopicPartition, topicPartitionKey } from '../topic-partition.ts'

/** The brokers that shall have a partition, the preferred leader first. Null cancels a move. */
export interface Reassignment extends TopicPartition {
  readonly nodes: readonly number[] | null
  /** Whether the partition keeps this number of replicas when the cluster grows. */
  readonly isFactorChosen?: boolean
}

/** A partition that is moving. */
export interface MovingPartition extends TopicPartition {
  /** The old and the new brokers together. */
  readonly replicas: readonly number[]
  readonly adding: readonly number[]
  readonly removing: readonly number[]
}

/** Begins to move partitions, and returns the error of each one that cannot move. */
export async function reassignPartitions(
  client: KafkaClient,
  moves: readonly Reassignment[],
): Promise<PartitionOutcome[]> {
  const topics = [...Map.groupBy(moves, ({ topic }) => topic)].map(([name, some]) => ({
    name,
    partitions: some.map(({ partition, nodes, isFactorChosen = false }) => ({
      partitionIndex: partition,
      replicas: nodes && [...nodes],
      isConfirmed: isFactorChosen,
    })),
  }))
  const request = { topics, timeoutMs: client.timeoutMs }
  const answer = await client.askController(AlterPartitionReassignments, request)
  requireSuccess(answer.errorCode, answer.errorMessage)
  return answer.responses.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, errorCode, errorMessage }) => ({
      topic: name,
      partition: partitionIndex,
      error: errorOf(errorCode, errorMessage),
    })),
  )
}

/** Returns all partitions that are moving. */
export async function listReassignments(client: KafkaClient): Promise<MovingPartition[]> {
  const request = { topics: null, timeoutMs: client.timeoutMs }
  const answer = await client.askController(ListPartitionReassignments, request)
  requireSuccess(answer.errorCode, answer.errorMessage)
  return answer.topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, replicas, addingReplicas: adding, removingReplicas: removing }) => {
      return { topic: name, partition: partitionIndex, replicas, adding, removing }
    }),
  )
}

/** Returns the brokers that have a partition when its move has ended, the preferred leader first. */
export function targetOf({ replicas, removing }: MovingPartition): number[] {
  return replicas.filter(id => !removing.includes(id))
}

/**
 * Returns where the partitions of `topics` are, or where they will be when all present moves have ended.
 * Leaves out those that were deleted since `topics` was read.
 *
 * Metadata lists the old and the new replicas of a moving partition alike, and a move may begin or end
 * between two requests. A plan that kept all those replicas would raise the replication factor for good. So
 * a partition is at rest only if it has the same replicas before and after a list of moves that lacks it.
 */
export async function readPlacements(
  client: KafkaClient,
  topics: readonly KnownTopic[],
): Promise<(TopicPartition & { readonly replicas: readonly number[] })[]> {
  const partitions = partitionsOf(topics)
  const places = new Map<string, readonly number[]>()
  for (let unsettled = partitions; unsettled.length > 0;) {
    const moving = new Map(
      (await listReassignments(client)).map(one => [topicPartitionKey(one), targetOf(one)]),
    )
    // Another broker may not have replayed the end of a move yet.
    const answer = await client.askController(Metadata, {
      topics: null,
      allowAutoTopicCreation: false,
      includeServiceLogs: true,
    })
    const after = new Map(partitionsOf(client.view.update(answer)).map(one => [topicPartitionKey(one), one]))
    unsettled = unsettled.flatMap(before => {
      const key = topicPartitionKey(before)
      const isSame = after.get(key)?.replicas.join() === before.replicas.join()
      const place = moving.get(key) ?? (isSame ? before.replicas : undefined)
      if (!place) return after.get(key) ?? []
      places.set(key, place)
      return []
    })
  }
  return partitions.flatMap(({ topic, partition }) => {
    const replicas = places.get(topicPartitionKey({ topic, partition }))
    return replicas ? { topic, partition, replicas } : []
  })
}
