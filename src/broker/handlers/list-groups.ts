/**
 * ListGroups: lists the groups that this node coordinates. From v4, clients can filter them by state, and
 * from v5 by type. Groups that the client may not see are missing.
 */
import { ListGroups } from '../../protocol/messages/list-groups.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import { handler } from '../dispatch/handler.ts'
import { isAllowed, isAllowedOnCluster } from '../requests/access.ts'

const { DESCRIBE } = AclOperation

export const listGroups = handler(ListGroups, {
  versions: [0, 5],
  kind: 'query',
  async handle(request, context) {
    const answer = await context.broker.groups.list(request)
    if (isAllowedOnCluster(context, DESCRIBE)) return answer
    const maySee = (groupId: string) => isAllowed(context, DESCRIBE, ResourceType.GROUP, groupId)
    return { ...answer, groups: answer.groups.filter(({ groupId }) => maySee(groupId)) }
  },
})
