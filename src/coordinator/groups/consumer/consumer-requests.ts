/**
 * Serves the requests of consumer groups in a partition: checks them, and finds, creates or converts the
 * group.
 */
import { ErrorCode, KafkaError } from '../../../protocol/errors.ts'
import { ClassicGroup } from '../classic/classic-group.ts'
import { requireGroupOfMember } from '../group.ts'
import type { GroupPartition } from '../group-partition.ts'
import { JOIN_EPOCH } from '../heartbeat/members.ts'
import { requireValidHeartbeat, requireValidRequest } from '../heartbeat/request-checks.ts'
import { type ConsumerClient, ConsumerGroup, type ConsumerHeartbeat } from './consumer-group.ts'
import { upgradeGroup } from './conversion.ts'
import { describeConsumers } from './description.ts'

export function requireValidConsumerHeartbeat(
  request: ConsumerHeartbeat,
  assignors: readonly string[],
): void {
  requireValidHeartbeat(request)
  const { memberEpoch, topicPartitions, subscribedTopicNames, subscribedTopicRegex, serverAssignor } = request
  if (memberEpoch === JOIN_EPOCH) {
    requireValidRequest(
      topicPartitions?.length === 0,
      'A join request requires an empty list of topicPartitions.',
    )
    const subscribes = subscribedTopicNames !== null || subscribedTopicRegex !== null
    requireValidRequest(subscribes, 'A join request requires subscribedTopicNames or a subscribedTopicRegex.')
  }
  if (serverAssignor === null || assignors.includes(serverAssignor)) return
  const text = `The assignor ${serverAssignor} is not supported. Use one of: ${assignors.join(', ')}.`
  throw new KafkaError('UNSUPPORTED_ASSIGNOR', text)
}

export async function serveConsumerHeartbeat(
  partition: GroupPartition,
  request: ConsumerHeartbeat,
  client: ConsumerClient,
) {
  const { groupId, memberId, memberEpoch } = request
  if (request.subscribedTopicNames || request.subscribedTopicRegex) partition.requireRoom()
  requireGroupOfMember(memberEpoch, partition.find(groupId)?.group)
  const group =
    memberEpoch === JOIN_EPOCH ? groupToJoin(partition, groupId) : partition.require(groupId, 'consumer')
  if (memberEpoch >= 0) return await partition.step(group, () => group.heartbeat(request, client))
  await partition.step(group, () => group.leave(request, memberEpoch))
  return { errorCode: ErrorCode.NONE, memberId, memberEpoch, heartbeatIntervalMs: 0 }
}

export function describeConsumerGroup(partition: GroupPartition, groupId: string) {
  return describeConsumers(partition.require(groupId, 'consumer'), partition.world.topics)
}

/** A new group takes the place of the present one only if the join succeeds. */
function groupToJoin(partition: GroupPartition, groupId: string): ConsumerGroup {
  partition.requireRoom(groupId)
  const present = partition.find(groupId)?.group
  if (present && !(present instanceof ClassicGroup)) return partition.require(groupId, 'consumer')
  return present?.size ? upgradeGroup(present, partition.world) : new ConsumerGroup(groupId, partition.world)
}
