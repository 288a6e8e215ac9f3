/**
 * IncrementalAlterConfigs: changes single settings, and leaves all others unchanged. The operations are set
 * (0), delete (1), append (2) and subtract (3).
 */
import { api, arrayOf, bool, int8, int16, int32, OWN_TAGS, string } from '../schema.ts'

export const IncrementalAlterConfigs = api(44, 'IncrementalAlterConfigs', {
  versions: [0, 1],
  flexibleSince: 1,
  request: {
    resources: arrayOf({
      resourceType: int8,
      resourceName: string,
      configs: arrayOf({
        name: string,
        configOperation: int8,
        value: string.nullable(),
        /** Loggerhead's own: the operation is skipped if the resource has a value for the setting. */
        keepsChosen: bool.since(1).tagged(OWN_TAGS),
      }),
    }),
    validateOnly: bool,
  },
  response: {
    throttleTimeMs: int32.default(0),
    responses: arrayOf({
      errorCode: int16,
      errorMessage: string.nullable(),
      resourceType: int8,
      resourceName: string,
    }),
  },
})
