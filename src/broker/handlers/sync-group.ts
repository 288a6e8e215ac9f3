/**
 * SyncGroup: returns a member's assignment in the new generation. The leader's request contains the
 * assignments of all members, which the leader's client has computed (`src/client/assignors.ts`).
 */
import { SyncGroup } from '../../protocol/messages/sync-group.ts'
import { handler } from '../dispatch/handler.ts'
import { groupContextOf } from '../groups/group-context.ts'

export const syncGroup = handler(SyncGroup, {
  versions: [0, 5],
  kind: 'dialog',
  handle(request, context) {
    context.session.isAssigning = false
    const synced = context.broker.groups.sync(request, groupContextOf(context))
    // The group ignores the assignments of followers. Their requests must not hold them while they wait.
    request.assignments = []
    return synced
  },
})
