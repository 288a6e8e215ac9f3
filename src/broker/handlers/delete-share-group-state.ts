/** DeleteShareGroupState: deletes the states of share partitions, for a group coordinator. */
import { DeleteShareGroupState } from '../../protocol/messages/delete-share-group-state.ts'
import { handler } from '../dispatch/handler.ts'
import { serveShareStates } from '../share-groups/state-requests.ts'

export const deleteShareGroupState = handler(DeleteShareGroupState, {
  versions: [0, 0],
  handle: (request, context) => serveShareStates('delete', request, context, {}),
})
