/**
 * Defines the records for committed offsets in `__consumer_offsets`. Only v1 of the value has an expiry time.
 * v3 adds a leader epoch, and v4 a topic id.
 */
import { int32, int64, string, uuid } from '../schema.ts'
import { recordType } from './record-schema.ts'

export const legacyOffsetCommit = recordType(0, 'LegacyOffsetCommit', {
  flexibleSince: Infinity,
  key: { group: string, topic: string, partition: int32 },
  value: { offset: int64, metadata: string, commitTimestamp: int64 },
})

export const offsetCommit = recordType(1, 'OffsetCommit', {
  versions: [0, 4],
  flexibleSince: 4,
  key: { group: string, topic: string, partition: int32 },
  value: {
    offset: int64,
    leaderEpoch: int32.since(3).default(-1),
    metadata: string,
    commitTimestamp: int64,
    expireTimestamp: int64.since(1).until(1).default(-1),
    topicId: uuid.since(4).tagged(0),
  },
})
