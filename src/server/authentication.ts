/**
 * Authenticates the clients of HTTP, and decides who may read more than a broker's health.
 *
 * A client sends its name and password with each request, as browsers and scrapers do (Basic authentication,
 * RFC 7617). A client of a service may send a bearer token instead (RFC 6750), or show a certificate. The
 * users are those who log in to Kafka's listeners.
 */
import { HttpError, type HttpRequest } from '../base/http/http.ts'
import { CERTIFICATE_SUBJECT } from '../base/rpc.ts'
import type { Broker } from '../broker/broker.ts'
import { ANONYMOUS, type BrokerContext } from '../broker/context.ts'
import { admissionOf, admitsStoredUser, userOfCertificate } from '../broker/logins/admission.ts'
import { CLUSTER_NAME, Operation, ResourceType } from '../security/acl.ts'
import type { ScramCredential } from '../security/credentials.ts'
import { TooManyLoginsError } from '../security/login-throttle.ts'
import { loginOriginOf, readBasic } from '../security/password-logins.ts'
import { json } from '../services/router.ts'
import type { Caller } from '../services/service.ts'
import type { JaasCredentials } from './jaas-credentials.ts'

type Credentials = Pick<HttpRequest, 'header' | 'clientHost'>

export interface Authenticator extends Pick<Broker, 'logins'> {
  readonly jaas: Pick<JaasCredentials, 'find'>
  readonly context: Pick<BrokerContext, 'config' | 'logger' | 'passwords' | 'settings'> & {
    readonly cluster: Pick<BrokerContext['cluster'], 'metadata'>
  }
}

const CHALLENGE = { 'www-authenticate': 'Basic realm="loggerhead", charset="UTF-8"' }
const TOKEN_CHALLENGE = { 'www-authenticate': 'Bearer realm="loggerhead"' }

/**
 * Throws an `HttpError` with status 401 if a password is wrong, and with 429 if the client has guessed too
 * often. `configured` is the user's credential from `sasl.jaas.config`.
 */
export async function requirePassword(
  {
    user,
    password,
    configured,
  }: { user: string; password: string; configured?: ScramCredential | undefined },
  { header, clientHost: host }: Credentials,
  { logger, passwords }: Pick<BrokerContext, 'logger' | 'passwords'>,
): Promise<void> {
  const origin = loginOriginOf(header, host)
  const isRight = await passwords.isRight(user, password, origin, configured).catch(error => {
    if (!(error instanceof TooManyLoginsError)) throw error
    throw new HttpError(json(429, { error: 'too many wrong passwords: try again later' }))
  })
  if (isRight) return
  const fields = { event: 'login-failed', client: host }
  logger.limited(`http-login ${host}`, fields, 'a login over HTTP has failed')
  throw new HttpError(json(401, { error: 'the name or the password is wrong' }, CHALLENGE))
}

/** Throws an `HttpError` with status 403. Check the password first, or strangers learn which users exist. */
export function requireAdmittedUser(user: string, host: string, context: Authenticator['context']): void {
  if (admitsStoredUser(admissionOf(host, context), user, context.cluster.metadata.credentials)) return
  const error = `${user} has no password for any of sasl.enabled.mechanisms: ask an administrator to set one`
  throw new HttpError(json(403, { error }))
}

/** Returns the name and password that a client has sent. Throws an `HttpError` with status 401. */
function requireBasic({ header }: Credentials): { user: string; password: string } {
  const login = readBasic(header('authorization'))
  if (!login) throw new HttpError(json(401, { error: 'log in with a name and password' }, CHALLENGE))
  return login
}

export function bearerTokenOf({ header }: Credentials): string | undefined {
  return /^bearer +([\w.-]+)$/i.exec(header('authorization') ?? '')?.[1]
}

/**
 * Returns the principal that a client of a service would have on the Kafka listeners, so that the service
 * grants it no more rights than they do; see `broker/logins/admission`. Throws an `HttpError` with status 403
 * if HTTP cannot prove what they demand, and otherwise like `requirePassword`.
 */
export async function authenticateAsListener(
  request: Credentials,
  broker: Authenticator,
  port?: string,
): Promise<Caller> {
  const { context, logins, jaas } = broker
  const host = request.clientHost
  const { reachable, withPasswords, withTokens, withCertificates, isOpen } = admissionOf(host, context)
  if (context.config.listeners.length === 0)
    throw new HttpError(json(403, { error: 'this node is only a controller: use the address of a broker' }))
  if (reachable.length === 0)
    throw new HttpError(json(403, { error: 'the listeners serve only their own machine' }))
  if (isOpen) return { user: ANONYMOUS, host, proof: 'none' }
  if (port !== undefined && request.header('authorization') === undefined) {
    const user = userOfCertificate({ subject: request.header(CERTIFICATE_SUBJECT), host, port }, context)
    if (user !== undefined) return { user, host, proof: 'certificate' }
  }
  const token = bearerTokenOf(request)
  if (withPasswords.length > 0 && (token === undefined || withTokens.length === 0)) {
    const login = requireBasic(request)
    const configured = await jaas.find(login.user, withPasswords)
    await requirePassword({ ...login, configured }, request, context)
    if (configured) return { user: login.user, host, proof: 'jaas' }
    requireAdmittedUser(login.user, host, context)
    const userId = context.cluster.metadata.credentials.idOf(login.user) ?? ''
    return { user: login.user, userId, host, proof: 'password' }
  }
  if (withTokens.length === 0) {
    const remedy =
      port === undefined || withCertificates.length === 0
        ? ', and this port accepts only passwords and tokens'
        : `: show one to an https:// address that has their truststore, and listener.name.${port}.ssl.client.auth=required`
    throw new HttpError(json(403, { error: `the listeners demand certificates${remedy}` }))
  }
  for (const { name } of token === undefined ? [] : withTokens) {
    const user = await logins.checkToken(name, token!)
    if (user !== undefined) return { user, host, proof: 'oauth' }
  }
  throw new HttpError(json(401, { error: 'log in with a valid bearer token' }, TOKEN_CHALLENGE))
}

/** Returns whether `authenticateAsListener` could return a caller again, as far as this broker can tell. */
export function canLogIn(
  { user, userId = '', host, proof }: Pick<Caller, 'user' | 'host'> & Partial<Caller>,
  { context, jaas }: Authenticator,
): boolean {
  if (proof === 'password') return !context.cluster.metadata.credentials.isDeleted({ user, userId })
  if (proof === 'jaas') return jaas.find(user, admissionOf(host, context).withPasswords) !== undefined
  return proof !== 'none' || admissionOf(host, context).isOpen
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
  const login = requireBasic(request)
  await requirePassword(login, request, context)
  const client = { user: login.user, host: request.clientHost }
  const right = [Operation.DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME] as const
  if (authorizer.allows(client, ...right)) return
  authorizer.noteRefusal(client, ...right)
  throw new HttpError(json(403, { error: `${client.user} has no right to describe the cluster` }))
}
