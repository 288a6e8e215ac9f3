/** Converts the context of a request to the form that the group coordinator uses. */
import type { GroupRequestContext } from '../../coordinator/group-coordinator.ts'
import type { Reserve } from '../../coordinator/groups/group-describer.ts'
import { Operation, ResourceType } from '../../security/acl.ts'
import type { RequestContext } from '../context.ts'
import { isAllowedOnTopic, isGranted, isGrantedOnTopic } from '../requests/access.ts'

export function groupContextOf(context: RequestContext): GroupRequestContext {
  const { version, clientId, session, broker } = context
  const visible = broker.authorizer && {
    group: (groupId: string) => isGranted(context, Operation.DESCRIBE, ResourceType.GROUP, groupId),
    topic: (name: string, isNamed: boolean) =>
      (isNamed ? isGrantedOnTopic : isAllowedOnTopic)(context, Operation.DESCRIBE, name),
  }
  return { version, clientId: clientId ?? '', clientHost: session.clientHost, visible }
}

/** Lets the descriptions of groups count towards `loggerhead.response.memory.bytes`. */
export function reserverOf({ broker, holder }: RequestContext): Reserve {
  return bytes => {
    if (!broker.responses.allowsWhole(holder.heldBytes + bytes)) return false
    holder.held ??= []
    holder.heldBytes += bytes
    broker.responses.add(bytes)
    return true
  }
}
