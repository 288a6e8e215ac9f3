/** RevokeUsers: ends everything that was derived from the logins of users of any kind. */
import { api, arrayOf, int16, int32, OWN_API_KEYS, string } from '../schema.ts'

export const RevokeUsers = api(OWN_API_KEYS + 6, 'RevokeUsers', {
  versions: [0, 0],
  flexibleSince: 0,
  request: { users: arrayOf(string) },
  response: {
    throttleTimeMs: int32.default(0),
    results: arrayOf({ user: string, errorCode: int16, errorMessage: string.nullable() }),
  },
})
