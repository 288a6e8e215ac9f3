/** UnregisterController: removes the registration of a controller that will not return to the cluster. */
import { api, int16, int32, string } from '../schema.ts'

export const UnregisterController = api(94, 'UnregisterController', {
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    controllerId: int32,
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    errorMessage: string.nullable(),
  },
})
