/**
 * AlterUserScramCredentials: sets or removes the SCRAM credentials of users. The client sends salted
 * passwords, never the passwords themselves.
 */
import { api, arrayOf, bytes, int8, int16, int32, OWN_TAGS, string } from '../schema.ts'

export const AlterUserScramCredentials = api(51, 'AlterUserScramCredentials', {
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    deletions: arrayOf({ name: string, mechanism: int8 }),
    upsertions: arrayOf({
      name: string,
      mechanism: int8,
      iterations: int32,
      salt: bytes,
      saltedPassword: bytes,
      /** Our own: the stored key and the server key, in place of a password that nobody knows any more. */
      keys: bytes.nullable().default(null).tagged(OWN_TAGS),
    }),
  },
  response: {
    throttleTimeMs: int32.default(0),
    results: arrayOf({ user: string, errorCode: int16, errorMessage: string.nullable() }),
  },
})
