/** Describes groups in which the coordinator assigns: for ConsumerGroupDescribe, and for DescribeGroups. */
import { ErrorCode } from '../../../protocol/errors.ts'
import type { ClassicDescription } from '../group.ts'
import { type ItemSet, itemListsOf, unionOfItems } from '../heartbeat/assignment.ts'
import type { HeartbeatGroup, HeartbeatGroupState } from '../heartbeat/heartbeat-group.ts'
import type { HeartbeatMember, MemberMetadata } from '../heartbeat/members.ts'
import type { TopicDirectory } from '../topic-directory.ts'
import type { ConsumerMetadata } from './consumer-records.ts'
import {
  type NamedPartitions,
  writeClassicAssignment,
  writeClassicSubscription,
} from './embedded-protocol.ts'

const CLASSIC_MEMBER = 0
const CONSUMER_MEMBER = 1

export function describeConsumers(
  group: HeartbeatGroup<ConsumerMetadata> & { readonly assignorName: string },
  topics: TopicDirectory,
) {
  return {
    errorCode: ErrorCode.NONE,
    groupId: group.id,
    groupState: group.state as string,
    groupEpoch: group.generation,
    assignmentEpoch: group.targetEpoch,
    assignorName: group.assignorName,
    members: Array.from(group.members.all(), ({ id, metadata, current, target }) => ({
      memberId: id,
      memberEpoch: current.epoch,
      instanceId: metadata.instanceId,
      rackId: metadata.rackId,
      clientId: metadata.clientId,
      clientHost: metadata.clientHost,
      subscribedTopicNames: metadata.subscribedTopicNames,
      subscribedTopicRegex: metadata.subscribedTopicRegex ?? '',
      assignment: namedPartitionsOf(unionOfItems(current.assigned, current.revoking), topics),
      targetAssignment: namedPartitionsOf(target, topics),
      memberType: metadata.classicMemberMetadata ? CLASSIC_MEMBER : CONSUMER_MEMBER,
    })),
  }
}

/** Returns partitions with the names of their topics. Leaves out those of deleted topics. */
export function namedPartitionsOf(items: ItemSet, topics: TopicDirectory) {
  return {
    topicPartitions: itemListsOf(items).flatMap(({ key, partitions }) => {
      const topicName = topics.findTopicName(key)
      return topicName === undefined ? [] : { topicId: key, topicName, partitions }
    }),
  }
}

const CLASSIC_STATES: Readonly<Record<HeartbeatGroupState, string>> = {
  Empty: 'Empty',
  NotReady: 'PreparingRebalance',
  Assigning: 'PreparingRebalance',
  Reconciling: 'CompletingRebalance',
  Stable: 'Stable',
}

/**
 * Describes a group as if it were classic. Kafka says `Dead` instead, and so hides it from older tools. A
 * subscription has the topics that the member names or reads. All topics of an expression or a topology, once
 * for each member, could be far more than the group itself.
 */
export function classicDescriptionOf<M extends MemberMetadata>(
  group: HeartbeatGroup<M>,
  protocol: string,
  readsOf: (member: HeartbeatMember<M>) => {
    topics: readonly string[]
    partitions: readonly NamedPartitions[]
  },
): ClassicDescription {
  return {
    groupState: CLASSIC_STATES[group.state],
    protocolType: 'consumer',
    protocolData: group.size > 0 ? protocol : '',
    members: Array.from(group.members.all(), member => {
      const { instanceId, clientId, clientHost } = member.metadata
      const { topics, partitions } = readsOf(member)
      return {
        memberId: member.id,
        groupInstanceId: instanceId,
        clientId,
        clientHost,
        memberMetadata: writeClassicSubscription([
          ...new Set([...topics, ...partitions.map(({ topic }) => topic)]),
        ]),
        memberAssignment: writeClassicAssignment(partitions),
      }
    }),
  }
}
