/**
 * DescribeUserScramCredentials: returns the SCRAM mechanisms of users, but never their secrets. If the users
 * are null, returns the mechanisms of all users.
 */
import { api, arrayOf, bool, bytes, int8, int16, int32, OWN_TAGS, string } from '../schema.ts'

export const DescribeUserScramCredentials = api(50, 'DescribeUserScramCredentials', {
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    users: arrayOf({
      name: string,
      /** Our own: asks for the salts, and whether these are the fingerprints of the user's credentials. */
      passwordGuesses: arrayOf({ mechanism: int8, fingerprint: bytes })
        .nullable()
        .default(null)
        .tagged(OWN_TAGS),
    }).nullable(),
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    errorMessage: string.nullable(),
    results: arrayOf({
      user: string,
      errorCode: int16,
      errorMessage: string.nullable(),
      credentialInfos: arrayOf({
        mechanism: int8,
        iterations: int32,
        /** Our own: the answers to `passwordGuesses`, for a client that may replace the password. */
        salt: bytes.nullable().default(null).tagged(OWN_TAGS),
        isGuessed: bool.default(false).tagged(OWN_TAGS + 1),
      }),
    }),
  },
})
