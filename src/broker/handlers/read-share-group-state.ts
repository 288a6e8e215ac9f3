/**
 * ReadShareGroupState: returns the states of share partitions to their leader, and fences earlier leaders.
 */
import { ReadShareGroupState } from '../../protocol/messages/read-share-group-state.ts'
import { handler } from '../dispatch/handler.ts'
import { serveShareStates } from '../share-groups/state-requests.ts'

export const readShareGroupState = handler(ReadShareGroupState, {
  versions: [0, 0],
  handle: (request, context) =>
    serveShareStates('read', request, context, { stateEpoch: 0, startOffset: 0, stateBatches: [] }),
})
