/** Reads the consumer groups of the brokers in this process. */

import type { BrokerContext } from '../broker/context.ts'
import { requireSuccess } from '../client/error-response.ts'
import { keyOf, type TopicPartition } from '../client/topic-partition.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { coordinatorPartition, GROUP_TOPIC } from '../coordinator/group-coordinator.ts'
import { decode } from '../protocol/codec.ts'
import { ErrorCode } from '../protocol/errors.ts'
import { ConsumerProtocolAssignment } from '../protocol/internal/consumer-protocol.ts'
import type { DescribedGroup } from '../protocol/messages/describe-groups.ts'
import { DecodeError } from '../protocol/reader.ts'
import type { Nodes } from './nodes.ts'
import { awaitMarkers, countUnread } from './visible-records.ts'

/** A consumer group at the time of the call. */
export interface GroupView {
  readonly id: string
  /** Kafka's name for the state: `Empty`, `PreparingRebalance`, `CompletingRebalance` or `Stable`. */
  readonly state: string
  /** The protocol type, which is `consumer` for groups of consumers. */
  readonly protocolType: string
  /** The assignor that the members have agreed on. Empty while the group is not stable. */
  readonly assignor: string
  readonly members: readonly GroupMemberView[]
  /** The committed offsets, sorted by topic and partition. */
  readonly offsets: readonly GroupOffset[]
  /**
   * The partitions without a committed offset, of the topics in which the group has an offset or an
   * assignment. All their records are lag.
   */
  readonly uncommitted: readonly Pick<GroupOffset, 'topic' | 'partition' | 'lag'>[]
  /** The sum of the lags in `offsets` and `uncommitted`. */
  readonly lag: number
}

/** A member of a consumer group. */
export interface GroupMemberView {
  readonly id: string
  readonly clientId: string
  readonly clientHost: string
  /** The `group.instance.id` of a static member. */
  readonly instanceId: string | undefined
  /**
   * The assigned partitions. Empty if the protocol type is not `consumer`, because only the clients of the
   * group can then decode the assignment.
   */
  readonly assignment: readonly { readonly topic: string; readonly partition: number }[]
  /**
   * Whether the member knows where it reads: each of its partitions has a committed offset, or has been
   * fetched with its client id since the last rebalance. An offset outside of the log does not count.
   */
  readonly isReading: boolean
}

/** The offset that a group has committed for one partition. */
export interface GroupOffset {
  readonly topic: string
  readonly partition: number
  /** The offset of the next record to read. */
  readonly offset: number
  readonly metadata: string
  /** The number of records from `offset` on that a consumer with `read_committed` can read now. */
  readonly lag: number
}

/** The first version of DescribeGroups that distinguishes an unknown group from a dead one. */
const DESCRIBE_VERSION = 6
/** The first version of OffsetFetch that can request several groups. */
const FETCH_VERSION = 8

export async function viewGroups(nodes: Nodes): Promise<GroupView[]> {
  const topic = nodes.newest.cluster.metadata.findTopic(GROUP_TOPIC)
  const ids = await Promise.all(
    Array.from(topic?.partitions.keys() ?? [], index =>
      nodes.onLeader(topic!, index, async ({ context }) => {
        const answer = await context.groups.list({ statesFilter: [], typesFilter: [] })
        requireSuccess(answer.errorCode)
        return answer.groups.map(({ groupId }) => groupId)
      }),
    ),
  )
  const views = await Promise.all([...new Set(ids.flat())].sort().map(id => findGroup(nodes, id)))
  return views.filter(view => view !== undefined)
}

/** Returns a group, or undefined if it does not exist. */
export async function findGroup(nodes: Nodes, id: string): Promise<GroupView | undefined> {
  const topic = nodes.newest.cluster.metadata.findTopic(GROUP_TOPIC)
  if (!topic) return undefined
  const index = coordinatorPartition(id, topic.partitions.length)
  const found = await nodes.onLeader(topic, index, async ({ context }) => {
    const request = { groups: [id], includeAuthorizedOperations: false }
    const { groups } = await context.groups.describe(request, { version: DESCRIBE_VERSION })
    const group = groups[0]!
    if (group.errorCode === ErrorCode.GROUP_ID_NOT_FOUND) return undefined
    requireSuccess(group.errorCode)
    return { group, offsets: await offsetsOf(context, id) }
  })
  if (!found) return undefined
  const { group } = found
  const committed = new Set(found.offsets.map(keyOf))
  const placed = new Set(found.offsets.filter(one => isInLog(nodes, one)).map(keyOf))
  const members = group.members.map(
    ({ memberId, clientId, clientHost, groupInstanceId, memberAssignment }) => {
      const assignment = assignmentOf(group, memberAssignment)
      const unplaced = assignment.filter(place => !placed.has(keyOf(place)))
      return {
        id: memberId,
        clientId,
        clientHost: clientHost.replace(/^\//, ''),
        instanceId: groupInstanceId ?? undefined,
        assignment,
        isReading: group.groupState === 'Stable' && areFetched(nodes, unplaced, clientId, id),
      }
    },
  )
  const assigned = members.flatMap(({ assignment }) => assignment)
  const topics = new Set([...found.offsets, ...assigned].map(({ topic }) => topic))
  const offsets = await withLags(nodes, found.offsets)
  const uncommitted = await withLags(
    nodes,
    [...topics]
      .sort()
      .flatMap(topic => partitionsOf(nodes, topic))
      .filter(place => !committed.has(keyOf(place))),
  )
  return {
    id,
    state: group.groupState,
    protocolType: group.protocolType,
    assignor: group.protocolData,
    members,
    offsets,
    uncommitted,
    lag: [...offsets, ...uncommitted].reduce((sum, { lag }) => sum + lag, 0),
  }
}

function areFetched(
  nodes: Nodes,
  places: readonly TopicPartition[],
  clientId: string,
  groupId: string,
): boolean {
  if (places.length === 0) return true
  const { metadata } = nodes.newest.cluster
  const fetched = new Set(
    nodes.consumers
      .fetchedBy(clientId, groupId)
      .map(({ topic, topicId, index, request }) => ({
        topic: metadata.findTopicById(topicId)?.name ?? topic,
        partition: index,
        offset: request.fetchOffset,
      }))
      .filter(one => isInLog(nodes, one))
      .map(keyOf),
  )
  return places.every(place => fetched.has(keyOf(place)))
}

/**
 * Returns whether a fetch at an offset would succeed. If not, the consumer has yet to ask where it begins.
 * kafkajs commits -1 to reset a group, and records may have been deleted since a commit.
 */
function isInLog(nodes: Nodes, place: TopicPartition & { offset: number }): boolean {
  const partition = findPartition(nodes, place)
  if (!partition) return false
  const offset = nodes.newest.gaps?.skip(partition, place.offset) ?? place.offset
  return offset >= partition.logStartOffset && offset <= partition.log.endOffset
}

function findPartition(nodes: Nodes, place: TopicPartition): Partition | undefined {
  const topic = nodes.newest.cluster.metadata.findTopic(place.topic)
  return topic && nodes.findPartition(topic, place.partition)
}

function partitionsOf(nodes: Nodes, topic: string): TopicPartition[] {
  const partitions = nodes.newest.cluster.metadata.findTopic(topic)?.partitions ?? []
  return partitions.map((_, partition) => ({ topic, partition }))
}

async function offsetsOf({ groups }: BrokerContext, groupId: string): Promise<Omit<GroupOffset, 'lag'>[]> {
  const all = { groupId, memberId: null, memberEpoch: -1, topics: null }
  const request = { groupId: '', topics: [], groups: [all], requireStable: false }
  const answer = await groups.fetchOffsets(request, { version: FETCH_VERSION })
  const found = answer.groups![0]!
  requireSuccess(found.errorCode ?? ErrorCode.NONE)
  return found.topics.flatMap(({ name = '', partitions }) =>
    partitions.map(({ partitionIndex, committedOffset, metadata }) => ({
      topic: name,
      partition: partitionIndex,
      offset: committedOffset,
      metadata: metadata ?? '',
    })),
  )
}

/** Adds the lag to each place. Leaves out those of deleted topics, whose offsets will soon be deleted too. */
async function withLags<Place extends TopicPartition & { offset?: number }>(
  nodes: Nodes,
  places: readonly Place[],
): Promise<(Place & { lag: number })[]> {
  const counted = []
  for (const place of places) {
    const partition = findPartition(nodes, place)
    if (!partition) continue
    await awaitMarkers(nodes, partition)
    counted.push({ ...place, lag: await countUnread(partition, place.offset ?? 0) })
  }
  return counted
}

/** Decodes an assignment. Its bytes come from clients, so an unreadable assignment is shown as empty. */
function assignmentOf({ protocolType }: DescribedGroup, bytes: Buffer): GroupMemberView['assignment'] {
  if (protocolType !== 'consumer' || bytes.length < 2) return []
  const [, newest] = ConsumerProtocolAssignment.versions
  const version = Math.max(0, Math.min(bytes.readInt16BE(0), newest))
  try {
    const { assignedPartitions } = decode(ConsumerProtocolAssignment, version, bytes.subarray(2))
    return assignedPartitions.flatMap(({ topic, partitions }) =>
      [...partitions].sort((a, b) => a - b).map(partition => ({ topic, partition })),
    )
  } catch (error) {
    if (error instanceof DecodeError) return []
    throw error
  }
}
