/**
 * ShareGroupHeartbeat: lets a member join a share group, stay in it, and leave it. The response contains the
 * assignment of the member (KIP-932).
 */
import { api, arrayOf, int16, int32, OWN_TAGS, string, struct, uuid } from '../schema.ts'

export const ShareGroupHeartbeat = api(76, 'ShareGroupHeartbeat', {
  versions: [1, 1],
  flexibleSince: 0,
  request: {
    groupId: string,
    memberId: string,
    memberEpoch: int32,
    rackId: string.nullable().default(null),
    subscribedTopicNames: arrayOf(string).nullable().default(null),
    /**
     * Loggerhead's own, in a join: the ids that the member's topics have had so far. A subscribed topic with
     * another id was created while the member waited for it.
     */
    knownTopicIds: arrayOf(uuid).nullable().default(null).tagged(OWN_TAGS),
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    errorMessage: string.nullable().default(null),
    memberId: string.nullable().default(null),
    memberEpoch: int32,
    heartbeatIntervalMs: int32,
    assignment: struct({
      topicPartitions: arrayOf({ topicId: uuid, partitions: arrayOf(int32) }),
    })
      .nullable()
      .default(null),
  },
})
