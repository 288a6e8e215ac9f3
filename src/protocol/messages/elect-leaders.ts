/**
 * ElectLeaders: elects the preferred replica of each partition as its leader. From v1 on, the client can also
 * allow a replica that is not in sync to become the leader. If the partitions are null, elects the leaders of
 * all partitions.
 */
import { api, arrayOf, bool, int8, int16, int32, OWN_TAGS, string } from '../schema.ts'

/** Kafka's numbers for the kinds of elections. */
export const ElectionType = {
  /** The preferred leader takes over, if its replica is in sync. */
  PREFERRED: 0,
  /** A replica may lead that lacks acknowledged records. */
  UNCLEAN: 1,
} as const

export const ElectLeaders = api(43, 'ElectLeaders', {
  versions: [0, 2],
  flexibleSince: 2,
  request: {
    electionType: int8.since(1).default(0),
    topicPartitions: arrayOf({ topic: string, partitions: arrayOf(int32) }).nullable(),
    timeoutMs: int32.default(60000),
    /** Our own: after an unclean election, a partition without any copy begins again without records. */
    allowEmpty: bool.since(2).tagged(OWN_TAGS + 1),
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
  },
})
