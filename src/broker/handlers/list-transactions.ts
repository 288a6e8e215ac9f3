/** ListTransactions: lists the transactional ids that this broker coordinates, with filters. */

import { ListTransactions } from '../../protocol/messages/list-transactions.ts'
import { AclOperation, ResourceType } from '../../security/acl.ts'
import { handler } from '../dispatch/handler.ts'
import { isAllowed } from '../requests/access.ts'
import { budgetOf } from '../requests/metered-request.ts'

export const listTransactions = handler(ListTransactions, {
  versions: [0, 2],
  kind: 'query',
  handle: (request, context) =>
    context.broker.transactions.list(
      request,
      id => isAllowed(context, AclOperation.DESCRIBE, ResourceType.TRANSACTIONAL_ID, id),
      budgetOf(context),
    ),
})
