/**
 * Metadata: returns the brokers of the cluster, and topics with the leaders and replicas of their partitions.
 *
 * Changes by version:
 *
 * - v1: if the topics are null, the response contains all topics; if the list is empty, it contains none (in
 *   v0, an empty list means all topics)
 * - v4: the client says whether missing topics may be created
 * - v5: offline replicas
 * - v7: leader epochs
 * - v8: allowed operations
 * - v10: topic ids
 * - v11: the allowed operations for the cluster are removed
 * - v12: the client can ask for topics by id
 * - v13: an error for the whole request
 */
import {
  api,
  arrayOf,
  bool,
  type EncodableOf,
  int16,
  int32,
  message,
  OWN_TAGS,
  type RequestOf,
  string,
  uuid,
  ZERO_UUID,
} from '../schema.ts'

const topic = {
  errorCode: int16,
  name: string.nullable(12),
  topicId: uuid.since(10).default(ZERO_UUID),
  isInternal: bool.since(1).default(false),
  partitions: arrayOf({
    errorCode: int16,
    partitionIndex: int32,
    leaderId: int32,
    leaderEpoch: int32.since(7).default(-1),
    replicaNodes: arrayOf(int32),
    isrNodes: arrayOf(int32),
    offlineReplicas: arrayOf(int32).since(5).default([]),
  }),
  topicAuthorizedOperations: int32.since(8).default(-2147483648),
}

export const Metadata = api(3, 'Metadata', {
  versions: [0, 13],
  flexibleSince: 9,
  request: {
    topics: arrayOf({ topicId: uuid.since(10).default(ZERO_UUID), name: string.nullable(10) }).nullable(1),
    allowAutoTopicCreation: bool.since(4).default(true),
    includeClusterAuthorizedOperations: bool.since(8).until(10).default(false),
    includeTopicAuthorizedOperations: bool.since(8).default(false),
    /** Loggerhead's own: whether the list of all topics has the logs of services too. */
    includeServiceLogs: bool.since(9).tagged(OWN_TAGS),
    /** Loggerhead's own: whether a topic that this request creates waits for its subscribers. */
    createsOwnTopics: bool.since(9).tagged(OWN_TAGS + 1),
    /** Loggerhead's own: whether the client is about to add jobs, which makes these topics queues. */
    addsJobs: bool.since(9).tagged(OWN_TAGS + 2),
  },
  response: {
    throttleTimeMs: int32.since(3).default(0),
    brokers: arrayOf({
      nodeId: int32,
      host: string,
      port: int32,
      rack: string.since(1).nullable().default(null),
    }),
    clusterId: string.since(2).nullable().default(null),
    controllerId: int32.since(1).default(-1),
    topics: arrayOf(topic).orEncoded(),
    clusterAuthorizedOperations: int32.since(8).until(10).default(-2147483648),
    errorCode: int16.since(13).default(0),
  },
})

/** One topic of the response. */
export const MetadataResponseTopic = message('MetadataResponseTopic', {
  versions: Metadata.versions,
  flexibleSince: Metadata.flexibleSince,
  fields: topic,
})

export type MetadataRequestTopic = NonNullable<RequestOf<typeof Metadata>['topics']>[number]
export type MetadataTopic = EncodableOf<typeof MetadataResponseTopic>
