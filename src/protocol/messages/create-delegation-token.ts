/**
 * CreateDelegationToken: creates a token for the user who sends the request. Other clients can log in as this
 * user with the token. From v3 on, a user can create a token for another user.
 */
import { api, arrayOf, bool, bytes, int16, int32, int64, OWN_TAGS, string } from '../schema.ts'

export const CreateDelegationToken = api(38, 'CreateDelegationToken', {
  versions: [1, 3],
  flexibleSince: 2,
  request: {
    ownerPrincipalType: string.since(3).nullable().default(''),
    ownerPrincipalName: string.since(3).nullable().default(''),
    renewers: arrayOf({ principalType: string, principalName: string }),
    maxLifetimeMs: int64,
    /** Our own: a broker tells the controller that the owner is in its `sasl.jaas.config`. */
    isOwnerJaasUser: bool.since(3).default(false).tagged(OWN_TAGS),
  },
  response: {
    errorCode: int16,
    principalType: string,
    principalName: string,
    tokenRequesterPrincipalType: string.since(3).default(''),
    tokenRequesterPrincipalName: string.since(3).default(''),
    issueTimestampMs: int64,
    expiryTimestampMs: int64,
    maxTimestampMs: int64,
    tokenId: string,
    hmac: bytes,
    throttleTimeMs: int32.default(0),
  },
})
