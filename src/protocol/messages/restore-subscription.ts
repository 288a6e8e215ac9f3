/** RestoreSubscription: creates a push subscription from its JSON in the snapshot of a lost cluster. */
import { api, int16, int32, OWN_API_KEYS, string } from '../schema.ts'

export const RestoreSubscription = api(OWN_API_KEYS + 1, 'RestoreSubscription', {
  versions: [0, 0],
  flexibleSince: 0,
  request: { subscription: string },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16,
    errorMessage: string.nullable().default(null),
    /** A sentence for the operator. */
    outcome: string.default(''),
  },
})
