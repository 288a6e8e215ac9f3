/** ConsumerGroupDescribe: returns the state of consumer groups, and each member's assignment and target. */
import { BLANK_CONSUMER_DESCRIPTION } from '../../coordinator/groups/group-describer.ts'
import { ConsumerGroupDescribe } from '../../protocol/messages/consumer-group-describe.ts'
import { handler } from '../dispatch/handler.ts'
import { describedFor, offersProtocol } from '../groups/group-access.ts'
import { budgetOf } from '../requests/metered-request.ts'

export const consumerGroupDescribe = handler(ConsumerGroupDescribe, {
  versions: [0, 1],
  kind: 'query',
  isAdvertised: broker => offersProtocol(broker, 'consumer'),
  async handle(request, context) {
    const described = await context.broker.groups.describe.consumer(request.groupIds, budgetOf(context))
    const groups = described.map(group => {
      const topics = () =>
        group.members
          .flatMap(member => [
            ...member.assignment.topicPartitions,
            ...member.targetAssignment.topicPartitions,
          ])
          .map(({ topicName }) => topicName)
      return describedFor(context, request, group, { topics, blank: BLANK_CONSUMER_DESCRIPTION })
    })
    return { groups }
  },
})
