/**
 * StreamsGroupHeartbeat: lets a thread of Kafka Streams join its group, stay in it and leave it, and returns
 * its tasks (KIP-1071). The broker creates the internal topics of the topology, with the member's rights.
 */
import { BLANK_STREAMS_RESPONSE } from '../../coordinator/groups/streams/streams-requests.ts'
import { type StreamsInternalTopic, topologyTopicsOf } from '../../coordinator/groups/streams/topology.ts'
import { StreamsGroupHeartbeat } from '../../protocol/messages/streams-group-heartbeat.ts'
import { StreamsGroupTopologyDescriptionUpdate } from '../../protocol/messages/streams-group-topology-description-update.ts'
import { handler } from '../dispatch/handler.ts'
import {
  createInternalTopics,
  heartbeatErrorOf,
  offersProtocol,
  requireHeartbeatRights,
} from '../groups/group-access.ts'
import { groupContextOf } from '../groups/group-context.ts'

export const streamsGroupHeartbeat = handler(StreamsGroupHeartbeat, {
  versions: [0, 1],
  isAdvertised: broker => offersProtocol(broker, 'streams'),
  notes: 'An empty group accepts a new topology. As in Kafka, there are no warm-up tasks.',
  async handle(request, context) {
    const { broker } = context
    try {
      requireHeartbeatRights(context, 'streams', request.topology ? topologyTopicsOf(request.topology) : [])
      broker.consumerObserver?.onHeartbeat(context, request.groupId, request.activeTasks)
      const response = await broker.groups.streamsHeartbeat(request, {
        ...groupContextOf(context),
        createTopics: (topics: readonly StreamsInternalTopic[]) => createInternalTopics(context, topics),
        isReserved: (topic: string) => broker.internalTopics.find(topic) !== undefined,
      })
      const mayDescribe = !context.session.release?.disabled.has(StreamsGroupTopologyDescriptionUpdate.name)
      return mayDescribe ? response : { ...response, topologyDescriptionRequired: false }
    } catch (error) {
      return { ...BLANK_STREAMS_RESPONSE, ...heartbeatErrorOf(error, request, context) }
    }
  },
})
