/**
 * Defines the records for Kafka Streams groups (KIP-1071) in `__consumer_offsets`. They contain the group,
 * its topology, its members and their tasks.
 */
import { arrayOf, hash64, int8, int16, int32, int64, string, struct, uint16 } from '../schema.ts'
import { recordType } from './record-schema.ts'

const taskIds = {
  subtopologyId: string,
  partitions: arrayOf(int32),
}

const taskIdsWithEpochs = {
  subtopologyId: string,
  partitions: arrayOf(int32),
  assignmentEpochs: arrayOf(int32).nullable().tagged(0),
}

const topicInfo = {
  name: string,
  partitions: int32,
  replicationFactor: int16,
  topicConfigs: arrayOf({ key: string, value: string }),
}

export const streamsGroupMetadata = recordType(17, 'StreamsGroupMetadata', {
  key: { groupId: string },
  value: {
    epoch: int32,
    metadataHash: hash64,
    validatedTopologyEpoch: int32.tagged(0).default(-1),
    lastAssignmentConfigs: arrayOf({ key: string, value: string }).nullable().tagged(1),
    storedDescriptionTopologyEpoch: int32.tagged(2).default(-1),
    failedDescriptionTopologyEpoch: int32.tagged(3).default(-1),
  },
})

export const streamsGroupMemberMetadata = recordType(19, 'StreamsGroupMemberMetadata', {
  key: { groupId: string, memberId: string },
  value: {
    instanceId: string.nullable(),
    rackId: string.nullable(),
    clientId: string,
    clientHost: string,
    rebalanceTimeoutMs: int32.default(-1),
    topologyEpoch: int32,
    processId: string,
    userEndpoint: struct({ host: string, port: uint16 }).nullable().default(null),
    clientTags: arrayOf({ key: string, value: string }),
  },
})

export const streamsGroupTargetAssignmentMetadata = recordType(20, 'StreamsGroupTargetAssignmentMetadata', {
  key: { groupId: string },
  value: { assignmentEpoch: int32, assignmentTimestamp: int64.tagged(0) },
})

export const streamsGroupTargetAssignmentMember = recordType(21, 'StreamsGroupTargetAssignmentMember', {
  key: { groupId: string, memberId: string },
  value: {
    activeTasks: arrayOf(taskIds),
    standbyTasks: arrayOf(taskIds),
    warmupTasks: arrayOf(taskIds),
  },
})

export const streamsGroupCurrentMemberAssignment = recordType(22, 'StreamsGroupCurrentMemberAssignment', {
  key: { groupId: string, memberId: string },
  value: {
    memberEpoch: int32,
    previousMemberEpoch: int32,
    state: int8,
    activeTasks: arrayOf(taskIdsWithEpochs),
    standbyTasks: arrayOf(taskIdsWithEpochs),
    warmupTasks: arrayOf(taskIdsWithEpochs),
    activeTasksPendingRevocation: arrayOf(taskIdsWithEpochs),
    standbyTasksPendingRevocation: arrayOf(taskIdsWithEpochs),
    warmupTasksPendingRevocation: arrayOf(taskIdsWithEpochs),
  },
})

export const streamsGroupTopology = recordType(23, 'StreamsGroupTopology', {
  key: { groupId: string },
  value: {
    epoch: int32,
    subtopologies: arrayOf({
      subtopologyId: string,
      sourceTopics: arrayOf(string),
      sourceTopicRegex: arrayOf(string),
      stateChangelogTopics: arrayOf(topicInfo),
      repartitionSinkTopics: arrayOf(string),
      repartitionSourceTopics: arrayOf(topicInfo),
      copartitionGroups: arrayOf({
        sourceTopics: arrayOf(int16),
        sourceTopicRegex: arrayOf(int16),
        repartitionSourceTopics: arrayOf(int16),
      }),
    }),
  },
})
