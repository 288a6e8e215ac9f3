/** WriteShareGroupState: stores what the members of a share group have released and finished. */
import { WriteShareGroupState } from '../../protocol/messages/write-share-group-state.ts'
import { handler } from '../dispatch/handler.ts'
import { serveShareStates } from '../share-groups/state-requests.ts'

export const writeShareGroupState = handler(WriteShareGroupState, {
  versions: [0, 1],
  handle: (request, context) => serveShareStates('write', request, context, {}),
})
