/**
 * ShareGroupHeartbeat: lets a member join a share group, stay in it and leave it, and returns the partitions
 * from which it shall fetch (KIP-932).
 */
import { JOIN_EPOCH, LEAVE_EPOCH } from '../../coordinator/groups/heartbeat/members.ts'
import type { ShareHeartbeat } from '../../coordinator/groups/share/share-group.ts'
import { ShareGroupHeartbeat } from '../../protocol/messages/share-group-heartbeat.ts'
import { AclOperation } from '../../security/acl.ts'
import type { HandlerContext } from '../dispatch/broker-context.ts'
import { handler } from '../dispatch/handler.ts'
import { heartbeatErrorOf, heartbeatRoundTripOf, requireHeartbeatRights } from '../groups/group-access.ts'
import { groupContextOf } from '../groups/group-context.ts'
import { isAllowedOnTopic } from '../requests/access.ts'

export const shareGroupHeartbeat = handler(ShareGroupHeartbeat, {
  versions: [1, 1],
  notes:
    'The first response contains the assignment. Each partition is assigned at least three members if ' +
    'the group has that many.',
  async handle(request, context) {
    try {
      requireHeartbeatRights(context, 'share', request.subscribedTopicNames ?? [])
      const { groups, consumerObserver } = context.broker
      // A member that the group has forgotten is gone too, although it gets an error.
      if (request.memberEpoch === LEAVE_EPOCH) consumerObserver?.onShareLeave(context)
      const response = await groups.shareHeartbeat(request, {
        ...groupContextOf(context),
        roundTripMs: heartbeatRoundTripOf(context),
        awaitedTopics: findAwaitedTopics(request, context),
      })
      if ('assignment' in response)
        consumerObserver?.onShareHeartbeat(context, request, response.assignment?.topicPartitions ?? [])
      return response
    } catch (error) {
      return { memberEpoch: 0, heartbeatIntervalMs: 0, ...heartbeatErrorOf(error, request, context) }
    }
  },
})

/**
 * Returns the topics of a join that a running member of the group has not seen yet. A member can tell which
 * ones it knows, and an embedded broker knows that of all members that have outlived a reset.
 */
function findAwaitedTopics(request: ShareHeartbeat, context: HandlerContext): Set<string> {
  const { groupId, memberEpoch, subscribedTopicNames, knownTopicIds } = request
  if (memberEpoch !== JOIN_EPOCH) return new Set()
  const { cluster, consumerObserver } = context.broker
  const known = knownTopicIds && new Set(knownTopicIds)
  const outdated = consumerObserver?.outdatedTopicsOf(context, groupId)
  const names = subscribedTopicNames?.filter(name => {
    const topic = cluster.metadata.findTopic(name)
    if (!topic) return false
    // The broker cannot verify this claim, so it needs the same right as AlterShareGroupOffsets. A wait that
    // the broker has seen needs none, as in any group: the member may get READ only after it has joined.
    const isNew = known?.has(topic.topicId) === false && isAllowedOnTopic(context, AclOperation.READ, name)
    return isNew || outdated?.has(name)
  })
  return new Set(names)
}
