/** StreamsGroupDescribe: returns the state and the topology of streams groups, and each member's tasks. */
import { BLANK_DESCRIPTION } from '../../coordinator/groups/group-describer.ts'
import { topologyTopicsOf } from '../../coordinator/groups/streams/topology.ts'
import { StreamsGroupDescribe } from '../../protocol/messages/streams-group-describe.ts'
import { handler } from '../dispatch/handler.ts'
import { describedFor, offersProtocol } from '../groups/group-access.ts'
import { budgetOf } from '../requests/metered-request.ts'

export const streamsGroupDescribe = handler(StreamsGroupDescribe, {
  versions: [0, 1],
  kind: 'query',
  isAdvertised: broker => offersProtocol(broker, 'streams'),
  async handle(request, context) {
    const { groupIds, includeTopologyDescription } = request
    const described = await context.broker.groups.describe.streams(
      groupIds,
      includeTopologyDescription,
      budgetOf(context),
    )
    const groups = described.map(group => {
      const topics = () => (group.topology ? [...topologyTopicsOf(group.topology)] : [])
      return describedFor(context, request, group, { topics, blank: BLANK_DESCRIPTION })
    })
    return { groups }
  },
})
