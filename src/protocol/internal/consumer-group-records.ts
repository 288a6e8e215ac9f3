/**
 * Defines the records for groups of the consumer protocol (KIP-848) in `__consumer_offsets`. They contain the
 * group, its members with their subscriptions, the target assignment, and the current assignment of each
 * member.
 */
import { arrayOf, bytes, hash64, int8, int32, int64, string, struct, uuid } from '../schema.ts'
import { recordType } from './record-schema.ts'

const topicPartitions = {
  topicId: uuid,
  partitions: arrayOf(int32),
  assignmentEpochs: arrayOf(int32).nullable().tagged(0),
}

export const consumerGroupMetadata = recordType(3, 'ConsumerGroupMetadata', {
  key: { groupId: string },
  value: { epoch: int32, metadataHash: hash64.tagged(0) },
})

export const consumerGroupPartitionMetadata = recordType(4, 'ConsumerGroupPartitionMetadata', {
  key: { groupId: string },
  value: {
    topics: arrayOf({
      topicId: uuid,
      topicName: string,
      numPartitions: int32,
      partitionMetadata: arrayOf({ partition: int32, racks: arrayOf(string) }),
    }),
  },
})

export const consumerGroupMemberMetadata = recordType(5, 'ConsumerGroupMemberMetadata', {
  key: { groupId: string, memberId: string },
  value: {
    instanceId: string.nullable(),
    rackId: string.nullable(),
    clientId: string,
    clientHost: string,
    subscribedTopicNames: arrayOf(string),
    subscribedTopicRegex: string.nullable(),
    rebalanceTimeoutMs: int32.default(-1),
    serverAssignor: string.nullable(),
    classicMemberMetadata: struct({
      sessionTimeoutMs: int32,
      supportedProtocols: arrayOf({ name: string, metadata: bytes }),
    })
      .nullable()
      .tagged(0),
  },
})

export const consumerGroupTargetAssignmentMetadata = recordType(6, 'ConsumerGroupTargetAssignmentMetadata', {
  key: { groupId: string },
  value: { assignmentEpoch: int32, assignmentTimestamp: int64.tagged(0) },
})

export const consumerGroupTargetAssignmentMember = recordType(7, 'ConsumerGroupTargetAssignmentMember', {
  key: { groupId: string, memberId: string },
  value: {
    topicPartitions: arrayOf({ topicId: uuid, partitions: arrayOf(int32) }),
  },
})

export const consumerGroupCurrentMemberAssignment = recordType(8, 'ConsumerGroupCurrentMemberAssignment', {
  key: { groupId: string, memberId: string },
  value: {
    memberEpoch: int32,
    previousMemberEpoch: int32,
    state: int8,
    assignedPartitions: arrayOf(topicPartitions),
    partitionsPendingRevocation: arrayOf(topicPartitions),
  },
})

export const consumerGroupRegularExpression = recordType(16, 'ConsumerGroupRegularExpression', {
  key: { groupId: string, regularExpression: string },
  value: { topics: arrayOf(string), version: int64, timestamp: int64 },
})
