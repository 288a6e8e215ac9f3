/** DeleteAccessKey: deletes a key of the S3 API. */
import { api, int16, int32, OWN_API_KEYS, string } from '../schema.ts'

export const DeleteAccessKey = api(OWN_API_KEYS + 5, 'DeleteAccessKey', {
  versions: [0, 0],
  flexibleSince: 0,
  request: { accessKeyId: string },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    errorMessage: string.nullable().default(null),
  },
})
