/**
 * Authenticates the clients of HTTP, and decides who may read more than a broker's health.
 *
 * A client sends its name and password with each request, as browsers and scrapers do (Basic authentication,
 * RFC 7617). The users are those who log in to Kafka's listeners.
 */

import { HttpError, type HttpRequest } from '../base/http.ts'
import { canonicalIp } from '../base/ip-address.ts'
import { ANONYMOUS, type BrokerContext } from '../broker/context.ts'
import { clientCertificatesOf } from '../broker/listener-tls.ts'
import { isLoopback, type ListenerConfig } from '../broker/settings/listeners.ts'
import { CLUSTER_NAME, Operation, ResourceType } from '../security/acl.ts'
import type { Principal } from '../security/authorizer.ts'
import { TooManyLoginsError } from '../security/guess-limits.ts'
import { json } from '../services/router.ts'

type Credentials = Pick<HttpRequest, 'header' | 'clientHost'>

const CHALLENGE = { 'www-authenticate': 'Basic realm="loggerhead", charset="UTF-8"' }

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
  context: Pick<BrokerContext, 'config' | 'logger' | 'passwords' | 'settings'>,
): Promise<Principal> {
  const { config, settings } = context
  const host = request.clientHost
  const isLocal = isLoopback(canonicalIp(host) ?? host)
  const reachable = config.listeners.filter(listener => isLocal || !isLoopback(listener.host))
  const hasSasl = ({ protocol }: ListenerConfig) => protocol.startsWith('SASL')
  const needsCertificate = ({ name, protocol }: ListenerConfig) =>
    protocol.endsWith('SSL') && clientCertificatesOf(settings, name, protocol) === 'required'
  const takesPassword = (listener: ListenerConfig) =>
    hasSasl(listener) &&
    !needsCertificate(listener) &&
    config.valueFor(listener.name, 'sasl.enabled.mechanisms').some(name => name !== 'OAUTHBEARER')
  if (reachable.some(takesPassword)) return { user: await authenticate(request, context), host }
  if (reachable.length === 0)
    throw new HttpError(json(403, { error: 'the listeners serve only their own machine' }))
  if (reachable.some(listener => hasSasl(listener) || needsCertificate(listener)))
    throw new HttpError(
      json(403, { error: 'the listeners accept no passwords, and this port accepts nothing else' }),
    )
  return { user: ANONYMOUS, host }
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
