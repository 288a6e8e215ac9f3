/** Reads the groups of the brokers in this process, removes their members, and ends their locks. */
import type { BrokerContext } from '../broker/dispatch/broker-context.ts'
import { requireSuccess } from '../client/error-response.ts'
import { type TopicPartition, topicPartitionKey } from '../client/topic-partition.ts'
import type { Partition } from '../cluster/partitions/partition.ts'
import { coordinatorPartition } from '../coordinator/group-coordinator.ts'
import { ErrorCode, KafkaError } from '../protocol/errors.ts'
import { GROUP_TOPIC } from '../protocol/internal/topic-names.ts'
import { describeAnyGroup, type GroupDescription } from './group-description.ts'
import type { LiveNodes } from './live-nodes.ts'
import {
  expireLocksIn,
  type SharePartitionView,
  sharePartitionsOf,
  viewSharePartitions,
} from './share-groups.ts'
import { awaitMarkers, countUnread } from './visible-records.ts'

/** A snapshot of a group. */
export interface GroupView {
  readonly id: string
  /** `share` for a queue, `consumer` or `streams` if members use that `group.protocol`, else `classic`. */
  readonly type: 'classic' | 'consumer' | 'share' | 'streams'
  /**
   * Kafka's name for the state: `Empty`, `Stable`, or a rebalancing state. The rebalancing states are
   * `PreparingRebalance` and `CompletingRebalance` in a classic group, and `Assigning` and `Reconciling` in
   * the others. A streams group is `NotReady` while topics are missing.
   */
  readonly state: string
  /** The protocol type: `consumer` for consumer groups, otherwise `share` or `streams`. */
  readonly protocolType: string
  /** The name of the assignor. Empty while a classic group is not stable. */
  readonly assignor: string
  readonly members: readonly GroupMemberView[]
  /** The committed offsets, sorted by topic and partition. A share group has `partitions` instead. */
  readonly offsets: readonly GroupOffset[]
  /**
   * The partitions without a committed offset, in topics where the group has an offset or an assignment. All
   * of their records count as lag.
   */
  readonly uncommitted: readonly Pick<GroupOffset, 'topic' | 'partition' | 'lag'>[]
  /** For a share group, the partitions that it reads, sorted by topic and partition. */
  readonly partitions?: readonly SharePartitionView[]
  /** The total lag in `offsets`, `uncommitted` and `partitions`, in records. */
  readonly lag: number
}

/** A member of a group. */
export interface GroupMemberView {
  readonly id: string
  readonly clientId: string
  readonly clientHost: string
  /** The `group.instance.id` of a static member. */
  readonly instanceId: string | undefined
  /**
   * The assigned partitions. In a streams group, these are the partitions that the active tasks read. Empty
   * in a classic group whose protocol type is not `consumer`, because only its clients can decode the
   * assignment.
   */
  readonly assignment: readonly { readonly topic: string; readonly partition: number }[]
  /** In a streams group, the member's tasks, named as in Kafka Streams, such as `0_3`. */
  readonly tasks?: { readonly active: readonly string[]; readonly standby: readonly string[] }
  /**
   * Whether the member has a position in each of its partitions: either a committed offset, or a fetch with
   * its client ID since the last rebalance. An offset outside the log does not count. In a share group, each
   * of its partitions must have a start offset.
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
  /** The number of records at or after `offset` that a `read_committed` consumer can currently read. */
  readonly lag: number
}

/** The first version of OffsetFetch that can request several groups. */
const FETCH_VERSION = 8

export async function viewGroups(nodes: LiveNodes): Promise<GroupView[]> {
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
  const views = await Promise.all([...new Set(ids.flat())].sort().map(id => findGroupView(nodes, id)))
  return views.filter(view => view !== undefined)
}

/** Returns a group, or undefined if it does not exist. */
export async function findGroupView(nodes: LiveNodes, id: string): Promise<GroupView | undefined> {
  const found = await onCoordinator(nodes, id, async context => {
    const group = await describeAnyGroup(context, id)
    if (group?.type === 'share') return { group, offsets: [], places: await sharePartitionsOf(context, id) }
    return group && { group, offsets: await offsetsOf(context, id) }
  })
  if (!found) return undefined
  const { group, places } = found
  if (places) return shareViewOf(id, group, await viewSharePartitions(nodes, id, places))
  const committed = new Set(found.offsets.map(topicPartitionKey))
  const placed = new Set(found.offsets.filter(one => isInLog(nodes, one)).map(topicPartitionKey))
  const owners = new Map(
    group.members.flatMap(({ id, assignment }) => assignment.map(place => [topicPartitionKey(place), id])),
  )
  const members = group.members.map(member => {
    const unplaced = member.assignment.filter(place => !placed.has(topicPartitionKey(place)))
    return {
      ...member,
      isReading: group.state === 'Stable' && areFetched(nodes, unplaced, member, id, owners),
    }
  })
  const assigned = members.flatMap(({ assignment }) => assignment)
  const topics = new Set([...found.offsets, ...assigned].map(({ topic }) => topic))
  const offsets = await withLags(nodes, found.offsets)
  const uncommitted = await withLags(
    nodes,
    [...topics]
      .sort()
      .flatMap(topic => partitionsOf(nodes, topic))
      .filter(place => !committed.has(topicPartitionKey(place))),
  )
  return {
    id,
    ...group,
    members,
    offsets,
    uncommitted,
    lag: [...offsets, ...uncommitted].reduce((sum, { lag }) => sum + lag, 0),
  }
}

/** Removes a member as if its session had timed out. */
export async function expireMember(nodes: LiveNodes, groupId: string, memberId: string): Promise<void> {
  const topic = nodes.newest.cluster.metadata.findTopic(GROUP_TOPIC)
  if (!topic) throw new KafkaError('UNKNOWN_MEMBER_ID', `there is no group ${groupId}`)
  const index = coordinatorPartition(groupId, topic.partitions.length)
  await nodes.onLeader(topic, index, async ({ context }) => {
    const code = await context.groups.expireMember(groupId, memberId)
    const isUnknown = code === ErrorCode.UNKNOWN_MEMBER_ID
    requireSuccess(code, isUnknown ? `the group ${groupId} has no member ${memberId}` : null)
  })
}

/** Ends all locks of a share group as if their time was over. */
export async function expireLocks(nodes: LiveNodes, groupId: string): Promise<void> {
  const places = await onCoordinator(nodes, groupId, async context =>
    (await describeAnyGroup(context, groupId))?.type === 'share'
      ? sharePartitionsOf(context, groupId)
      : undefined,
  )
  if (!places) throw new KafkaError('GROUP_ID_NOT_FOUND', `there is no share group ${groupId}`)
  await expireLocksIn(nodes, groupId, places)
}

/** Calls `run` with the broker that coordinates a group. Returns undefined if there are no groups. */
export async function onCoordinator<T>(
  nodes: LiveNodes,
  groupId: string,
  run: (context: BrokerContext) => Promise<T>,
): Promise<T | undefined> {
  const topic = nodes.newest.cluster.metadata.findTopic(GROUP_TOPIC)
  if (!topic) return undefined
  const index = coordinatorPartition(groupId, topic.partitions.length)
  return await nodes.onLeader(topic, index, ({ context }) => run(context))
}

/** The start offset belongs to the group, so it does not matter which member has fetched. */
function shareViewOf(id: string, group: GroupDescription, partitions: SharePartitionView[]): GroupView {
  const started = new Set(
    partitions.filter(({ startOffset }) => startOffset !== undefined).map(topicPartitionKey),
  )
  const members = group.members.map(member => ({
    ...member,
    isReading: member.assignment.every(place => started.has(topicPartitionKey(place))),
  }))
  const lag = partitions.reduce((sum, { lag }) => sum + lag, 0)
  return { id, ...group, members, offsets: [], uncommitted: [], partitions, lag }
}

/** `owners` has the member's id for each assigned partition of the group. */
function areFetched(
  nodes: LiveNodes,
  places: readonly TopicPartition[],
  member: { id: string; clientId: string },
  groupId: string,
  owners: ReadonlyMap<string, string>,
): boolean {
  if (places.length === 0) return true
  const { metadata } = nodes.newest.cluster
  const fetched = new Set<string>()
  for (const partitions of nodes.consumers.fetchesOf(member.clientId, groupId)) {
    const positions = partitions.map(({ topic, topicId, index, request }) => ({
      topic: metadata.findTopicById(topicId)?.name ?? topic,
      partition: index,
      offset: request.fetchOffset,
    }))
    // A member may fetch its old partitions once more while it joins.
    if (positions.some(one => (owners.get(topicPartitionKey(one)) ?? member.id) !== member.id)) continue
    for (const one of positions) if (isInLog(nodes, one)) fetched.add(topicPartitionKey(one))
  }
  return places.every(place => fetched.has(topicPartitionKey(place)))
}

/**
 * Returns whether a fetch at an offset would succeed. If not, the consumer has yet to ask where it begins.
 * kafkajs commits -1 to reset a group, and records may have been deleted since a commit.
 */
function isInLog(nodes: LiveNodes, place: TopicPartition & { offset: number }): boolean {
  const partition = findPartition(nodes, place)
  if (!partition) return false
  const offset = nodes.newest.gaps?.skip(partition, place.offset) ?? place.offset
  return offset >= partition.logStartOffset && offset <= partition.log.endOffset
}

function findPartition(nodes: LiveNodes, place: TopicPartition): Partition | undefined {
  const topic = nodes.newest.cluster.metadata.findTopic(place.topic)
  return topic && nodes.findPartition(topic, place.partition)
}

function partitionsOf(nodes: LiveNodes, topic: string): TopicPartition[] {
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
  nodes: LiveNodes,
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
