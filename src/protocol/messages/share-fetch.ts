/**
 * ShareFetch: returns records to a member of a share group, and locks them for this member. The member can
 * also acknowledge records that it has received earlier.
 *
 * v1 limits the number of records in the response, instead of the number of bytes for each partition. v2 adds
 * the acquire mode, which determines whether the response may exceed this limit to contain whole batches.
 * From v2 on, the member can also extend the time for which it has locked records.
 */
import {
  api,
  arrayOf,
  bool,
  int8,
  int16,
  int32,
  int64,
  OWN_TAGS,
  records,
  string,
  struct,
  uuid,
} from '../schema.ts'

export const ShareFetch = api(78, 'ShareFetch', {
  versions: [1, 2],
  flexibleSince: 0,
  request: {
    groupId: string.nullable().default(null),
    memberId: string.nullable(),
    shareSessionEpoch: int32,
    maxWaitMs: int32,
    minBytes: int32,
    maxBytes: int32.default(0x7fffffff),
    maxRecords: int32,
    batchSize: int32,
    shareAcquireMode: int8.since(2).default(0),
    isRenewAck: bool.since(2).default(false),
    topics: arrayOf({
      topicId: uuid,
      partitions: arrayOf({
        partitionIndex: int32,
        acknowledgementBatches: arrayOf({
          firstOffset: int64,
          lastOffset: int64,
          acknowledgeTypes: arrayOf(int8),
        }),
      }),
    }),
    forgottenTopicsData: arrayOf({ topicId: uuid, partitions: arrayOf(int32) }),
    /** Ours: the member may have work unknown to this broker, so it gets no record that must run alone. */
    fetchesElsewhere: bool.since(2).tagged(OWN_TAGS),
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    errorMessage: string.nullable().default(null),
    acquisitionLockTimeoutMs: int32,
    responses: arrayOf({
      topicId: uuid,
      partitions: arrayOf({
        partitionIndex: int32,
        errorCode: int16,
        errorMessage: string.nullable().default(null),
        acknowledgeErrorCode: int16,
        acknowledgeErrorMessage: string.nullable().default(null),
        currentLeader: struct({ leaderId: int32, leaderEpoch: int32 }),
        records: records,
        acquiredRecords: arrayOf({ firstOffset: int64, lastOffset: int64, deliveryCount: int16 }),
      }),
    }),
    nodeEndpoints: arrayOf({
      nodeId: int32,
      host: string,
      port: int32,
      rack: string.nullable().default(null),
    }),
    /** Ours: such a record is in the response, or would be without `fetchesElsewhere`. */
    hasSuspect: bool.since(2).tagged(OWN_TAGS),
    /** Ours: the member must fetch from no other broker, so that it becomes free for such a record. */
    mustDrain: bool.since(2).tagged(OWN_TAGS + 1),
    /** Ours: the number of deliveries after which a record is given up. −1 means never, and 0 unknown. */
    deliveryLimit: int16.since(2).tagged(OWN_TAGS + 2),
    /** Ours: records that were given up because their last delivery has ended without an acknowledgement. */
    abandonedRecords: arrayOf({ topicId: uuid, partitionIndex: int32, offset: int64, deliveryCount: int16 })
      .since(2)
      .tagged(OWN_TAGS + 3),
  },
})
