/**
 * StreamsGroupDescribe: returns the state, the topology and the members of Kafka Streams groups. v1 adds the
 * description of the topology (KIP-1331) and the name of the assignor (KIP-1357).
 */
import { api, arrayOf, bool, int8, int16, int32, int64OrMax, string, struct, uint16 } from '../schema.ts'
import { topologyDescription } from './streams-group-topology-description-update.ts'

const keyValue = {
  key: string,
  value: string,
}

const topicInfo = {
  name: string,
  partitions: int32,
  replicationFactor: int16,
  topicConfigs: arrayOf(keyValue),
}

const taskOffset = {
  subtopologyId: string,
  partition: int32,
  offset: int64OrMax,
}

const taskIds = {
  subtopologyId: string,
  partitions: arrayOf(int32),
}

const assignment = {
  activeTasks: arrayOf(taskIds),
  standbyTasks: arrayOf(taskIds),
  warmupTasks: arrayOf(taskIds),
}

export const StreamsGroupDescribe = api(89, 'StreamsGroupDescribe', {
  versions: [0, 1],
  flexibleSince: 0,
  request: {
    groupIds: arrayOf(string),
    includeAuthorizedOperations: bool,
    includeTopologyDescription: bool.since(1).default(false),
  },
  response: {
    throttleTimeMs: int32.default(0),
    groups: arrayOf({
      errorCode: int16,
      errorMessage: string.nullable().default(null),
      groupId: string,
      groupState: string,
      groupEpoch: int32,
      assignmentEpoch: int32,
      topology: struct({
        epoch: int32,
        subtopologies: arrayOf({
          subtopologyId: string,
          sourceTopics: arrayOf(string),
          repartitionSinkTopics: arrayOf(string),
          stateChangelogTopics: arrayOf(topicInfo),
          repartitionSourceTopics: arrayOf(topicInfo),
        })
          .nullable()
          .default(null),
      })
        .nullable()
        .default(null),
      members: arrayOf({
        memberId: string,
        memberEpoch: int32,
        instanceId: string.nullable().default(null),
        rackId: string.nullable().default(null),
        clientId: string,
        clientHost: string,
        topologyEpoch: int32,
        processId: string,
        userEndpoint: struct({ host: string, port: uint16 }).nullable().default(null),
        clientTags: arrayOf(keyValue),
        taskOffsets: arrayOf(taskOffset),
        taskEndOffsets: arrayOf(taskOffset),
        assignment: struct(assignment),
        targetAssignment: struct(assignment),
        isClassic: bool,
      }),
      authorizedOperations: int32.default(-2147483648),
      topologyDescription: struct(topologyDescription).since(1).nullable().default(null),
      topologyDescriptionStatus: int8.since(1).default(0),
      assignorName: string.since(1).nullable().default(null),
    }),
  },
})
