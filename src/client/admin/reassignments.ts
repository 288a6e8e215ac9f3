/** Moves partitions to other brokers. */
import { AlterPartitionReassignments } from '../../protocol/messages/alter-partition-reassignments.ts'
import { ListPartitionReassignments } from '../../protocol/messages/list-partition-reassignments.ts'
import { errorOf } from '../error-response.ts'
import type { KafkaClient } from '../kafka-client.ts'
import type { PartitionOutcome, TopicPartition } from '../topic-partition.ts'

/** The brokers that shall have a partition, the preferred leader first. Null cancels a move. */
export interface Reassignment extends TopicPartition {
  readonly nodes: readonly number[] | null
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
  const controller = await client.toController()
  const topics = [...Map.groupBy(moves, ({ topic }) => topic)].map(([name, some]) => ({
    name,
    partitions: some.map(({ partition, nodes }) => ({
      partitionIndex: partition,
      replicas: nodes && [...nodes],
    })),
  }))
  const request = { topics, timeoutMs: client.timeoutMs }
  const answer = await controller.request(AlterPartitionReassignments, request)
  const refusal = errorOf(answer.errorCode, answer.errorMessage)
  if (refusal) throw refusal
  return answer.responses.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, errorCode, errorMessage }) => ({
      topic: name,
      partition: partitionIndex,
      error: errorOf(errorCode, errorMessage),
    })),
  )
}

/** Returns all partitions that are moving. */
export async function findMoving(client: KafkaClient): Promise<MovingPartition[]> {
  const controller = await client.toController()
  const request = { topics: null, timeoutMs: client.timeoutMs }
  const answer = await controller.request(ListPartitionReassignments, request)
  const refusal = errorOf(answer.errorCode, answer.errorMessage)
  if (refusal) throw refusal
  return answer.topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, replicas, addingReplicas: adding, removingReplicas: removing }) => {
      return { topic: name, partition: partitionIndex, replicas, adding, removing }
    }),
  )
}
