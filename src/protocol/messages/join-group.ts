/**
 * JoinGroup: adds a member to a classic group. The broker sends the response when all members have joined.
 *
 * Changes by version:
 *
 * - v1: rebalance timeout
 * - v4: a new member first receives its member id, and joins with a second request (KIP-394)
 * - v5: static members
 * - v7: protocol type in the response
 * - v8: reason for joining
 * - v9: the response can tell the leader of the group to keep the current assignment (KIP-814)
 */
import { api, arrayOf, bool, bytes, int16, int32, string } from '../schema.ts'

export const JoinGroup = api(11, 'JoinGroup', {
  versions: [0, 9],
  flexibleSince: 6,
  request: {
    groupId: string,
    sessionTimeoutMs: int32,
    rebalanceTimeoutMs: int32.since(1).default(-1),
    memberId: string,
    groupInstanceId: string.since(5).nullable().default(null),
    protocolType: string,
    protocols: arrayOf({ name: string, metadata: bytes }),
    reason: string.since(8).nullable().default(null),
  },
  response: {
    throttleTimeMs: int32.since(2).default(0),
    errorCode: int16,
    generationId: int32.default(-1),
    protocolType: string.since(7).nullable().default(null),
    protocolName: string.nullable(7),
    leader: string,
    skipAssignment: bool.since(9).default(false),
    memberId: string,
    members: arrayOf({
      memberId: string,
      groupInstanceId: string.since(5).nullable().default(null),
      metadata: bytes,
    }),
  },
})
