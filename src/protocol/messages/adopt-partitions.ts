/** AdoptPartitions: lets the leaders of tiered partitions take over what another cluster has uploaded. */
import { api, arrayOf, bool, int16, int32, OWN_API_KEYS, string } from '../schema.ts'

export const AdoptPartitions = api(OWN_API_KEYS, 'AdoptPartitions', {
  versions: [0, 0],
  flexibleSince: 0,
  request: {
    topics: arrayOf({ topic: string, partitions: arrayOf(int32) }),
    /** Whether a leader goes on even if records are lost. */
    isForced: bool.default(false),
    /** Whether the records that the other cluster has uploaded are given up. */
    discards: bool.default(false),
    /** Adopts nothing, and checks that the client sees all topics that may need an adoption. */
    validateOnly: bool.default(false),
  },
  response: {
    throttleTimeMs: int32.default(0),
    errorCode: int16.default(0),
    topics: arrayOf({
      topic: string,
      partitions: arrayOf({
        partition: int32,
        errorCode: int16,
        errorMessage: string.nullable().default(null),
        /** A sentence about what was adopted. Empty if the bucket has nothing of an untiered partition. */
        outcome: string.default(''),
      }),
    }),
  },
})
