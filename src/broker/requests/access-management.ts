/**
 * Decides who may change passwords, ACLs and trust stores. With any of them, a client could become `root` of
 * the key-value store, whose users are Kafka's. So once the store has its own authentication, it is not
 * enough that nothing forbids the change: it takes an ACL, a super user, or the store's role `root`.
 */

import { KafkaError } from '../../protocol/errors.ts'
import { AclOperation } from '../../security/acl.ts'
import { sourceOfUser } from '../../security/credentials.ts'
import { ROOT_ROLE } from '../../security/kv-auth-state.ts'
import { isAllowedOnCluster, isExplicitlyAllowedOnCluster, requireClusterRight } from './access.ts'
import type { RequestContext } from './request-context.ts'

type Caller = Pick<RequestContext, 'broker' | 'session'>

export function mayManageAccess(caller: Caller, operation: number = AclOperation.ALTER): boolean {
  if (!isAllowedOnCluster(caller, operation)) return false
  const { broker, session } = caller
  if (!broker.cluster.metadata.storeAccess.isEnabled || session.isInternal) return true
  // A dedicated controller may lack the brokers' authorizer. They pass on only what they have checked.
  if (broker.config.listeners.length === 0) return true
  return isExplicitlyAllowedOnCluster(caller, operation) || hasRootRole(caller)
}

export function requireAccessManagement(caller: Caller): void {
  requireClusterRight(caller, AclOperation.ALTER)
  if (mayManageAccess(caller)) return
  const { broker, session } = caller
  const fields = { event: 'access-denied', user: session.user, service: 'kv' }
  broker.logger.limited(`kv-denied ${session.user}`, fields, `${session.user} does not have the root role`)
  throw new KafkaError(
    'CLUSTER_AUTHORIZATION_FAILED',
    'authentication is enabled for the key-value store, so this requires the password of a user with its ' +
      'root role, or an ACL that allows ALTER on the cluster',
  )
}

/**
 * Roles belong to stored users, and not to their namesakes in JAAS or OAuth. A delegation token does not
 * count, because without ACLs every user can create one for `root`.
 */
function hasRootRole({ broker, session: { user, userId, login } }: Caller): boolean {
  const isStored = userId !== undefined && sourceOfUser(userId) === 'stored' && !login?.isByToken
  return isStored && broker.cluster.metadata.storeAccess.users.get(user)?.includes(ROOT_ROLE) === true
}
