/**
 * ElectLeaders: elects the preferred replica of each partition as its leader. From v1 on, the client can also
 * allow a replica that is not in sync to become the leader. If the partitions are null, elects the leaders of
 * all partitions.
 */
import { api, arrayOf, int8, int16, int32, OWN_TAGS, string } from '../schema.ts'

/** Kafka's numbers for the kinds of elections. */
export const ElectionType = {
  /** The preferred leader takes over, if its replica is in sync. */
  PREFERRED: 0,
  /** A replica may lead that lacks acknowledged records. */
  UNCLEAN: 1,
  /**
   * Loggerhead's own: as `UNCLEAN`, but a partition of which no copy is left begins again without records.
   */
  UNCLEAN_OR_EMPTY: 100,
  /** Loggerhead's own: the leader takes over from the one that has last written to the bucket. */
  ADOPT: 101,
  ADOPT_BY_FORCE: 102,
  /** As these two, but the records that the other leader has uploaded are given up. */
  DISCARD: 103,
  DISCARD_BY_FORCE: 104,
} as const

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
