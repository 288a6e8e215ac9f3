/**
 * Defines the records for share groups (KIP-932) in `__consumer_offsets`. They contain the group, its members
 * and their assignments.
 */
import { arrayOf, hash64, int8, int32, int64, OWN_TAGS, string, uuid } from '../schema.ts'
import { recordType } from './record-schema.ts'

const topicPartitionsInfo = {
  topicId: uuid,
  topicName: string,
  partitions: arrayOf(int32),
}

export const shareGroupMemberMetadata = recordType(10, 'ShareGroupMemberMetadata', {
  key: { groupId: string, memberId: string },
  value: {
    rackId: string.nullable(),
    clientId: string,
    clientHost: string,
    subscribedTopicNames: arrayOf(string),
  },
})

export const shareGroupMetadata = recordType(11, 'ShareGroupMetadata', {
  key: { groupId: string },
  value: { epoch: int32, metadataHash: hash64 },
})

export const shareGroupTargetAssignmentMetadata = recordType(12, 'ShareGroupTargetAssignmentMetadata', {
  key: { groupId: string },
  value: { assignmentEpoch: int32, assignmentTimestamp: int64.tagged(0) },
})

export const shareGroupTargetAssignmentMember = recordType(13, 'ShareGroupTargetAssignmentMember', {
  key: { groupId: string, memberId: string },
  value: {
    topicPartitions: arrayOf({ topicId: uuid, partitions: arrayOf(int32) }),
  },
})

export const shareGroupCurrentMemberAssignment = recordType(14, 'ShareGroupCurrentMemberAssignment', {
  key: { groupId: string, memberId: string },
  value: {
    memberEpoch: int32,
    previousMemberEpoch: int32,
    state: int8,
    assignedPartitions: arrayOf({ topicId: uuid, partitions: arrayOf(int32) }),
  },
})

export const shareGroupStatePartitionMetadata = recordType(15, 'ShareGroupStatePartitionMetadata', {
  key: { groupId: string },
  value: {
    initializingTopics: arrayOf(topicPartitionsInfo),
    initializedTopics: arrayOf(topicPartitionsInfo),
    deletingTopics: arrayOf({ topicId: uuid, topicName: string }),
    /** Our own: the initializing topics that were created while the group waited for them. */
    awaitedTopicIds: arrayOf(uuid).tagged(OWN_TAGS),
  },
})
