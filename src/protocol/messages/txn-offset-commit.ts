/**
 * TxnOffsetCommit: stores offsets of a group as part of a transaction. The offsets take effect when the
 * transaction is committed.
 *
 * Changes by version:
 *
 * - v2: leader epochs
 * - v3: generation and member id (KIP-447)
 * - v5: the first request for a group can also add the group to the transaction (KIP-890)
 * - v6: topic ids instead of names, and the errors of the new kinds of groups (KIP-1319)
 */
import { api, arrayOf, int16, int32, int64, type RequestOf, string, uuid, ZERO_UUID } from '../schema.ts'

export const TxnOffsetCommit = api(28, 'TxnOffsetCommit', {
  versions: [0, 6],
  flexibleSince: 3,
  request: {
    transactionalId: string,
    groupId: string,
    producerId: int64,
    producerEpoch: int16,
    generationIdOrMemberEpoch: int32.since(3).default(-1),
    memberId: string.since(3).default(''),
    groupInstanceId: string.since(3).nullable().default(null),
    topics: arrayOf({
      name: string.until(5).default(''),
      topicId: uuid.since(6).default(ZERO_UUID),
      partitions: arrayOf({
        partitionIndex: int32,
        committedOffset: int64,
        committedLeaderEpoch: int32.since(2).default(-1),
        committedMetadata: string.nullable(),
      }),
    }),
  },
  response: {
    throttleTimeMs: int32.default(0),
    topics: arrayOf({
      name: string.until(5).default(''),
      topicId: uuid.since(6).default(ZERO_UUID),
      partitions: arrayOf({ partitionIndex: int32, errorCode: int16 }),
    }),
  },
})

export type TxnOffsetCommitTopic = RequestOf<typeof TxnOffsetCommit>['topics'][number]
