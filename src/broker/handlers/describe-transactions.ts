/** DescribeTransactions: returns the state of transactional ids that this broker coordinates. */

import { DescribeTransactions } from '../../protocol/messages/describe-transactions.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import { handler } from '../dispatch/handler.ts'
import { isAllowedOnTopic, isGranted } from '../requests/access.ts'
import { budgetOf } from '../requests/metered-request.ts'

export const describeTransactions = handler(DescribeTransactions, {
  versions: [0, 0],
  kind: 'query',
  async handle(request, context) {
    const { DESCRIBE } = AclOperation
    const isVisible = (id: string) => isGranted(context, DESCRIBE, ResourceType.TRANSACTIONAL_ID, id)
    const { transactionStates } = await context.broker.transactions.describe(
      request,
      isVisible,
      budgetOf(context),
    )
    return {
      transactionStates: transactionStates.map(state => ({
        ...state,
        topics: state.topics.filter(({ topic }) => isAllowedOnTopic(context, DESCRIBE, topic)),
      })),
    }
  },
})
