/** InitializeShareGroupState: creates or replaces the states of share partitions, for a group coordinator. */
import { InitializeShareGroupState } from '../../protocol/messages/initialize-share-group-state.ts'
import { handler } from '../dispatch/handler.ts'
import { serveShareStates } from '../share-groups/state-requests.ts'

export const initializeShareGroupState = handler(InitializeShareGroupState, {
  versions: [0, 0],
  handle: (request, context) => serveShareStates('initialize', request, context, {}),
})
