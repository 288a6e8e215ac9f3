/**
 * Lets the users of a page log in once, with a token in place of their password. No broker stores a session;
 * see `security/signed-login`.
 *
 * Invariant: a token counts only where its password would count now.
 */
import { HttpError } from '../base/http.ts'
import type { BrokerContext } from '../broker/context.ts'
import { findCredential } from '../security/password-logins.ts'
import { readLogin, signLogin } from '../security/signed-login.ts'
import { json } from '../services/router.ts'
import type { Sessions } from '../services/service.ts'
import {
  type Authenticator,
  authenticateAsListener,
  bearerTokenOf,
  listenersOf,
  requirePassword,
} from './authentication.ts'

export function sessionsOf(service: string, broker: Authenticator & { context: BrokerContext }): Sessions {
  const { context, jaas } = broker
  const purpose = `session of the service ${service}`

  async function accountOf(user: string, clientHost: string) {
    const { withPasswords } = listenersOf(clientHost, context)
    if (withPasswords.length === 0) return undefined
    const configured = await jaas.find(user, withPasswords)
    const credential = configured ?? findCredential(context.cluster.metadata.credentials, user)?.[1]
    return { configured, signer: credential && { purpose, credential, nowMs: context.clock.wall() } }
  }

  return {
    methodsFor(clientHost) {
      const { withPasswords, withTokens } = listenersOf(clientHost, context)
      return { takesPasswords: withPasswords.length > 0, takesTokens: withTokens.length > 0 }
    },

    async open({ user, password }, clientHost) {
      // If the password changes during its check, the old credential signs, and the token is worthless.
      const account = await accountOf(user, clientHost)
      if (!account) throw new HttpError(json(403, { error: 'no listener takes a password from this client' }))
      await requirePassword({ user, password, configured: account.configured }, clientHost, context)
      if (!account.signer) throw new HttpError(json(401, { error: 'the user is new: log in again' }))
      return signLogin(user, account.signer)
    },

    async authenticate(request, lifetimeMs) {
      const host = request.clientHost
      const login = readLogin(bearerTokenOf(request) ?? '')
      const account = login && (await accountOf(login.user, host))
      if (!login || !account) return authenticateAsListener(request, broker)
      if (!account.signer || !login.isValid(account.signer, lifetimeMs))
        throw new HttpError(json(401, { error: 'the session has ended: log in again' }))
      return { user: login.user, host, proof: account.configured ? 'jaas' : 'password' }
    },
  }
}
