/**
 * ElectLeaders: elects the preferred replica of each partition as its leader. From v1 on, the client can also
 * allow a replica that is not in sync to become the leader. If the partitions are null, elects the leaders of
 * all partitions.
 */
import { api, arrayOf, int8, int16, int32, OWN_TAGS, string } from '../schema.ts'

export const ElectLeaders = api(43, 'ElectLeaders', {
  versions: [0, 2],
  flexibleSince: 2,
  request: {
    electionType: int8.since(1).default(0),
    topicPartitions: arrayOf({ topic: string, partitions: arrayOf(int32) }).nullable(),
    timeoutMs: int32.default(60000),
    /** The JSON of a lost cluster's push subscription, which this cluster shall take over. */
    subscription: string.since(2).tagged(OWN_TAGS),
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16.since(1).default(0),
    replicaElectionResults: arrayOf({
      topic: string,
      partitionResult: arrayOf({
        partitionId: int32,
        errorCode: int16,
        errorMessage: string.nullable(),
      }),
    }),
    /** A sentence about the subscription. */
    outcome: string.since(2).tagged(OWN_TAGS),
  },
})
