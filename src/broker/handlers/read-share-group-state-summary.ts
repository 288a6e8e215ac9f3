/** ReadShareGroupStateSummary: returns the start offsets of share partitions, for their lag. */
import { ReadShareGroupStateSummary } from '../../protocol/messages/read-share-group-state-summary.ts'
import { handler } from '../dispatch/handler.ts'
import { serveShareStates } from '../share-groups/state-requests.ts'

export const readShareGroupStateSummary = handler(ReadShareGroupStateSummary, {
  versions: [0, 1],
  handle: (request, context) =>
    serveShareStates('summarize', request, context, { stateEpoch: 0, leaderEpoch: 0, startOffset: 0 }),
})
