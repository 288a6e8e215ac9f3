/** The records of a consumer group, which are Kafka's types 3 to 8 and 16. */
import {
  encodeRecordValue,
  groupRecords,
  readRecordValue,
} from '../../../protocol/internal/coordinator-records.ts'
import type { Decoded } from '../../../protocol/schema.ts'
import type { ClassicMember } from '../classic/classic-member.ts'
import {
  type AssignedItems,
  assignmentFrom,
  type ItemSet,
  itemListsOf,
  listsWithEpochsOf,
  type TargetAssignment,
  targetFrom,
} from '../heartbeat/assignment.ts'
import { MEMBER_STATES } from '../heartbeat/reconcile.ts'
import type { GroupRecordFormat } from '../heartbeat/record-format.ts'

export type ConsumerMetadata = Decoded<typeof member.value.fields>

export const BLANK_CONSUMER: ConsumerMetadata = {
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  subscribedTopicNames: [],
  subscribedTopicRegex: null,
  rebalanceTimeoutMs: -1,
  serverAssignor: null,
  classicMemberMetadata: null,
}

type TopicPartitions = {
  readonly topicId: string
  readonly partitions: readonly number[]
}

export function topicPartitionsOf(items: ItemSet): TopicPartitions[] {
  return itemListsOf(items).map(({ key, partitions }) => ({ topicId: key, partitions }))
}

export function partitionItemsOf(topics: readonly TopicPartitions[]): TargetAssignment {
  return targetFrom(topics.map(keyed))
}

function keyed<T extends TopicPartitions>(topic: T) {
  return { ...topic, key: topic.topicId }
}

function withEpochs(assignment: AssignedItems) {
  return listsWithEpochsOf(assignment).map(list => ({ ...list, topicId: list.key }))
}

const {
  consumerGroupMemberMetadata: member,
  consumerGroupTargetAssignmentMember: target,
  consumerGroupCurrentMemberAssignment: current,
} = groupRecords

export const consumerFormat: GroupRecordFormat<ConsumerMetadata> = {
  groupType: groupRecords.consumerGroupMetadata.number,
  targetEpochType: groupRecords.consumerGroupTargetAssignmentMetadata.number,
  member: {
    type: member.number,
    encode: metadata => encodeRecordValue(member, metadata),
    decode: bytes => readRecordValue(member, bytes),
  },
  target: {
    type: target.number,
    encode: items => encodeRecordValue(target, { topicPartitions: topicPartitionsOf(items) }),
    decode: bytes => partitionItemsOf(readRecordValue(target, bytes).topicPartitions),
  },
  current: {
    type: current.number,
    encode: ({ epoch, previousEpoch, state, assigned, revoking }) =>
      encodeRecordValue(current, {
        memberEpoch: epoch,
        previousMemberEpoch: previousEpoch,
        state: MEMBER_STATES.indexOf(state),
        assignedPartitions: withEpochs(assigned),
        partitionsPendingRevocation: withEpochs(revoking),
      }),
    decode(bytes) {
      const value = readRecordValue(current, bytes)
      const epoch = value.memberEpoch
      return {
        epoch,
        previousEpoch: value.previousMemberEpoch,
        state: MEMBER_STATES[value.state] ?? 'unreleased',
        assigned: assignmentFrom(value.assignedPartitions.map(keyed), epoch),
        revoking: assignmentFrom(value.partitionsPendingRevocation.map(keyed), epoch),
      }
    },
  },
}

/** Returns the metadata that a classic member has in a consumer group. */
export function classicMetadataOf(
  member: Pick<
    ClassicMember,
    'groupInstanceId' | 'clientId' | 'clientHost' | 'rebalanceTimeoutMs' | 'sessionTimeoutMs' | 'protocols'
  >,
  subscription: { topics: readonly string[]; rackId: string | null },
): ConsumerMetadata {
  const { groupInstanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs, protocols } = member
  return {
    ...BLANK_CONSUMER,
    instanceId: groupInstanceId,
    rackId: subscription.rackId || null,
    clientId,
    clientHost,
    subscribedTopicNames: subscription.topics.toSorted(),
    rebalanceTimeoutMs,
    classicMemberMetadata: { sessionTimeoutMs, supportedProtocols: [...protocols] },
  }
}
