/** ListTransactions: lists the transactional ids that this broker coordinates, with filters. */

import { ListTransactions } from '../../protocol/messages/list-transactions.ts'
import { AclOperation } from '../../security/acl.ts'
import { handler } from '../dispatch/handler.ts'
import { budgetOf } from '../requests/metered-request.ts'
import { isTransactionVisible } from '../requests/transaction-access.ts'

export const listTransactions = handler(ListTransactions, {
  versions: [0, 2],
  kind: 'query',
  handle: (request, context) =>
    context.broker.transactions.list(
      request,
      id => isTransactionVisible(context, AclOperation.DESCRIBE, id),
      budgetOf(context),
    ),
})
