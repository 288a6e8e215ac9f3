/**
 * SyncGroup: distributes the assignment of a classic group to its members. The leader of the group sends the
 * whole assignment. Each member receives its own part in the response.
 *
 * v3 adds static members. v5 adds the protocol type and the protocol name.
 */
import { api, arrayOf, bytes, int16, int32, string } from '../schema.ts'

export const SyncGroup = api(14, 'SyncGroup', {
  versions: [0, 5],
  flexibleSince: 4,
  request: {
    groupId: string,
    generationId: int32,
    memberId: string,
    groupInstanceId: string.since(3).nullable().default(null),
    protocolType: string.since(5).nullable().default(null),
    protocolName: string.since(5).nullable().default(null),
    assignments: arrayOf({ memberId: string, assignment: bytes }),
  },
  response: {
    throttleTimeMs: int32.since(1).default(0),
    errorCode: int16,
    protocolType: string.since(5).nullable().default(null),
    protocolName: string.since(5).nullable().default(null),
    assignment: bytes,
  },
})
