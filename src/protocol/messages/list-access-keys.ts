/** ListAccessKeys: returns keys of the S3 API, without their secrets. */
import { api, arrayOf, int16, int32, int64, OWN_API_KEYS, string } from '../schema.ts'

export const ListAccessKeys = api(OWN_API_KEYS + 4, 'ListAccessKeys', {
  versions: [0, 0],
  flexibleSince: 0,
  request: {},
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    keys: arrayOf({ accessKeyId: string, user: string, createdAt: int64 }),
  },
})
