/** DeleteGroups: deletes groups without members, and their committed offsets. v3 adds error messages. */
import { api, arrayOf, int16, int32, string } from '../schema.ts'

export const DeleteGroups = api(42, 'DeleteGroups', {
  versions: [0, 3],
  flexibleSince: 2,
  request: {
    groupsNames: arrayOf(string),
  },
  response: {
    throttleTimeMs: int32.default(0),
    results: arrayOf({
      groupId: string,
      errorCode: int16,
      errorMessage: string.since(3).nullable().default(null),
    }),
  },
})
