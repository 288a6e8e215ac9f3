/** StreamsGroupTopologyDescriptionUpdate: keeps the readable form of a group's topology (KIP-1331). */
import { ErrorCode } from '../../protocol/errors.ts'
import { StreamsGroupTopologyDescriptionUpdate } from '../../protocol/messages/streams-group-topology-description-update.ts'
import { handler } from '../dispatch/handler.ts'
import { offersProtocol } from '../groups/group-access.ts'
import { wireErrorOf } from '../requests/wire-error.ts'

export const streamsGroupTopologyDescriptionUpdate = handler(StreamsGroupTopologyDescriptionUpdate, {
  versions: [0, 0],
  isAdvertised: broker => offersProtocol(broker, 'streams'),
  notes: 'Needs no plugin. The description is kept in memory, and a new coordinator asks for it again.',
  async handle(request, { broker }) {
    try {
      await broker.groups.describeTopology(request)
      return { errorCode: ErrorCode.NONE }
    } catch (error) {
      return wireErrorOf(error, broker)
    }
  },
})
