/** The records of a share group's members, which are Kafka's types 10 to 14. Type 15 is in `share-topics`. */
import {
  encodeRecordValue,
  groupRecords,
  readRecordValue,
} from '../../../protocol/internal/coordinator-records.ts'
import { partitionItemsOf, topicPartitionsOf } from '../consumer/consumer-records.ts'
import { assignedAt, NO_ITEMS } from '../heartbeat/assignment.ts'
import type { MemberMetadata } from '../heartbeat/members.ts'
import type { GroupRecordFormat } from '../heartbeat/record-format.ts'

export interface ShareMetadata extends MemberMetadata {
  readonly subscribedTopicNames: readonly string[]
}

/** A share group has no static members and no rebalance timeout. */
export const BLANK_SHARE_MEMBER: ShareMetadata = {
  instanceId: null,
  rackId: null,
  clientId: '',
  clientHost: '',
  rebalanceTimeoutMs: -1,
  subscribedTopicNames: [],
}

const {
  shareGroupMemberMetadata: member,
  shareGroupTargetAssignmentMember: target,
  shareGroupCurrentMemberAssignment: current,
} = groupRecords

export const shareFormat: GroupRecordFormat<ShareMetadata> = {
  groupType: groupRecords.shareGroupMetadata.number,
  targetEpochType: groupRecords.shareGroupTargetAssignmentMetadata.number,
  member: {
    type: member.number,
    encode: metadata => encodeRecordValue(member, metadata),
    decode: bytes => ({ ...BLANK_SHARE_MEMBER, ...readRecordValue(member, bytes) }),
  },
  target: {
    type: target.number,
    encode: items => encodeRecordValue(target, { topicPartitions: topicPartitionsOf(items) }),
    decode: bytes => partitionItemsOf(readRecordValue(target, bytes).topicPartitions),
  },
  current: {
    type: current.number,
    encode: ({ epoch, previousEpoch, assigned }) =>
      encodeRecordValue(current, {
        memberEpoch: epoch,
        previousMemberEpoch: previousEpoch,
        state: 0,
        assignedPartitions: topicPartitionsOf(assigned),
      }),
    decode(bytes) {
      const { memberEpoch: epoch, previousMemberEpoch, assignedPartitions } = readRecordValue(current, bytes)
      const assigned = assignedAt(partitionItemsOf(assignedPartitions), epoch)
      return { epoch, previousEpoch: previousMemberEpoch, state: 'stable', assigned, revoking: NO_ITEMS }
    },
  },
}
