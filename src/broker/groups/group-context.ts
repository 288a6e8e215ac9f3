/** Converts the context of a request to the form that the group coordinator uses. */

import type { GroupRequestContext } from '../../coordinator/group-coordinator.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import { ownerOf } from '../../security/authorizer.ts'
import { isAllowedOnTopic, isGranted, isGrantedOnTopic } from '../requests/access.ts'
import type { RequestContext } from '../requests/request-context.ts'

export function groupContextOf(context: RequestContext): GroupRequestContext {
  const { version, clientId, session, broker } = context
  const visible = broker.authorizer && {
    group: (groupId: string) => isGranted(context, AclOperation.DESCRIBE, ResourceType.GROUP, groupId),
    topic: (name: string, isNamed: boolean) =>
      (isNamed ? isGrantedOnTopic : isAllowedOnTopic)(context, AclOperation.DESCRIBE, name),
  }
  return {
    version,
    clientId: clientId ?? '',
    clientHost: session.clientHost,
    visible,
    owner: ownerOf(session.user),
  }
}
