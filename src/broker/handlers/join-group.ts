/**
 * JoinGroup: adds a member to a group, and responds when the next generation begins.
 *
 * The response to the group's leader lists all members, because the leader's client assigns the partitions
 * (`src/client/assignors.ts`).
 */
import { JoinGroup } from '../../protocol/messages/join-group.ts'
import { handler } from '../dispatch/handler.ts'
import { groupContextOf } from '../groups/group-context.ts'

export const joinGroup = handler(JoinGroup, {
  versions: [0, 9],
  kind: 'dialog',
  notes: 'In a classic group, clients assign the partitions: the response to the leader lists all members.',
  handle(request, context) {
    context.session.isAssigning = true
    context.session.newTopic = undefined
    context.broker.consumerObserver?.onJoin(context, request.groupId)
    const joined = context.broker.groups.join(request, groupContextOf(context))
    // The group has counted what it keeps. The request must not hold the rest while it waits.
    request.protocols = []
    return joined
  },
})
