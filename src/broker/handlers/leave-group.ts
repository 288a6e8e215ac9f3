/**
 * LeaveGroup: removes a member from its group. From v3, a request can remove several members, by member id or
 * by instance id.
 */
import { LeaveGroup } from '../../protocol/messages/leave-group.ts'
import { handler } from '../dispatch/handler.ts'
import { groupContextOf } from '../groups/group-context.ts'

export const leaveGroup = handler(LeaveGroup, {
  versions: [0, 5],
  handle: (request, context) => context.broker.groups.leave(request, groupContextOf(context)),
})
