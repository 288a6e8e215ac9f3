/**
 * Defines the records for the delivery state of share partitions in `__share_group_state`. A snapshot
 * contains the whole state of a partition. An update contains the changes since the last snapshot.
 */
import { arrayOf, int8, int16, int32, int64, string, uuid } from '../schema.ts'
import { recordType } from './record-schema.ts'

const stateBatches = arrayOf({
  firstOffset: int64,
  lastOffset: int64,
  deliveryState: int8,
  deliveryCount: int16,
})

export const shareSnapshot = recordType(0, 'ShareSnapshot', {
  key: { groupId: string, topicId: uuid, partition: int32 },
  value: {
    snapshotEpoch: int32,
    stateEpoch: int32,
    leaderEpoch: int32,
    startOffset: int64,
    deliveryCompleteCount: int32.tagged(0).default(-1),
    createTimestamp: int64,
    writeTimestamp: int64,
    stateBatches,
  },
})

export const shareUpdate = recordType(1, 'ShareUpdate', {
  key: { groupId: string, topicId: uuid, partition: int32 },
  value: {
    snapshotEpoch: int32,
    leaderEpoch: int32,
    startOffset: int64,
    deliveryCompleteCount: int32.tagged(0).default(-1),
    stateBatches,
  },
})
