/**
 * Defines the records for classic groups in `__consumer_offsets`. One record contains the generation and all
 * members of a group. v3 adds static members.
 */
import { arrayOf, bytes, int32, int64, string } from '../schema.ts'
import { recordType } from './record-schema.ts'

export const groupMetadata = recordType(2, 'GroupMetadata', {
  versions: [0, 4],
  flexibleSince: 4,
  key: { group: string },
  value: {
    protocolType: string,
    generation: int32,
    protocol: string.nullable(),
    leader: string.nullable(),
    currentStateTimestamp: int64.since(2).default(-1),
    members: arrayOf({
      memberId: string,
      groupInstanceId: string.since(3).nullable().default(null),
      clientId: string,
      clientHost: string,
      rebalanceTimeout: int32.since(1).default(-1),
      sessionTimeout: int32,
      subscription: bytes,
      assignment: bytes,
    }),
  },
})
