/**
 * ExpireDelegationToken: changes the time at which a token expires, or ends it at once. The owner and the
 * renewers can do it.
 */
import { ExpireDelegationToken } from '../../protocol/messages/expire-delegation-token.ts'
import { changeExpiry, isTokenRequestAllowed, principalOf } from '../authentication/token-requests.ts'
import { handler } from '../dispatch/handler.ts'

export const expireDelegationToken = handler(ExpireDelegationToken, {
  versions: [1, 2],
  isForController: (_, { session }) => isTokenRequestAllowed(session),
  handle({ hmac, expiryTimePeriodMs }, context) {
    const { tokens } = context.broker
    return changeExpiry(context, () => tokens.expire(hmac, principalOf(context.session), expiryTimePeriodMs))
  },
})
