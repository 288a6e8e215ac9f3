/**
 * Lets the users of a page log in once, with a token in place of their password. No broker stores a session;
 * see `security/signed-login`.
 *
 * A ticket is such a token for one subject, with its lifetime in front. Users without a password get tickets
 * too.
 *
 * Invariant: a token counts only where its password would count now.
 */

import { admissionOf } from '../broker/authentication/admission.ts'
import type { BrokerContext } from '../broker/dispatch/broker-context.ts'
import { ANONYMOUS } from '../broker/requests/session.ts'
import type { Principal } from '../security/authorizer.ts'
import { readLogin } from '../security/signed-login.ts'
import type { Sessions } from '../services/service.ts'
import { hasTls } from '../settings/listeners.ts'
import {
  type Authenticator,
  authError,
  authenticateAsListener,
  bearerTokenOf,
  httpCallerOf,
  requirePassword,
} from './authentication.ts'

export function sessionsOf(service: string, broker: Authenticator & { context: BrokerContext }): Sessions {
  const { context } = broker
  const { signedLogins, users } = context
  const purpose = `session of the service ${service}`

  const takesPasswords = (host: string) => admissionOf(host, context).withPasswords.length > 0

  async function sessionScope(user: string, host: string) {
    const account = await users.accountOf(user, host)
    return account?.isAdmitted ? { ...account, purpose } : undefined
  }

  async function ticketScope({ user, host }: Principal, subject: string, lifetimeMs: number) {
    const { withTokens, withCertificates } = admissionOf(host, context)
    const { userId = users.idOf(user, 'external'), credential } = (await sessionScope(user, host)) ?? {}
    if (!credential && withTokens.length + withCertificates.length === 0) return undefined
    return { purpose: `ticket of the service ${service} ${lifetimeMs} ${subject}`, userId, credential }
  }

  return {
    async issueTicket(principal, subject, lifetimeMs) {
      if (admissionOf(principal.host, context).isOpen) return 'anonymous'
      const scope = await ticketScope(principal, subject, lifetimeMs)
      if (scope && !users.hasEnded(principal))
        return `${lifetimeMs}.${await signedLogins.sign(principal.user, scope)}`
      throw authError(403, `the user ${principal.user} can no longer authenticate`)
    },

    async remainingMsOf(request, { proof }) {
      if (proof !== 'oauth') return Infinity
      const { decodeJwt } = await import('jose')
      return Math.floor(decodeJwt(bearerTokenOf(request)!).exp! * 1_000 - context.clock.wall())
    },

    async redeemTicket(ticket, subject, host) {
      if (admissionOf(host, context).isOpen) return { user: ANONYMOUS, host }
      const [, lifetimeMs, token = ''] = /^(\d{1,10})\.(.*)$/.exec(ticket) ?? []
      const login = readLogin(token)
      const scope = login && (await ticketScope({ user: login.user, host }, subject, Number(lifetimeMs)))
      if (login && scope && signedLogins.verify(login, scope, Number(lifetimeMs)))
        return { user: login.user, userId: scope.userId, host }
      // Without a challenge, a browser does not ask its user for a password.
      throw authError(401, `the ticket has expired, or is not valid for ${subject}: get a new one`)
    },

    methodsFor(clientHost) {
      const { withTokens, reachable } = admissionOf(clientHost, context)
      const requiresTls = reachable.every(hasTls)
      return { takesPasswords: takesPasswords(clientHost), takesTokens: withTokens.length > 0, requiresTls }
    },

    async open(login, request) {
      if (!takesPasswords(request.clientHost))
        throw authError(403, 'no listener accepts a password from this client')
      const account = await requirePassword(login, request, context)
      return signedLogins.sign(account.user, { ...account, purpose })
    },

    async close(request) {
      const login = readLogin(bearerTokenOf(request) ?? '')
      const scope = login && (await sessionScope(login.user, request.clientHost))
      if (scope && signedLogins.verify(login, scope, Infinity)) await signedLogins.logOut(login, scope)
    },

    async authenticate(request, lifetimeMs) {
      const host = request.clientHost
      const login = readLogin(bearerTokenOf(request) ?? '')
      if (!login || !takesPasswords(host)) return authenticateAsListener(request, broker)
      const scope = await sessionScope(login.user, host)
      if (!scope || !signedLogins.verify(login, scope, lifetimeMs) || signedLogins.isLoggedOut(login, scope))
        throw authError(401, 'the session has expired or was revoked: log in again')
      return httpCallerOf(scope, host)
    },
  }
}
