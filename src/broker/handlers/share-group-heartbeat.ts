/**
 * ShareGroupHeartbeat: lets a member join a share group, stay in it and leave it, and returns the partitions
 * from which it shall fetch (KIP-932).
 */
import { ShareGroupHeartbeat } from '../../protocol/messages/share-group-heartbeat.ts'
import { handler } from '../dispatch/handler.ts'
import { heartbeatErrorOf, heartbeatRoundTripOf, requireHeartbeatRights } from '../groups/group-access.ts'
import { groupContextOf } from '../groups/group-context.ts'

export const shareGroupHeartbeat = handler(ShareGroupHeartbeat, {
  versions: [1, 1],
  notes:
    'The first response has the assignment. A partition gets at least three members, if there are three.',
  async handle(request, context) {
    try {
      requireHeartbeatRights(context, 'share', request.subscribedTopicNames ?? [])
      const client = { ...groupContextOf(context), roundTripMs: heartbeatRoundTripOf(context) }
      return await context.broker.groups.shareHeartbeat(request, client)
    } catch (error) {
      return { memberEpoch: 0, heartbeatIntervalMs: 0, ...heartbeatErrorOf(error, request, context) }
    }
  },
})
