/**
 * ExpireDelegationToken: changes the time at which a token expires, or ends it at once. The owner and the
 * renewers can do it. It also deletes the access keys of the S3 API; see `security/access-keys`.
 */
import { ExpireDelegationToken } from '../../protocol/messages/expire-delegation-token.ts'
import { deleteAccessKey, keyIdIn, mayDeleteKey } from '../authentication/access-keys.ts'
import { changeExpiry, isTokenRequestAllowed, principalOf } from '../authentication/token-requests.ts'
import { handler } from '../dispatch/handler.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const expireDelegationToken = handler(ExpireDelegationToken, {
  versions: [1, 2],
  isForController: ({ hmac }, context) => {
    const keyId = keyIdIn(hmac)
    return keyId === undefined ? isTokenRequestAllowed(context.session) : mayDeleteKey(context, keyId)
  },
  handle({ hmac, expiryTimePeriodMs }, context) {
    const keyId = keyIdIn(hmac)
    if (keyId !== undefined)
      return deleteAccessKey(context, keyId).then(
        () => ({ errorCode: 0, expiryTimestampMs: context.broker.clock.wall() }),
        error => ({ errorCode: wireErrorOf(error, context.broker).errorCode, expiryTimestampMs: -1 }),
      )
    const { tokens } = context.broker
    return changeExpiry(context, () => tokens.expire(hmac, principalOf(context.session), expiryTimePeriodMs))
  },
})
