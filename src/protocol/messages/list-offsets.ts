/**
 * ListOffsets: returns the offset of the first record whose timestamp is equal to or later than the given
 * timestamp. Negative timestamps have special meanings: −1 means the end of the log, and −2 its start.
 *
 * Changes by version:
 *
 * - v2: isolation level
 * - v4: leader epochs
 * - v7: −3 means the record with the largest timestamp
 * - v8: −4 means the start of the local log
 * - v9: −5 means the end of the log in tiered storage
 * - v10: timeout
 * - v11: −6 means the earliest offset that is not in tiered storage yet
 */

import { gapFields } from '../offset-gaps.ts'
import {
  api,
  arrayOf,
  bool,
  int8,
  int16,
  int32,
  int64,
  OWN_TAGS,
  type RequestOf,
  type ResponseOf,
  string,
} from '../schema.ts'

export const ListOffsets = api(2, 'ListOffsets', {
  versions: [1, 11],
  flexibleSince: 6,
  request: {
    replicaId: int32,
    isolationLevel: int8.since(2).default(0),
    topics: arrayOf({
      name: string,
      partitions: arrayOf({
        partitionIndex: int32,
        currentLeaderEpoch: int32.since(4).default(-1),
        timestamp: int64,
      }),
    }),
    timeoutMs: int32.since(10).default(0),
    /** Asks for the two tagged fields of the response. Some clients cannot skip unknown ones. */
    includeGaps: bool.since(6).tagged(OWN_TAGS),
  },
  response: {
    throttleTimeMs: int32.since(2).default(0),
    topics: arrayOf({
      name: string,
      partitions: arrayOf({
        partitionIndex: int32,
        errorCode: int16,
        timestamp: int64.default(-1),
        offset: int64.default(-1),
        leaderEpoch: int32.since(4).default(-1),
        gaps: arrayOf(gapFields).since(6).tagged(OWN_TAGS),
        /** Whether consumers wait at the end for the records that `remote adopt` brings back. */
        isHeld: bool.since(6).tagged(OWN_TAGS + 1),
      }),
    }),
  },
})

export type ListOffsetsTopic = RequestOf<typeof ListOffsets>['topics'][number]
export type ListOffsetsPartition = ListOffsetsTopic['partitions'][number]
export type ListOffsetsTopicResult = ResponseOf<typeof ListOffsets>['topics'][number]
