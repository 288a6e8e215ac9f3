/**
 * Checks that a mirror does only what its creator could do with a client of the store and one of Kafka.
 *
 * Invariant: the rights are looked up at each check, so a mirror stops when its creator loses one.
 */
import { CLIENT_HOST } from '../../../base/rpc.ts'
import type { KvAuthorizer } from '../../../kv/access/kv-authorizer.ts'
import { KvError } from '../../../kv/errors.ts'
import { contains } from '../../../kv/mvcc/spans.ts'
import { AclOperation, ResourceType } from '../../../security/acl.ts'
import { apiError } from '../../api/failure.ts'
import { onGroup, onTopic, requireRights } from '../../api/rights.ts'
import type { Caller, HostAuth } from '../../service.ts'
import type { BusCall } from '../core/route.ts'
import { type MirrorDefinition, mirrorGroupOf, spanOfMirror } from './definition.ts'

/** Returns the user of the store as whom a caller has logged in, with a password or a token of the store. */
export async function kvUserOf({ host, principal, request }: BusCall): Promise<string | undefined> {
  host.auth.requireReach('kv', principal)
  const { authorizer } = await host.unchecked.kv()
  const token = request.header('token')
  if (token === undefined && (principal as Caller).proof === 'password') return principal.user
  if (authorizer.isOpenTo(principal.host)) return undefined
  const headers: Record<string, string | undefined> = {
    token,
    authorization: request.header('authorization'),
    [CLIENT_HOST]: principal.host,
  }
  return authorizer
    .userOf(name => headers[name])
    .catch(error => (error instanceof KvError ? undefined : Promise.reject(error)))
}

/** Throws a refusal that names the first right which the creator lacks. */
export function requireMirrorRights(
  mirror: MirrorDefinition,
  auth: HostAuth,
  authorizer: KvAuthorizer,
): void {
  const { name, topic, creator: principal, storeUser, storeUserId = '' } = mirror
  if (!auth.canLogIn(principal))
    throw apiError(403, 'FORBIDDEN', `the user ${principal.user} no longer exists`)
  const transactions = { type: ResourceType.TRANSACTIONAL_ID, name: mirrorGroupOf(name) }
  const rights = [
    onTopic(topic, AclOperation.WRITE),
    onTopic(topic, AclOperation.READ),
    onGroup(mirrorGroupOf(name), AclOperation.READ),
    { operation: AclOperation.WRITE, resource: transactions },
  ]
  requireRights(rights, { host: { auth }, principal })
  auth.requireReach('kv', principal)
  if (authorizer.isOpenTo(principal.host) || (principal.proof === 'certificate' && authorizer.sharesKeys))
    return
  if (storeUser === undefined || auth.userIdOf(storeUser) !== storeUserId) {
    const message = 'the key-value store requires authentication: create the mirror as one of its users'
    throw apiError(403, 'STORE_LOGIN_REQUIRED', message)
  }
  if (
    !authorizer
      .rightsOfUser(storeUser, principal.host)
      .readable.some(span => contains(span, spanOfMirror(mirror)))
  ) {
    const message = `in the key-value store, ${storeUser} needs a role with read permission on the whole prefix`
    throw apiError(403, 'PERMISSION_DENIED', message)
  }
  // Without ACLs, the topic would show everybody what the store's roles protect.
  const { access, sharesKeys } = authorizer.accounts
  const everybody = { user: '*', host: principal.host }
  if (
    access.isEnabled &&
    sharesKeys &&
    !mirror.public &&
    auth.allows(everybody, onTopic(topic, AclOperation.READ))
  ) {
    const message = `the key-value store's roles protect these keys, but every Kafka client can read ${topic}: restrict it with ACLs, or create the mirror with --public ("public": true)`
    throw apiError(403, 'TOPIC_IS_PUBLIC', message)
  }
}
