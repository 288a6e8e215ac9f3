/**
 * StreamsGroupTopologyDescriptionUpdate: lets a member of a Kafka Streams group send a description of its
 * topology, which StreamsGroupDescribe then returns (KIP-1331).
 */
import { api, arrayOf, int8, int16, int32, string, struct } from '../schema.ts'

const node = {
  name: string,
  nodeType: int8,
  sourceTopics: arrayOf(string),
  sinkTopic: string.nullable().default(null),
  stores: arrayOf(string),
  successors: arrayOf(string),
}

export const topologyDescription = {
  subtopologies: arrayOf({ subtopologyId: string, nodes: arrayOf(node) }),
  globalStores: arrayOf({ source: struct(node), processor: struct(node) }),
}

export const StreamsGroupTopologyDescriptionUpdate = api(93, 'StreamsGroupTopologyDescriptionUpdate', {
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    groupId: string,
    memberId: string,
    topologyEpoch: int32,
    topologyDescription: struct(topologyDescription),
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    errorMessage: string.nullable().default(null),
  },
})
