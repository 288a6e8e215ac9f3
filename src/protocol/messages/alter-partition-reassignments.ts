/**
 * AlterPartitionReassignments: starts to move the replicas of a partition to other brokers. If the new
 * replicas are null, cancels a move that is in progress. From v1 on, the client can forbid a change of the
 * replication factor.
 */
import { api, arrayOf, bool, int16, int32, OWN_TAGS, string } from '../schema.ts'

export const AlterPartitionReassignments = api(45, 'AlterPartitionReassignments', {
  versions: [0, 1],
  flexibleSince: 0,
  request: {
    timeoutMs: int32.default(60000),
    allowReplicationFactorChange: bool.since(1).default(true),
    topics: arrayOf({
      name: string,
      partitions: arrayOf({
        partitionIndex: int32,
        replicas: arrayOf(int32).nullable().default(null),
        /** Only Loggerhead has this field: whether the user has asked for this number of replicas. */
        isConfirmed: bool.tagged(OWN_TAGS),
      }),
    }),
  },
  response: {
    throttleTimeMs: int32.default(0),
    allowReplicationFactorChange: bool.since(1).default(true),
    errorCode: int16,
    errorMessage: string.nullable(),
    responses: arrayOf({
      name: string,
      partitions: arrayOf({
        partitionIndex: int32,
        errorCode: int16,
        errorMessage: string.nullable(),
      }),
    }),
  },
})
