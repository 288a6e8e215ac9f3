/** Contains the common parts of the handlers of CreateAcls, DescribeAcls and DeleteAcls. */

import type { AccessChange } from '../../cluster/metadata/access-records.ts'
import { KafkaError } from '../../protocol/errors.ts'
import type { DescribeAcls } from '../../protocol/messages/describe-acls.ts'
import type { RequestOf } from '../../protocol/schema.ts'
import { AclOperation, aclText } from '../../security/acl.ts'
import type { AclFilter } from '../../security/acl-filter.ts'
import type { Acls } from '../../security/acls.ts'
import { requireClusterRight } from './access.ts'
import { requireAccessManagement } from './access-management.ts'
import type { RequestContext } from './request-context.ts'

/** Converts the filter of DescribeAcls, or one of those of DeleteAcls. */
export function aclFilterOf(requested: RequestOf<typeof DescribeAcls>): AclFilter {
  return {
    resourceType: requested.resourceTypeFilter,
    resourceName: requested.resourceNameFilter,
    patternType: requested.patternTypeFilter,
    principal: requested.principalFilter,
    host: requested.hostFilter,
    operation: requested.operation,
    permission: requested.permissionType,
  }
}

/**
 * Throws if the client may not do something with access rules. Also throws if the broker checks no rules,
 * because clients would rely on them in vain.
 */
export function requireAclRight(context: RequestContext, operation: number): void {
  requireClusterRight(context, operation)
  if (context.broker.authorizer) return
  const text = 'No Authorizer is configured. Set authorizer.class.name on every broker.'
  throw new KafkaError('SECURITY_DISABLED', text)
}

/** Commits the changes that `decide` derives from the present rules, and logs them. Returns its result. */
export async function changeAcls<Result>(
  context: RequestContext,
  decide: (acls: Acls) => { changes: readonly Extract<AccessChange, { type: 'acl' }>[]; result: Result },
): Promise<Result> {
  const { broker, session } = context
  requireAclRight(context, AclOperation.ALTER)
  requireAccessManagement(context)
  const { changes, result } = await broker.cluster.admin.changeAccess(() => {
    const decided = decide(broker.cluster.metadata.acls)
    return { ...decided, result: decided }
  })
  const textsOf = (isRemoved: boolean) =>
    changes.filter(change => change.isRemoved === isRemoved).map(({ acl }) => aclText(acl))
  const [added, removed] = [textsOf(false), textsOf(true)]
  if (changes.length === 0) return result
  const { user, clientHost: client } = session
  const text = `${user} added ${added.length} and removed ${removed.length} ACLs`
  broker.logger.info({ event: 'access-changed', user, client, added, removed }, text)
  return result
}
