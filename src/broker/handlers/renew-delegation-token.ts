/** RenewDelegationToken: extends the time until a token expires. The owner and the renewers can do it. */
import { RenewDelegationToken } from '../../protocol/messages/renew-delegation-token.ts'
import { changeExpiry, isTokenRequestAllowed, principalOf } from '../authentication/token-requests.ts'
import { handler } from '../dispatch/handler.ts'

export const renewDelegationToken = handler(RenewDelegationToken, {
  versions: [1, 2],
  isForController: (_, { session }) => isTokenRequestAllowed(session),
  handle({ hmac, renewPeriodMs }, context) {
    const { tokens } = context.broker
    return changeExpiry(context, () => tokens.renew(hmac, principalOf(context.session), renewPeriodMs))
  },
})
