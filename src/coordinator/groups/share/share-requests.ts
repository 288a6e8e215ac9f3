/** Serves the requests of share groups in a partition: checks them, and finds or creates the group. */
import { ErrorCode } from '../../../protocol/errors.ts'
import { namedPartitionsOf } from '../consumer/description.ts'
import { requireGroupOfMember } from '../group.ts'
import type { GroupPartition } from '../group-partition.ts'
import { JOIN_EPOCH, LEAVE_EPOCH } from '../heartbeat/members.ts'
import { requireStorable } from '../heartbeat/record-format.ts'
import { requireValidRequest } from '../heartbeat/request-checks.ts'
import { SHARE_ASSIGNOR, type ShareClient, ShareGroup, type ShareHeartbeat } from './share-group.ts'
import type { NewStartOffset } from './share-states.ts'

/** A join waits this long for the states of new partitions, so that its response has the assignment. */
const JOIN_WAIT_MS = 500

/** The limit is Kafka's. It is the length of a UUID. */
export function requireValidMemberId(memberId: string | null): void {
  requireValidRequest(!!memberId && memberId.length <= 36, 'The memberId must be 1 to 36 characters long.')
}

export function requireValidShareHeartbeat(request: ShareHeartbeat): void {
  const { memberId, groupId, rackId, memberEpoch, subscribedTopicNames } = request
  for (const [name, id] of Object.entries({ memberId, groupId, rackId }))
    requireValidRequest(id?.trim() !== '', `The ${name} is empty.`)
  requireValidMemberId(memberId)
  requireValidRequest(memberEpoch >= LEAVE_EPOCH, 'The memberEpoch is below -1.')
  requireValidRequest(
    memberEpoch !== JOIN_EPOCH || !!subscribedTopicNames?.length,
    'A join request requires subscribedTopicNames.',
  )
}

export async function serveShareHeartbeat(
  partition: GroupPartition,
  request: ShareHeartbeat,
  client: ShareClient,
) {
  const { groupId, memberId, memberEpoch } = request
  if (request.subscribedTopicNames) partition.requireRoom()
  requireGroupOfMember(memberEpoch, partition.find(groupId)?.group)
  const isJoin = memberEpoch === JOIN_EPOCH
  const group = isJoin ? findOrCreate(partition, groupId) : partition.require(groupId, 'share')
  if (memberEpoch === LEAVE_EPOCH) {
    await partition.step(group, () => group.leave({ memberId, instanceId: null }, memberEpoch))
    return { errorCode: ErrorCode.NONE, memberId, memberEpoch, heartbeatIntervalMs: 0 }
  }
  if (isJoin) partition.shares.requireJoinable(group)
  const response = await partition.step(group, () => group.heartbeat(request, client))
  if (!isJoin || group.topics.isSettled) return response
  await partition.shares.whenChangesSettled(group, JOIN_WAIT_MS)
  if (partition.find(groupId)?.group !== group || !group.members.find(memberId)) return response
  return await partition.step(group, () => group.heartbeat(request, client))
}

export function describeShareGroup(partition: GroupPartition, groupId: string) {
  const group = partition.require(groupId, 'share')
  return {
    errorCode: ErrorCode.NONE,
    groupId,
    groupState: group.state as string,
    groupEpoch: group.generation,
    assignmentEpoch: group.targetEpoch,
    assignorName: SHARE_ASSIGNOR,
    members: Array.from(group.members.all(), ({ id, metadata, current }) => ({
      ...metadata,
      memberId: id,
      memberEpoch: current.epoch,
      assignment: namedPartitionsOf(current.assigned, partition.world.topics),
    })),
  }
}

/** Returns the partitions for which a group has states. A group that is no share group has none. */
export function sharedPartitionsOf(partition: GroupPartition, groupId: string) {
  const group = partition.find(groupId)?.group
  if (!(group instanceof ShareGroup)) return []
  const { topics } = group
  const items = new Map(topics.ids().map(topicId => [topicId, topics.initializedOf(topicId)]))
  const { topicPartitions } = namedPartitionsOf(items, partition.world.topics)
  return topicPartitions.filter(({ partitions }) => partitions.length > 0)
}

/** Moves the start offsets of an empty group, which is created if necessary. Returns the failures. */
export async function serveAlterShareOffsets(
  partition: GroupPartition,
  groupId: string,
  starts: readonly NewStartOffset[],
) {
  requireStorable('group', [groupId])
  const isNew = !partition.find(groupId)
  const group = findOrCreate(partition, groupId)
  if (isNew) partition.install(group, group.records())
  return await partition.shares.alter(group, starts)
}

/** Deletes the states that an empty group has for some topics. Returns the ids of those that had any. */
export async function serveDeleteShareOffsets(
  partition: GroupPartition,
  groupId: string,
  topicIds: readonly string[],
) {
  const group = partition.require(groupId, 'share')
  const known = topicIds.filter(topicId => group.topics.has(topicId))
  return await partition.shares.delete(group, known, () => new Set(known))
}

function findOrCreate(partition: GroupPartition, groupId: string): ShareGroup {
  partition.requireRoom(groupId)
  return partition.find(groupId)
    ? partition.require(groupId, 'share')
    : new ShareGroup(groupId, partition.world)
}
