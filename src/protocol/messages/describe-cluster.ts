/**
 * DescribeCluster: returns the id, the controller and the brokers of the cluster. From v1 on, the client can
 * ask for the controllers instead of the brokers. From v2 on, it can also ask for fenced brokers.
 */
import {
  api,
  arrayOf,
  bool,
  type DecodedResponseOf,
  float64,
  int8,
  int16,
  int32,
  int64,
  OWN_TAGS,
  string,
  struct,
} from '../schema.ts'

export const DescribeCluster = api(60, 'DescribeCluster', {
  versions: [0, 2],
  flexibleSince: 0,
  request: {
    includeClusterAuthorizedOperations: bool,
    endpointType: int8.since(1).default(1),
    includeFencedBrokers: bool.since(2).default(false),
    /** Only Loggerhead has this field, `members`, `twins` and `brokerVersion`. */
    includeMembers: bool.tagged(OWN_TAGS),
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    errorMessage: string.nullable().default(null),
    endpointType: int8.since(1).default(1),
    clusterId: string,
    controllerId: int32.default(-1),
    brokers: arrayOf({
      brokerId: int32,
      host: string,
      port: int32,
      rack: string.nullable().default(null),
      isFenced: bool.since(2).default(false),
    }),
    clusterAuthorizedOperations: int32.default(-2147483648),
    /** All registered nodes, as the asked one sees them. */
    members: arrayOf({
      brokerId: int32,
      /** `alive`, `suspect`, `dead` or `left`. Null if gossip has not named the node. */
      status: string.nullable(),
      /** `self`, `partner` (with heartbeats), `idle` (connected, without heartbeats) or `down`. */
      link: string,
      /** Null if it is not known, or if the client may not describe the cluster. */
      load: struct({
        freeBytes: int64,
        totalBytes: int64,
        bytesPerSecond: int64,
        busyShare: float64,
      }).nullable(),
    }).tagged(OWN_TAGS),
    /** The nodes of other clusters with the same cluster id that the asked one has just met. */
    twins: arrayOf({ nodeId: int32, clusterUuid: string.nullable() }).tagged(OWN_TAGS + 1),
    /** The version of Loggerhead that the asked node runs. Empty if it does not tell. */
    brokerVersion: string.tagged(OWN_TAGS + 2),
  },
})

export type DescribeClusterMember = DecodedResponseOf<typeof DescribeCluster>['members'][number]
