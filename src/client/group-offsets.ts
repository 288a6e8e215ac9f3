/**
 * Reads, commits and deletes the offsets of a group, either as one of its members or from outside the group.
 */
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import { OffsetCommit } from '../protocol/messages/offset-commit.ts'
import { OffsetDelete } from '../protocol/messages/offset-delete.ts'
import { OffsetFetch } from '../protocol/messages/offset-fetch.ts'
import type { DecodedResponseOf } from '../protocol/schema.ts'
import { errorOf } from './error-response.ts'
import type { KafkaClient } from './kafka-client.ts'
import { byTopic, numbersByTopic, type PartitionOutcome, type TopicPartition } from './topic-partition.ts'

export interface PartitionOffset extends TopicPartition {
  readonly offset: number
  /** The text that a consumer stores with the offset. It is left out if it is empty. */
  readonly metadata?: string
}

/** The member that commits the offsets. */
export interface Committer {
  readonly memberId: string
  readonly generationId: number
}

/**
 * The member id and generation that a client sends if it is not a member of the group. The broker accepts
 * commits from such a client only while the group has no members.
 */
const NO_MEMBER: Committer = { memberId: '', generationId: -1 }

/**
 * Returns the committed offsets of a group, at least those in `wanted`. A consumer names its partitions, so
 * that the coordinator can warn if a restore has lost their offsets.
 */
export async function fetchCommitted(
  client: KafkaClient,
  group: string,
  wanted?: readonly TopicPartition[],
): Promise<PartitionOffset[]> {
  const named = wanted
    ? numbersByTopic(wanted).map(([name, partitionIndexes]) => ({
        name,
        topicId: client.view.topicIdOf(name),
        partitionIndexes,
      }))
    : null
  const answer = await client.askCoordinator(
    group,
    OffsetFetch,
    { groupId: group, topics: named, groups: [{ groupId: group, topics: named }] },
    answer => (named ? errorOf(answer.groups[0]?.errorCode ?? answer.errorCode) : committedError(answer)),
  )
  // A topic that was deleted meanwhile must not fail the others.
  if (committedError(answer)) return fetchCommitted(client, group)
  const topics = topicsOf(answer)
  if (topics.some(({ name }) => !name)) await client.refresh(null)
  return topics.flatMap(({ name, topicId, partitions }) =>
    partitions
      .filter(({ committedOffset }) => committedOffset >= 0)
      .map(({ partitionIndex, committedOffset, metadata }) => ({
        topic: client.view.nameOf(name, topicId),
        partition: partitionIndex,
        offset: committedOffset,
        ...(metadata && { metadata }),
      })),
  )
}

/**
 * Returns the text that is stored with an offset, after all transactions that commit one have ended. The
 * client must know the topic.
 */
export async function fetchStableMetadata(client: KafkaClient, groupId: string, at: TopicPartition) {
  const topics = [
    { name: at.topic, topicId: client.view.topicIdOf(at.topic), partitionIndexes: [at.partition] },
  ]
  const request = { groups: [{ groupId, topics }], requireStable: true }
  const answer = await client.askCoordinator(groupId, OffsetFetch, request, committedError)
  return topicsOf(answer)[0]?.partitions[0]?.metadata
}

interface CommittedTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: readonly {
    readonly partitionIndex: number
    readonly committedOffset: number
    readonly metadata: string | null
    readonly errorCode: number
  }[]
}

function topicsOf(answer: DecodedResponseOf<typeof OffsetFetch>): readonly CommittedTopic[] {
  const [group] = answer.groups
  return group ? group.topics : answer.topics.map(topic => ({ ...topic, topicId: '' }))
}

function committedError(answer: DecodedResponseOf<typeof OffsetFetch>): KafkaError | undefined {
  const code = answer.groups[0]?.errorCode ?? answer.errorCode
  const ofPartition = topicsOf(answer)
    .flatMap(({ partitions }) => partitions)
    .find(({ errorCode }) => errorCode !== 0)
  return errorOf(code || (ofPartition?.errorCode ?? 0))
}

/**
 * Commits offsets. If the commit fails for any partition, throws the first error.
 *
 * The request contains the ids of the topics. The coordinator does not know such an id if the topic was
 * created again since, or if the coordinator has not heard of a new topic yet. The client then asks for the
 * ids again, and repeats the commit. If the topic is gone, throws UNKNOWN_TOPIC_OR_PARTITION.
 */
export async function commitOffsets(
  client: KafkaClient,
  group: string,
  offsets: readonly PartitionOffset[],
  committer: Committer = NO_MEMBER,
): Promise<void> {
  if (offsets.length === 0) return
  const topics = byTopic(offsets)
  const unknown = [...topics.keys()].filter(topic => !client.view.topics.has(topic))
  if (unknown.length > 0) await findTopics(client, unknown)
  const pauses = client.pauses()
  for (;;) {
    try {
      return await commit(client, group, topics, committer)
    } catch (error) {
      const isUnknownId = error instanceof KafkaError && error.error === 'UNKNOWN_TOPIC_ID'
      if (!isUnknownId || !(await pauses.next())) throw error
      await findTopics(client, [...topics.keys()])
    }
  }
}

async function findTopics(client: KafkaClient, names: readonly string[]): Promise<void> {
  for (const { name, errorCode } of await client.refresh(names))
    if (errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
      throw new KafkaError('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`)
}

async function commit(
  client: KafkaClient,
  group: string,
  topics: ReadonlyMap<string, readonly PartitionOffset[]>,
  { memberId, generationId }: Committer,
): Promise<void> {
  await client.askCoordinator(
    group,
    OffsetCommit,
    {
      groupId: group,
      memberId,
      generationIdOrMemberEpoch: generationId,
      topics: [...topics].map(([name, partitions]) => ({
        name,
        topicId: client.view.topicIdOf(name),
        partitions: partitions.map(({ partition, offset, metadata = '' }) => ({
          partitionIndex: partition,
          committedOffset: offset,
          committedMetadata: metadata,
        })),
      })),
    },
    answer =>
      answer.topics
        .flatMap(({ partitions }) => partitions)
        .map(({ errorCode }) => errorOf(errorCode))
        .find(error => error !== undefined),
  )
}

/** Deletes committed offsets. The coordinator refuses those of topics to which members subscribe. */
export async function deleteOffsets(
  client: KafkaClient,
  group: string,
  partitions: readonly TopicPartition[],
): Promise<PartitionOutcome[]> {
  const topics = Array.from(byTopic(partitions), ([name, some]) => ({
    name,
    partitions: some.map(({ partition }) => ({ partitionIndex: partition })),
  }))
  const answer = await client.askCoordinator(
    group,
    OffsetDelete,
    { groupId: group, topics },
    ({ errorCode }) => errorOf(errorCode),
  )
  return answer.topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(one => ({ topic, partition: one.partitionIndex, error: errorOf(one.errorCode) })),
  )
}
