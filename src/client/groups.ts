/** Lists, describes and deletes groups of any type, and finds their partitions. */
import { KafkaError } from '../protocol/errors.ts'
import { ConsumerGroupDescribe } from '../protocol/messages/consumer-group-describe.ts'
import { DeleteGroups } from '../protocol/messages/delete-groups.ts'
import { DescribeGroups } from '../protocol/messages/describe-groups.ts'
import { ListGroups } from '../protocol/messages/list-groups.ts'
import { ShareGroupDescribe } from '../protocol/messages/share-group-describe.ts'
import { StreamsGroupDescribe } from '../protocol/messages/streams-group-describe.ts'
import { partitionsOf } from './cluster-view.ts'
import { CONSUMER_PROTOCOL, decodeAssignment } from './consumer-protocol.ts'
import { errorOf, requireSuccess } from './error-response.ts'
import { fetchCommitted, type PartitionOffset } from './group-offsets.ts'
import type { KafkaClient } from './kafka-client.ts'
import { fetchShareOffsets } from './share/share-offsets.ts'
import { inputsOf, memberTasksOf, partitionsRead, type StreamsMemberTasks } from './streams-tasks.ts'
import { sortPartitions, type TopicPartition, topicPartitionKey } from './topic-partition.ts'

const CLASSIC_MEMBER = 0

export interface GroupListing {
  readonly group: string
  readonly state: string
  /** The type of the group, such as `classic` or `consumer`. Empty if the broker does not report it. */
  readonly type: string
  readonly protocolType: string
  readonly coordinator: number
}

/** Returns the groups of all brokers, sorted by name. */
export async function listGroups(client: KafkaClient): Promise<GroupListing[]> {
  const found = await client.askEachBroker(nodeId => groupsOf(client, nodeId))
  return found.flat().sort((a, b) => (a.group < b.group ? -1 : 1))
}

async function groupsOf(client: KafkaClient, nodeId: number): Promise<GroupListing[]> {
  const connection = await client.toBroker(nodeId)
  const answer = await connection.request(ListGroups, {})
  requireSuccess(answer.errorCode)
  return answer.groups.map(({ groupId, groupState, groupType, protocolType }) => ({
    group: groupId,
    state: groupState,
    type: groupType.toLowerCase(),
    protocolType,
    coordinator: nodeId,
  }))
}

export interface DescribedMember {
  readonly memberId: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly host: string
  /** In a streams group, the partitions that the member's active tasks read. */
  readonly assigned: readonly TopicPartition[]
  /** The member's epoch, and what it will have after the rebalance. Classic groups have neither. */
  readonly epoch?: number
  readonly target?: readonly TopicPartition[]
  /** Only in a consumer or share group: the topics and the regular expression, and the member's protocol. */
  readonly subscription?: { readonly topics: readonly string[]; readonly regex: string | null }
  readonly isClassic?: boolean
  /** Only in a streams group. */
  readonly tasks?: StreamsMemberTasks
  readonly targetTasks?: StreamsMemberTasks
}

export interface GroupDetails {
  readonly group: string
  readonly coordinator: number
  readonly state: string
  readonly type: string
  readonly assignor: string
  /** The epoch of the target assignment. Classic groups and share groups wait for none. */
  readonly targetEpoch?: number
  readonly members: readonly DescribedMember[]
}

/** Describes a group of any type. If the group does not exist, throws GROUP_ID_NOT_FOUND. */
export async function describeGroup(client: KafkaClient, group: string): Promise<GroupDetails> {
  const details = await findGroup(client, group)
  if (!details) throw new KafkaError('GROUP_ID_NOT_FOUND', `there is no group ${group}`)
  return details
}

/** Like `describeGroup`, but returns undefined if there is no such group. */
export async function findGroup(client: KafkaClient, group: string): Promise<GroupDetails | undefined> {
  const { nodeId: coordinator, connection } = await client.toCoordinator(group)
  // Each type has its own API, for which groups of the other types do not exist.
  const describers = [
    describeClassic,
    ...(connection.supports(ConsumerGroupDescribe) ? [describeConsumer] : []),
    ...(connection.supports(ShareGroupDescribe) ? [describeShare] : []),
    ...(connection.supports(StreamsGroupDescribe) ? [describeStreams] : []),
  ]
  for (const describe of describers) {
    try {
      const described = await describe(client, group)
      // Instead of an error, older brokers return the state Dead.
      if (described.state !== 'Dead') return { coordinator, ...described }
    } catch (error) {
      // Kafka also advertises the APIs of the types that are switched off.
      const isMissing =
        error instanceof KafkaError && ['GROUP_ID_NOT_FOUND', 'UNSUPPORTED_VERSION'].includes(error.error)
      if (!isMissing) throw error
    }
  }
  return undefined
}

function firstError({
  groups,
}: {
  groups: readonly { errorCode: number; errorMessage: string | null }[]
}): KafkaError | undefined {
  return errorOf(groups[0]?.errorCode ?? 0, groups[0]?.errorMessage)
}

async function describeClassic(client: KafkaClient, group: string) {
  const answer = await client.askCoordinator(group, DescribeGroups, { groups: [group] }, firstError)
  const { groupState, protocolType, protocolData, members } = answer.groups[0]!
  return {
    group,
    state: groupState,
    type: 'classic',
    assignor: protocolData,
    members: members.map(member => ({
      ...identityOf(member, member.groupInstanceId),
      assigned: protocolType === CONSUMER_PROTOCOL ? decodeAssignment(member.memberAssignment) : [],
    })),
  }
}

async function describeConsumer(client: KafkaClient, group: string) {
  const request = { groupIds: [group], includeAuthorizedOperations: false }
  const answer = await client.askCoordinator(group, ConsumerGroupDescribe, request, firstError)
  const { groupState, assignorName, assignmentEpoch, members } = answer.groups[0]!
  return {
    group,
    state: groupState,
    type: 'consumer',
    assignor: assignorName,
    targetEpoch: assignmentEpoch,
    members: members.map(member => ({
      ...identityOf(member, member.instanceId),
      assigned: assignedIn(member.assignment),
      epoch: member.memberEpoch,
      target: assignedIn(member.targetAssignment),
      subscription: { topics: member.subscribedTopicNames, regex: member.subscribedTopicRegex || null },
      isClassic: member.memberType === CLASSIC_MEMBER,
    })),
  }
}

async function describeShare(client: KafkaClient, group: string) {
  const request = { groupIds: [group], includeAuthorizedOperations: false }
  const answer = await client.askCoordinator(group, ShareGroupDescribe, request, firstError)
  const { groupState, assignorName, members } = answer.groups[0]!
  return {
    group,
    state: groupState,
    type: 'share',
    assignor: assignorName,
    members: members.map(member => ({
      ...identityOf(member, null),
      assigned: assignedIn(member.assignment),
      epoch: member.memberEpoch,
      subscription: { topics: member.subscribedTopicNames, regex: null },
    })),
  }
}

function assignedIn(assignment: {
  readonly topicPartitions: readonly { readonly topicName: string; readonly partitions: readonly number[] }[]
}): TopicPartition[] {
  return sortPartitions(
    assignment.topicPartitions.flatMap(({ topicName, partitions }) =>
      partitions.map(partition => ({ topic: topicName, partition })),
    ),
  )
}

async function describeStreams(client: KafkaClient, group: string) {
  const request = { groupIds: [group], includeAuthorizedOperations: false }
  const answer = await client.askCoordinator(group, StreamsGroupDescribe, request, firstError)
  const described = answer.groups[0]!
  const inputs = inputsOf(described)
  const topics = await client.refresh([...new Set([...inputs.values()].flat())])
  const countOf = (topic: string) => topics.find(({ name }) => name === topic)?.partitions.length ?? 0
  return {
    group,
    state: described.groupState,
    type: 'streams',
    assignor: described.assignorName ?? '',
    targetEpoch: described.assignmentEpoch,
    members: described.members.map(member => ({
      ...identityOf(member, member.instanceId),
      assigned: sortPartitions(partitionsRead(member.assignment, inputs, countOf)),
      epoch: member.memberEpoch,
      target: sortPartitions(partitionsRead(member.targetAssignment, inputs, countOf)),
      tasks: memberTasksOf(member.assignment),
      targetTasks: memberTasksOf(member.targetAssignment),
    })),
  }
}

function identityOf(
  member: Record<'memberId' | 'clientId' | 'clientHost', string>,
  instanceId: string | null,
) {
  const { memberId, clientId, clientHost } = member
  // Kafka's brokers write a slash before the host.
  return { memberId, instanceId, clientId, host: clientHost.replace(/^\//, '') }
}

/** Deletes an empty group and its offsets. Returns the error, if any. */
export async function deleteGroup(client: KafkaClient, group: string): Promise<KafkaError | undefined> {
  try {
    await client.askCoordinator(group, DeleteGroups, { groupsNames: [group] }, ({ results }, isRepeated) => {
      const error = errorOf(results[0]?.errorCode ?? 0)
      if (!isRepeated || error?.error !== 'GROUP_ID_NOT_FOUND') return error
      return new KafkaError(
        error.error,
        'the group no longer exists: an earlier attempt that got no response may have deleted it',
      )
    })
    return undefined
  } catch (error) {
    if (error instanceof KafkaError) return error
    throw error
  }
}

/** Returns the committed offsets of a group, or the start offsets and lags of a share group. */
export async function offsetsOfGroup(
  client: KafkaClient,
  { group, type }: Pick<GroupDetails, 'group' | 'type'>,
): Promise<(PartitionOffset & { readonly lag?: number })[]> {
  if (type !== 'share') return fetchCommitted(client, group)
  return (await fetchShareOffsets(client, group)).filter(({ offset }) => offset >= 0)
}

/**
 * Returns these partitions and all others of their topics, in order. A group that reads a topic has to read
 * all of it, also the partitions in which it has not committed an offset yet.
 */
export async function wholeTopics(
  client: KafkaClient,
  some: readonly TopicPartition[],
): Promise<TopicPartition[]> {
  const topics = await client.refresh([...new Set(some.map(({ topic }) => topic))])
  const all = [...some, ...partitionsOf(topics)].map(({ topic, partition }) => ({ topic, partition }))
  return sortPartitions(new Map(all.map(one => [topicPartitionKey(one), one])).values())
}
