/**
 * LeaveGroup: removes members from a classic group. From v3 on, a request can remove several members,
 * including static ones. v5 adds a reason.
 */
import { api, arrayOf, int16, int32, string } from '../schema.ts'

export const LeaveGroup = api(13, 'LeaveGroup', {
  versions: [0, 5],
  flexibleSince: 4,
  request: {
    groupId: string,
    memberId: string.until(2).default(''),
    members: arrayOf({
      memberId: string,
      groupInstanceId: string.nullable().default(null),
      reason: string.since(5).nullable().default(null),
    })
      .since(3)
      .default([]),
  },
  response: {
    throttleTimeMs: int32.since(1).default(0),
    errorCode: int16,
    members: arrayOf({ memberId: string, groupInstanceId: string.nullable(), errorCode: int16 })
      .since(3)
      .default([]),
  },
})
