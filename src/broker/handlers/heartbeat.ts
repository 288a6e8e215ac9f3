/** Heartbeat: extends a member's session, and tells the member if it must rejoin the group. */
import { Heartbeat } from '../../protocol/messages/heartbeat.ts'
import { handler } from '../dispatch/handler.ts'

export const heartbeat = handler(Heartbeat, {
  versions: [0, 4],
  handle: (request, context) => context.broker.groups.heartbeat(request),
})
