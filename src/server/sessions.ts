/**
 * Lets the users of a page log in once, with a token in place of their password. No broker stores a session;
 * see `security/signed-login`.
 *
 * A ticket is such a token for one subject, with its lifetime in front. The cluster's secret signs the
 * tickets of users without a password.
 *
 * Invariant: a token counts only where its password would count now.
 */
import { HttpError } from '../base/http/http.ts'
import { ANONYMOUS, type BrokerContext } from '../broker/context.ts'
import type { Principal } from '../security/authorizer.ts'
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

const SECRET = 'loggerhead.cluster.secret'
const NO_KEYS = { salt: Buffer.alloc(0), serverKey: Buffer.alloc(0), iterations: 0 }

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

  async function ticketSigner({ user, host }: Principal, subject: string, lifetimeMs: number) {
    const { withTokens, withCertificates } = listenersOf(host, context)
    const secret = withTokens.length + withCertificates.length > 0 && context.config.value(SECRET)
    const credential =
      (await accountOf(user, host))?.signer?.credential ??
      (secret && { ...NO_KEYS, storedKey: Buffer.from(secret) })
    const nowMs = context.clock.wall()
    return (
      credential && {
        purpose: `ticket of the service ${service} ${lifetimeMs} ${subject}`,
        credential,
        nowMs,
      }
    )
  }

  return {
    async issueTicket(principal, subject, lifetimeMs) {
      if (listenersOf(principal.host, context).isOpen) return 'anonymous'
      const signer = await ticketSigner(principal, subject, lifetimeMs)
      if (signer) return `${lifetimeMs}.${signLogin(principal.user, signer)}`
      const error = `a user without a password gets tickets only if ${SECRET} is set`
      throw new HttpError(json(403, { error }))
    },

    async redeemTicket(ticket, subject, host) {
      if (listenersOf(host, context).isOpen) return { user: ANONYMOUS, host }
      const [, lifetimeMs, token = ''] = /^(\d{1,10})\.(.*)$/.exec(ticket) ?? []
      const login = readLogin(token)
      const signer = login && (await ticketSigner({ user: login.user, host }, subject, Number(lifetimeMs)))
      if (login && signer && login.isValid(signer, Number(lifetimeMs))) return { user: login.user, host }
      // Without a challenge, a browser does not ask its user for a password.
      throw new HttpError(
        json(401, { error: `the ticket has expired, or is not for ${subject}: get a new one` }),
      )
    },

    methodsFor(clientHost) {
      const { withPasswords, withTokens } = listenersOf(clientHost, context)
      return { takesPasswords: withPasswords.length > 0, takesTokens: withTokens.length > 0 }
    },

    async open({ user, password }, request) {
      // If the password changes during its check, the old credential signs, and the token is worthless.
      const account = await accountOf(user, request.clientHost)
      if (!account) throw new HttpError(json(403, { error: 'no listener takes a password from this client' }))
      await requirePassword({ user, password, configured: account.configured }, request, context)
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
