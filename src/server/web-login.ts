/**
 * Decides who may read more than a broker's health over HTTP.
 *
 * While the broker checks access rules, a client needs the right to describe the cluster. It sends its name
 * and password with each request, as browsers and scrapers do (RFC 7617).
 */
import type { HttpRequest, HttpResponse } from '../base/http.ts'
import type { BrokerContext } from '../broker/context.ts'
import { CLUSTER_NAME, Operation, ResourceType } from '../security/acl.ts'
import { TooManyLoginsError } from '../security/guess-limits.ts'
import { json } from './routes.ts'

type Parts = Pick<BrokerContext, 'authorizer' | 'config' | 'logger' | 'passwords'>

/** Returns the answer that refuses a request for metrics, or undefined if the client may have them. */
export async function refuseStranger(
  { header, clientHost: host }: HttpRequest,
  { authorizer, config, logger, passwords }: Parts,
): Promise<HttpResponse | undefined> {
  if (!authorizer || config.value('loggerhead.http.metrics.public')) return undefined
  const authorization = header('authorization')
  try {
    const user = await passwords.userOf(authorization, host)
    if (user === undefined) {
      if (authorization !== undefined)
        logger.limited(
          `http-login ${host}`,
          { event: 'login-failed', client: host },
          'a login over HTTP has failed',
        )
      return json(401, { error: 'log in with a name and password' }, LOGIN)
    }
    const right = [Operation.DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME] as const
    if (authorizer.allows({ user, host }, ...right)) return undefined
    authorizer.noteRefusal({ user, host }, ...right)
    return json(403, { error: `${user} has no right to describe the cluster` })
  } catch (error) {
    if (error instanceof TooManyLoginsError)
      return json(429, { error: 'too many wrong passwords: try again later' })
    throw error
  }
}

const LOGIN = { 'www-authenticate': 'Basic realm="loggerhead", charset="UTF-8"' }
