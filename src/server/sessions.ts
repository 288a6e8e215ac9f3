/**
 * Lets the users of a page log in once, with a token in place of their password. No broker stores a session;
 * see `security/signed-login`.
 *
 * A ticket is such a token for one subject, with its lifetime in front. Users without a password get tickets
 * too.
 *
 * Invariant: a token counts only where its password would count now.
 */
import { HttpError } from '../base/http/http.ts'
import { ANONYMOUS, type BrokerContext } from '../broker/context.ts'
import { admissionOf, admitsStoredUser } from '../broker/logins/admission.ts'
import type { Principal } from '../security/authorizer.ts'
import { findCredential } from '../security/password-logins.ts'
import { readLogin } from '../security/signed-login.ts'
import { json } from '../services/router.ts'
import type { Sessions } from '../services/service.ts'
import {
  type Authenticator,
  authenticateAsListener,
  bearerTokenOf,
  requireAdmittedUser,
  requirePassword,
} from './authentication.ts'

export function sessionsOf(service: string, broker: Authenticator & { context: BrokerContext }): Sessions {
  const { context, jaas } = broker
  const { signedLogins } = context
  const purpose = `session of the service ${service}`

  async function accountOf(user: string, clientHost: string) {
    const admission = admissionOf(clientHost, context)
    const { withPasswords } = admission
    if (withPasswords.length === 0) return undefined
    const configured = await jaas.find(user, withPasswords)
    const { credentials } = context.cluster.metadata
    const stored = admitsStoredUser(admission, user, credentials)
      ? findCredential(credentials, user)
      : undefined
    const credential = configured ?? stored?.[1]
    return { configured, scope: credential && { purpose, credential } }
  }

  async function ticketScope({ user, host }: Principal, subject: string, lifetimeMs: number) {
    const { withTokens, withCertificates } = admissionOf(host, context)
    const credential = (await accountOf(user, host))?.scope?.credential
    if (!credential && withTokens.length + withCertificates.length === 0) return undefined
    return { purpose: `ticket of the service ${service} ${lifetimeMs} ${subject}`, credential }
  }

  return {
    async issueTicket(principal, subject, lifetimeMs) {
      if (admissionOf(principal.host, context).isOpen) return 'anonymous'
      const scope = await ticketScope(principal, subject, lifetimeMs)
      if (scope && !context.cluster.metadata.credentials.isDeleted(principal))
        return `${lifetimeMs}.${await signedLogins.sign(principal.user, scope)}`
      throw new HttpError(json(403, { error: `the user ${principal.user} can no longer log in` }))
    },

    async redeemTicket(ticket, subject, host) {
      if (admissionOf(host, context).isOpen) return { user: ANONYMOUS, host }
      const [, lifetimeMs, token = ''] = /^(\d{1,10})\.(.*)$/.exec(ticket) ?? []
      const login = readLogin(token)
      const scope = login && (await ticketScope({ user: login.user, host }, subject, Number(lifetimeMs)))
      if (login && scope && signedLogins.verify(login, scope, Number(lifetimeMs)))
        return { user: login.user, userId: scope.credential?.userId, host }
      // Without a challenge, a browser does not ask its user for a password.
      throw new HttpError(
        json(401, { error: `the ticket has expired, or is not for ${subject}: get a new one` }),
      )
    },

    methodsFor(clientHost) {
      const { withPasswords, withTokens } = admissionOf(clientHost, context)
      return { takesPasswords: withPasswords.length > 0, takesTokens: withTokens.length > 0 }
    },

    async open({ user, password }, request) {
      // If the password changes during its check, the token is bound to the old one, and is worthless.
      const account = await accountOf(user, request.clientHost)
      if (!account) throw new HttpError(json(403, { error: 'no listener takes a password from this client' }))
      await requirePassword({ user, password, configured: account.configured }, request, context)
      if (!account.configured) requireAdmittedUser(user, request.clientHost, context)
      if (!account.scope) throw new HttpError(json(401, { error: 'the user is new: log in again' }))
      return signedLogins.sign(user, account.scope)
    },

    async close(request) {
      const login = readLogin(bearerTokenOf(request) ?? '')
      const scope = login && (await accountOf(login.user, request.clientHost))?.scope
      if (scope && signedLogins.verify(login, scope, Infinity)) await signedLogins.logOut(login, scope)
    },

    async authenticate(request, lifetimeMs) {
      const host = request.clientHost
      const login = readLogin(bearerTokenOf(request) ?? '')
      const account = login && (await accountOf(login.user, host))
      if (!login || !account) return authenticateAsListener(request, broker)
      const { scope, configured } = account
      if (!scope || !signedLogins.verify(login, scope, lifetimeMs) || signedLogins.isLoggedOut(login, scope))
        throw new HttpError(json(401, { error: 'the session has ended: log in again' }))
      return {
        user: login.user,
        userId: scope.credential.userId,
        host,
        proof: configured ? 'jaas' : 'password',
      }
    },
  }
}
