/** Has the rules that all requests about delegation tokens share. */

import { ErrorCode, KafkaError } from '../../protocol/errors.ts'
import { sourceOfUser } from '../../security/credentials.ts'
import { SERVICE_LISTENER } from '../../settings/listeners.ts'
import type { BrokerCore } from '../requests/request-context.ts'
import { ANONYMOUS, type ClientSession } from '../requests/session.ts'
import { wireErrorOf } from '../requests/wire-error.ts'
import type { Users } from './users.ts'

/** The only type of principals. */
export const USER_TYPE = 'User'

/** Returns the client's user in the form in which rules and tokens have it. */
export function principalOf({ user }: Pick<ClientSession, 'user'>): string {
  return `${USER_TYPE}:${user}`
}

/** Returns the type and the name of a principal. */
export function splitPrincipal(principal: string): [type: string, name: string] {
  const end = principal.indexOf(':')
  return [principal.slice(0, end), principal.slice(end + 1)]
}

/**
 * Returns whether the client may ask for tokens. It must have logged in, but not with a token: otherwise a
 * stolen token could be replaced by a new one again and again. A service may have accepted a token too, so
 * its clients may not ask either.
 */
export function isTokenRequestAllowed({ user, login, listenerName }: ClientSession): boolean {
  return user !== ANONYMOUS && !login?.isByToken && listenerName !== SERVICE_LISTENER
}

/**
 * Returns whether the owner of a new token or access key, by default the client, is a JAAS user. A node that
 * is only a controller has none, so the forwarding broker declares it in the request. A client that does so
 * itself only restricts what it gets.
 */
export function isJaasOwner(
  { broker, session }: { broker: { users: Users }; session: ClientSession },
  owner: string | null,
  isDeclared = false,
): boolean {
  if (owner && owner !== session.user) return isDeclared || broker.users.sourceOf(owner) === 'jaas'
  return session.userId !== undefined && sourceOfUser(session.userId) === 'jaas'
}

/** Changes the expiry of a token, and returns the response with the new one. */
export async function changeExpiry(
  { broker, session }: { broker: BrokerCore; session: ClientSession },
  change: () => Promise<number>,
): Promise<{ errorCode: number; expiryTimestampMs: number }> {
  try {
    if (!isTokenRequestAllowed(session)) throw new KafkaError('DELEGATION_TOKEN_REQUEST_NOT_ALLOWED')
    return { errorCode: ErrorCode.NONE, expiryTimestampMs: await change() }
  } catch (error) {
    return { errorCode: wireErrorOf(error, broker).errorCode, expiryTimestampMs: -1 }
  }
}
