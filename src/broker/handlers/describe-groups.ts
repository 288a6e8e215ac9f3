/** DescribeGroups: returns the state and the members of classic groups, and up to v5 also of the others. */
import { ErrorCode } from '../../protocol/errors.ts'
import { DescribeGroups } from '../../protocol/messages/describe-groups.ts'
import { handler } from '../dispatch/handler.ts'
import { groupOperations } from '../requests/authorized-operations.ts'
import { budgetOf } from '../requests/metered-request.ts'

export const describeGroups = handler(DescribeGroups, {
  versions: [0, 6],
  kind: 'query',
  notes: 'Up to v5, consumer groups and streams groups are reported with their members instead of as `Dead`.',
  async handle(request, context) {
    const answer = await context.broker.groups.describe.classic(request, context, budgetOf(context))
    if (!request.includeAuthorizedOperations) return answer
    const groups = answer.groups.map(group =>
      group.errorCode === ErrorCode.NONE
        ? { ...group, authorizedOperations: groupOperations(context, group.groupId) }
        : group,
    )
    return { ...answer, groups }
  },
})
