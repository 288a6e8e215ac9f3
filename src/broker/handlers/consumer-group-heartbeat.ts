/**
 * ConsumerGroupHeartbeat: lets a member join a consumer group, stay in it and leave it, and returns its
 * partitions (KIP-848). The broker assigns them (`coordinator/groups/consumer/consumer-group`).
 */
import { ConsumerGroupHeartbeat } from '../../protocol/messages/consumer-group-heartbeat.ts'
import { handler } from '../dispatch/handler.ts'
import {
  heartbeatErrorOf,
  heartbeatRoundTripOf,
  offersProtocol,
  requireHeartbeatRights,
  viewerOf,
} from '../groups/group-access.ts'
import { groupContextOf } from '../groups/group-context.ts'

export const consumerGroupHeartbeat = handler(ConsumerGroupHeartbeat, {
  versions: [0, 1],
  isAdvertised: broker => offersProtocol(broker, 'consumer'),
  notes: 'The heartbeat interval is 100 ms while the group is changing.',
  async handle(request, context) {
    const { broker } = context
    try {
      requireHeartbeatRights(context, 'consumer', request.subscribedTopicNames ?? [])
      broker.consumerObserver?.onHeartbeat(context, request.groupId, request.topicPartitions)
      const client = {
        ...groupContextOf(context),
        viewer: () => viewerOf(context),
        roundTripMs: heartbeatRoundTripOf(context),
      }
      return await broker.groups.consumerHeartbeat(request, client)
    } catch (error) {
      return { memberEpoch: 0, heartbeatIntervalMs: 0, ...heartbeatErrorOf(error, request, context) }
    }
  },
})
