/** CreateAccessKey: creates a key for the S3 API. No other response has its secret. */
import { api, bool, int16, int32, OWN_API_KEYS, string } from '../schema.ts'

export const CreateAccessKey = api(OWN_API_KEYS + 3, 'CreateAccessKey', {
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    /** Null for the user who has logged in. */
    user: string.nullable(),
    /** A broker tells the controller that the user is in its `sasl.jaas.config`. */
    isJaasUser: bool.default(false),
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    errorMessage: string.nullable().default(null),
    accessKeyId: string.default(''),
    secretAccessKey: string.default(''),
    user: string.default(''),
  },
})
