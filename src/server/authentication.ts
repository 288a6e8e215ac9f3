/**
 * Authenticates the clients of HTTP, and decides who may read more than a broker's health.
 *
 * A client sends its name and password with each request, as browsers and scrapers do (Basic authentication,
 * RFC 7617). A client of a service may send a bearer token instead (RFC 6750). The users are those who log in
 * to Kafka's listeners.
 */

import { HttpError, type HttpRequest } from '../base/http.ts'
import { canonicalIp } from '../base/ip-address.ts'
import type { Broker } from '../broker/broker.ts'
import { ANONYMOUS, type BrokerContext } from '../broker/context.ts'
import { clientCertificatesOf } from '../broker/listener-tls.ts'
import { isLoopback, type ListenerConfig } from '../broker/settings/listeners.ts'
import { CLUSTER_NAME, Operation, ResourceType } from '../security/acl.ts'
import type { Principal } from '../security/authorizer.ts'
import { TooManyLoginsError } from '../security/guess-limits.ts'
import { json } from '../services/router.ts'

type Credentials = Pick<HttpRequest, 'header' | 'clientHost'>

interface Authenticator extends Pick<Broker, 'logins'> {
  readonly context: Pick<BrokerContext, 'config' | 'logger' | 'passwords' | 'settings'>
}

const CHALLENGE = { 'www-authenticate': 'Basic realm="loggerhead", charset="UTF-8"' }
const TOKEN_CHALLENGE = { 'www-authenticate': 'Bearer realm="loggerhead"' }

/**
 * Returns the name of the user who has sent a request. Throws an `HttpError` with status 401 if the password
 * is missing or wrong, and with 429 if the client has guessed too often.
 */
async function authenticate(
  { header, clientHost: host }: Credentials,
  { logger, passwords }: Pick<BrokerContext, 'logger' | 'passwords'>,
): Promise<string> {
  const authorization = header('authorization')
  const user = await passwords.userOf(authorization, host).catch(error => {
    if (!(error instanceof TooManyLoginsError)) throw error
    throw new HttpError(json(429, { error: 'too many wrong passwords: try again later' }))
  })
  if (user !== undefined) return user
  const fields = { event: 'login-failed', client: host }
  if (authorization !== undefined)
    logger.limited(`http-login ${host}`, fields, 'a login over HTTP has failed')
  throw new HttpError(json(401, { error: 'log in with a name and password' }, CHALLENGE))
}

/**
 * Returns the principal that a client of a service would have on the Kafka listeners, so that the service
 * grants it no more rights than they do. Only the listeners count that it can reach. If they differ, the
 * stricter ones count, because the others may be on a private network. Throws an `HttpError` with status 403
 * if HTTP cannot prove what they demand, and otherwise like `authenticate`.
 */
export async function authenticateAsListener(
  request: Credentials,
  broker: Authenticator,
): Promise<Principal> {
  const { context, logins } = broker
  const host = request.clientHost
  const { reachable, withPasswords, withTokens, isOpen } = listenersFor(
    isLoopback(canonicalIp(host) ?? host),
    context,
  )
  if (reachable.length === 0)
    throw new HttpError(json(403, { error: 'the listeners serve only their own machine' }))
  if (isOpen) return { user: ANONYMOUS, host }
  const [, token] = /^bearer +([\w.-]+)$/i.exec(request.header('authorization') ?? '') ?? []
  if (withPasswords.length > 0 && (token === undefined || withTokens.length === 0))
    return { user: await authenticate(request, context), host }
  if (withTokens.length === 0)
    throw new HttpError(
      json(403, {
        error: 'the listeners demand certificates, and this port accepts only passwords and tokens',
      }),
    )
  for (const { name } of token === undefined ? [] : withTokens) {
    const user = await logins.checkToken(name, token!)
    if (user !== undefined) return { user, host }
  }
  throw new HttpError(json(401, { error: 'log in with a valid bearer token' }, TOKEN_CHALLENGE))
}

/** Returns whether `authenticateAsListener` takes no client for ANONYMOUS. */
export function needsLogin(context: Authenticator['context']): boolean {
  return [true, false].every(isLocal => !listenersFor(isLocal, context).isOpen)
}

/**
 * Returns the listeners that a client on this machine or on another one can reach, and how it logs in there.
 */
function listenersFor(isLocal: boolean, { config, settings }: Authenticator['context']) {
  const reachable = config.listeners.filter(listener => isLocal || !isLoopback(listener.host))
  const hasSasl = ({ protocol }: ListenerConfig) => protocol.startsWith('SASL')
  const needsCertificate = ({ name, protocol }: ListenerConfig) =>
    protocol.endsWith('SSL') && clientCertificatesOf(settings, name, protocol) === 'required'
  const taking = (isWanted: (mechanism: string) => boolean) =>
    reachable.filter(
      listener =>
        hasSasl(listener) &&
        !needsCertificate(listener) &&
        config.valueFor(listener.name, 'sasl.enabled.mechanisms').some(isWanted),
    )
  return {
    reachable,
    withPasswords: taking(name => name !== 'OAUTHBEARER'),
    withTokens: taking(name => name === 'OAUTHBEARER'),
    isOpen:
      reachable.length > 0 && !reachable.some(listener => hasSasl(listener) || needsCertificate(listener)),
  }
}

/**
 * Throws an `HttpError` unless the client may read the metrics. While the broker checks access rules, it
 * needs the right to describe the cluster.
 */
export async function authorizeMetrics(
  request: Credentials,
  context: Pick<BrokerContext, 'authorizer' | 'config' | 'logger' | 'passwords'>,
): Promise<void> {
  const { authorizer, config } = context
  if (!authorizer || config.value('loggerhead.http.metrics.public')) return
  const client = { user: await authenticate(request, context), host: request.clientHost }
  const right = [Operation.DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME] as const
  if (authorizer.allows(client, ...right)) return
  authorizer.noteRefusal(client, ...right)
  throw new HttpError(json(403, { error: `${client.user} has no right to describe the cluster` }))
}
