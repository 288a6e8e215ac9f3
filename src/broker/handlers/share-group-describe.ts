/** ShareGroupDescribe: returns the state of share groups, and each member's assignment. */
import { BLANK_CONSUMER_DESCRIPTION } from '../../coordinator/groups/group-describer.ts'
import { ShareGroupDescribe } from '../../protocol/messages/share-group-describe.ts'
import { handler } from '../dispatch/handler.ts'
import { describedFor } from '../groups/group-access.ts'
import { budgetOf } from '../requests/metered-request.ts'

export const shareGroupDescribe = handler(ShareGroupDescribe, {
  versions: [1, 1],
  kind: 'query',
  async handle(request, context) {
    const described = await context.broker.groups.describe.share(request.groupIds, budgetOf(context))
    const groups = described.map(group => {
      const topics = () =>
        group.members
          .flatMap(({ assignment }) => assignment.topicPartitions)
          .map(({ topicName }) => topicName)
      return describedFor(context, request, group, { topics, blank: BLANK_CONSUMER_DESCRIPTION })
    })
    return { groups }
  },
})
