/**
 * Reads, moves and deletes the start offsets of a share group. All records before a start offset are
 * finished. The broker refuses changes while the group has members.
 */
import { AlterShareGroupOffsets } from '../../protocol/messages/alter-share-group-offsets.ts'
import { DeleteShareGroupOffsets } from '../../protocol/messages/delete-share-group-offsets.ts'
import { DescribeShareGroupOffsets } from '../../protocol/messages/describe-share-group-offsets.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { errorOf } from '../error-response.ts'
import type { PartitionOffset } from '../group-offsets.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { byTopic, type PartitionOutcome, type TopicPartition } from '../topic-partition.ts'

/** `offset` is −1 if no member has fetched from the partition yet. */
export interface ShareStartOffset extends PartitionOffset {
  /** The number of records that are not finished, or −1 if the broker does not know it. */
  readonly lag: number
}

type NewStart = RequestOf<typeof AlterShareGroupOffsets>['topics'][number]['partitions'][number]

interface Answer {
  readonly errorCode: number
  readonly errorMessage: string | null
}

/** Returns all partitions that the group has ever been assigned. An unknown group has none. */
export async function fetchShareOffsets(client: KafkaClient, group: string): Promise<ShareStartOffset[]> {
  const request = { groups: [{ groupId: group, topics: null }] }
  const { groups } = await client.askCoordinator(group, DescribeShareGroupOffsets, request, answer =>
    firstError(answer.groups),
  )
  return groups[0]!.topics.flatMap(({ topicName: topic, partitions }) =>
    partitions.map(({ partitionIndex: partition, startOffset, lag, errorCode }) =>
      errorCode === 0
        ? { topic, partition, offset: startOffset, lag }
        : { topic, partition, offset: -1, lag: -1 },
    ),
  )
}

/** Moves start offsets, and forgets the delivery counts of these partitions. Creates a missing group. */
export async function alterShareOffsets(
  client: KafkaClient,
  group: string,
  offsets: readonly (PartitionOffset & Partial<Pick<NewStart, 'stateBatches'>>)[],
): Promise<void> {
  const topics = Array.from(byTopic(offsets), ([topicName, some]) => ({
    topicName,
    partitions: some.map(({ partition, offset, stateBatches = [] }) => ({
      partitionIndex: partition,
      startOffset: offset,
      stateBatches,
    })),
  }))
  await client.askCoordinator(group, AlterShareGroupOffsets, { groupId: group, topics }, answer =>
    firstError([answer, ...answer.responses.flatMap(({ partitions }) => partitions)]),
  )
}

/** Makes the group forget the whole topics of these partitions. */
export async function deleteShareOffsets(
  client: KafkaClient,
  group: string,
  partitions: readonly TopicPartition[],
): Promise<PartitionOutcome[]> {
  const topics = Array.from(byTopic(partitions).keys(), topicName => ({ topicName }))
  const request = { groupId: group, topics }
  const { responses } = await client.askCoordinator(group, DeleteShareGroupOffsets, request, answer =>
    firstError([answer]),
  )
  return partitions.map(({ topic, partition }) => {
    return { topic, partition, error: firstError(responses.filter(({ topicName }) => topicName === topic)) }
  })
}

function firstError(answers: readonly Answer[]) {
  const failed = answers.find(({ errorCode }) => errorCode !== 0)
  return failed && errorOf(failed.errorCode, failed.errorMessage)
}
