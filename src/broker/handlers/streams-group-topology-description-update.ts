/** StreamsGroupTopologyDescriptionUpdate: keeps the readable form of a group's topology (KIP-1331). */
import { StreamsGroupTopologyDescriptionUpdate } from '../../protocol/messages/streams-group-topology-description-update.ts'
import { handler } from '../dispatch/handler.ts'
import { offersProtocol } from '../groups/group-access.ts'
import { outcomeOf } from '../requests/wire-error.ts'

export const streamsGroupTopologyDescriptionUpdate = handler(StreamsGroupTopologyDescriptionUpdate, {
  versions: [0, 0],
  isAdvertised: broker => offersProtocol(broker, 'streams'),
  notes: 'Requires no plugin. The description is kept in memory, so a new coordinator requests it again.',
  handle: (request, { broker }) => outcomeOf(broker, () => broker.groups.describeTopology(request)),
})
