/**
 * Authenticates the clients of HTTP, and decides who may read more than a broker's health.
 *
 * A client sends its name and password with each request, as browsers and scrapers do (Basic authentication,
 * RFC 7617). A client of a service may send a bearer token instead (RFC 6750), or show a certificate. The
 * users are those who log in to Kafka's listeners.
 */

import { HttpError, type HttpRequest } from '../base/http/http.ts'
import { CERTIFICATE_SUBJECT } from '../base/rpc.ts'
import { admissionOf, admissionPolicyOf, userOfCertificate } from '../broker/authentication/admission.ts'
import type { UserAccount } from '../broker/authentication/users.ts'
import type { Broker } from '../broker/broker.ts'
import type { BrokerContext } from '../broker/dispatch/broker-context.ts'
import { ANONYMOUS } from '../broker/requests/session.ts'
import { AclOperation, CLUSTER_NAME, ResourceType } from '../security/acl.ts'
import { sourceOfUser, unstoredUserId } from '../security/credentials.ts'
import { TooManyLoginsError } from '../security/login-throttle.ts'
import { loginOriginOf, parseBasicAuth } from '../security/password-authenticator.ts'
import { jsonResponse } from '../services/router.ts'
import type { Caller } from '../services/service.ts'
import { hasSasl, parseProtocolMap } from '../settings/listeners.ts'
import type { Config } from '../settings/load.ts'

type Credentials = Pick<HttpRequest, 'header' | 'clientHost'>

export interface Authenticator extends Pick<Broker, 'logins'> {
  readonly context: Pick<BrokerContext, 'config' | 'logger' | 'users' | 'settings'>
}

const CHALLENGE = { 'www-authenticate': 'Basic realm="loggerhead", charset="UTF-8"' }
const TOKEN_CHALLENGE = { 'www-authenticate': 'Bearer realm="loggerhead"' }

export function authError(status: number, error: string, challenge?: typeof CHALLENGE): HttpError {
  return new HttpError(jsonResponse(status, { error }, challenge))
}

/**
 * Returns the account of a password. Throws an `HttpError` with status 401 if it is wrong, with 429 if the
 * client has guessed too often, and with 403 if the listeners take passwords, but not this one.
 */
export async function requirePassword(
  login: { user: string; password: string },
  { header, clientHost: host }: Credentials,
  context: Authenticator['context'],
): Promise<UserAccount> {
  const account = await context.users.checkPassword(login, loginOriginOf(header, host)).catch(error => {
    if (!(error instanceof TooManyLoginsError)) throw error
    throw authError(429, 'too many failed authentication attempts: try again later')
  })
  if (!account) {
    const fields = { event: 'login-failed', client: host }
    context.logger.limited(`http-login ${host}`, fields, 'HTTP authentication failed')
    throw authError(401, 'invalid user name or password', CHALLENGE)
  }
  if (account.isAdmitted || admissionOf(host, context).withPasswords.length === 0) return account
  const error = `${login.user} has no password for any of sasl.enabled.mechanisms: ask an administrator to set one`
  throw authError(403, error)
}

export function httpCallerOf({ user, userId }: UserAccount, host: string): Caller {
  return { user, userId, host, proof: sourceOfUser(userId) === 'jaas' ? 'jaas' : 'password' }
}

/** Returns the name and password that a client has sent. Throws an `HttpError` with status 401. */
function requireBasic({ header }: Credentials): { user: string; password: string } {
  const login = parseBasicAuth(header('authorization'))
  if (!login) throw authError(401, 'authenticate with a user name and password', CHALLENGE)
  return login
}

export function bearerTokenOf({ header }: Credentials): string | undefined {
  return /^bearer +([\w.-]+)$/i.exec(header('authorization') ?? '')?.[1]
}

/**
 * Returns the principal that a client of a service would have on the Kafka listeners, so that the service
 * grants it no more rights than they do; see `broker/authentication/admission`. Throws an `HttpError` with
 * status 403 if HTTP cannot prove what they demand, and otherwise like `requirePassword`.
 */
export async function authenticateAsListener(
  request: Credentials,
  broker: Authenticator,
  port?: string,
): Promise<Caller> {
  const { context, logins } = broker
  const host = request.clientHost
  const { reachable, withPasswords, withTokens, withCertificates, isOpen } = admissionOf(host, context)
  if (context.config.listeners.length === 0)
    throw authError(403, 'this node is only a controller: use the address of a broker')
  if (reachable.length === 0) throw authError(403, 'the listeners accept only local connections')
  if (isOpen) return { user: ANONYMOUS, host, proof: 'none' }
  if (port !== undefined && request.header('authorization') === undefined) {
    const user = userOfCertificate({ subject: request.header(CERTIFICATE_SUBJECT), host, port }, context)
    if (user !== undefined)
      return { user, userId: context.users.idOf(user, 'external'), host, proof: 'certificate' }
  }
  const token = bearerTokenOf(request)
  if (withPasswords.length > 0 && (token === undefined || withTokens.length === 0))
    return httpCallerOf(await requirePassword(requireBasic(request), request, context), host)
  if (withTokens.length === 0) {
    const remedy =
      port === undefined || withCertificates.length === 0
        ? ', and this port accepts only passwords and tokens'
        : ': present one to an https:// address that uses their truststore and has ' +
          `listener.name.${port}.ssl.client.auth=required`
    throw authError(403, `the listeners require client certificates${remedy}`)
  }
  for (const { name } of token === undefined ? [] : withTokens) {
    const user = await logins.checkToken(name, token!)
    if (user !== undefined)
      return { user, userId: context.users.idOf(user, 'external'), host, proof: 'oauth' }
  }
  throw authError(401, 'authenticate with a valid bearer token', TOKEN_CHALLENGE)
}

/** Returns whether `authenticateAsListener` could return a caller again, as far as this broker can tell. */
export function canLogIn(
  { user, userId, host, proof }: Pick<Caller, 'user' | 'host'> & Partial<Caller>,
  context: Authenticator['context'],
): boolean {
  if (proof === 'none') return admissionOf(host, context).isOpen && !context.users.hasEnded({ user, userId })
  // Earlier builds stored no id. Such a caller has the first one of its name.
  userId ??= proof === 'password' ? '' : unstoredUserId(proof === 'jaas' ? 'jaas' : 'external')
  return !context.users.hasEnded({ user, userId })
}

/**
 * Returns whether a client may read the names of topics, groups and the like in the metrics. That takes a
 * login if the listeners demand one. If no listener takes passwords, a stored one counts all the same: it was
 * made for the scraper.
 *
 * Throws an `HttpError` if the client may read no metrics at all: it has sent a wrong password, or ACLs are
 * checked and it may not describe the cluster.
 */
export async function authorizeMetrics(request: Credentials, broker: Broker, port: string): Promise<boolean> {
  const { context } = broker
  const { authorizer, config } = context
  if (config.value('loggerhead.http.metrics.public') || !(authorizer || protectsNames(context))) return true
  if (!authorizer && !parseBasicAuth(request.header('authorization')))
    return authenticateAsListener(request, broker, port).then(() => true, falseIfRefused)
  const client = httpCallerOf(
    await requirePassword(requireBasic(request), request, context),
    request.clientHost,
  )
  const right = [AclOperation.DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME] as const
  if (!authorizer || authorizer.allows(client, ...right)) return true
  authorizer.recordDenial(client, ...right)
  throw authError(403, `${client.user} is not authorized to describe the cluster`)
}

/** Returns whether a client may read the reasons of health checks, which name topics, groups and keys. */
export function mayReadReasons(request: Credentials, broker: Broker): Promise<boolean> {
  return authorizeMetrics(request, broker, 'http').catch(falseIfRefused)
}

/** Returns whether `authorizeMetrics` is certain to refuse a wrong password, whatever changes at run time. */
export function checksScraperPasswords(config: Config): boolean {
  const hasLogins = config.value('authorizer.class.name') !== '' || config.listeners.some(hasSasl)
  return hasLogins && !config.value('loggerhead.http.metrics.public')
}

/** A node that is only a controller knows just the names of the brokers' listeners. In doubt, it protects. */
function protectsNames(context: BrokerContext): boolean {
  const { config, cluster } = context
  if (config.listeners.length > 0) return admissionPolicyOf(context).isProtected
  const protocols = parseProtocolMap(config.value('listener.security.protocol.map'))
  // The listeners of services have names in lower case.
  const mayNeedLogin = (name: string) => name === name.toUpperCase() && protocols.get(name) !== 'PLAINTEXT'
  return cluster.metadata.brokers.values().some(one => one.listeners.some(({ name }) => mayNeedLogin(name)))
}

function falseIfRefused(error: unknown): false {
  if (error instanceof HttpError) return false
  throw error
}
